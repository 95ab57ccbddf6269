package cluster

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
)

// Alive words of a Member.
const (
	Alive = "alive"
	// Unreachable: it is heard, and the leader does not reach it. It neither votes nor works.
	Unreachable = "unreachable"
	Suspect     = "suspect" // gossip has not given it up, but it is silent (seen from the leader only)
	Dead        = "dead"
	Unknown     = "unknown" // never heard of since this node started
)

// Roles of a Member in the consensus.
const (
	RoleVoter    = "voter"
	RoleNonvoter = "nonvoter"
	RoleNone     = "none"
)

// Member is what this node knows of one member, from the registry, the consensus and gossip together.
type MemberStatus struct {
	ID      string
	Name    string // from the registry; empty if it is not there
	Role    string // RoleVoter, RoleNonvoter or RoleNone
	Leader  bool
	Alive   string // Alive, Unreachable, Suspect, Dead or Unknown; never leave to take anything from it
	Version string
	// Oldest and Newest are the state versions that its program supports; 0 while nobody has heard it.
	Oldest, Newest int
	// LastHeard is how long ago a report came from the node, on this machine's monotonic clock; negative if never.
	LastHeard time.Duration
	// Applied is the log index its replica had then; the leader hears it twice a second, the others do not.
	Applied uint64
	// Stuck says that it answers the leader and takes no entries.
	Stuck bool
	// Closed are the ports of an unreachable one that let nobody in, such as "8001/tcp".
	Closed []string
	// Disk is its last word on its data directory, also when it is gone since; empty if it said none.
	Disk raftlog.DiskState
	// Registered says that the registry has it and has not removed it.
	Registered bool
}

// Members lists everybody who stands in the registry or in the consensus, in the order of their IDs.
func (d *diagnosis) Members() []MemberStatus {
	now := time.Now()
	leader, _ := d.leader.Leader()
	all := map[string]MemberStatus{}
	for n := range d.state.View().Nodes() {
		all[n.ID] = MemberStatus{ID: n.ID, Name: n.Name, Version: n.Version, Role: RoleNone, Registered: true}
	}
	for _, server := range d.raft.Servers() {
		m := all[server.ID]
		m.ID, m.Role = server.ID, RoleNonvoter
		if server.Voter {
			m.Role = RoleVoter
		}
		all[m.ID] = m
	}
	list := slices.SortedFunc(maps.Values(all), func(a, b MemberStatus) int { return strings.Compare(a.ID, b.ID) })
	missing := map[string]Unavailable{}
	for _, m := range d.reach.Unavailable() {
		missing[m.Node] = m
	}
	for i := range list {
		d.observed(&list[i], leader, now)
		if m, is := missing[list[i].ID]; is && list[i].Alive == Alive && m.Node != d.id {
			if list[i].Stuck, list[i].Closed = m.Stuck, m.Closed; !m.Stuck {
				list[i].Alive = Unreachable
			}
		}
	}
	return list
}

func (d *diagnosis) observed(m *MemberStatus, leader string, now time.Time) {
	m.Leader, m.Alive, m.LastHeard = m.ID == leader, Unknown, -1
	m.Disk = d.diskOf(m.ID)
	applied, ago, known := d.gossip.Health.Progress(m.ID, now)
	if known {
		m.Applied, m.LastHeard = applied, ago
	}
	g, met := d.gossip.Member(m.ID)
	if met && g.About.Version != "" {
		m.Version = g.About.Version
	}
	if met {
		m.Oldest, m.Newest = g.About.State[0], g.About.State[1]
	}
	switch {
	case m.ID == d.id:
		m.Oldest, m.Newest = fsm.Floor, fsm.Newest
		m.Alive, m.LastHeard, m.Applied = Alive, 0, d.raft.AppliedIndex()
	case met && !g.Alive:
		m.Alive = Dead
	case met && leader == d.id && (!known || ago > voters.HeardLately) && now.Sub(g.Since) > voters.HeardLately:
		m.Alive = Suspect
	case met:
		m.Alive = Alive
	}
}

// Stats are figures about this node's part in the consensus.
type Stats struct {
	Term    uint64 `json:"term"`
	Commit  uint64 `json:"commit"`
	Applied uint64 `json:"applied"` // by raft; the state's own index is State().Index()
	Last    uint64 `json:"last"`    // newest entry in the log, committed or not
	// LastContact is how long ago the leader was heard; 0 on the leader, negative if never.
	LastContact time.Duration `json:"last_contact"`
	Leads       bool          `json:"leads"`
	Votes       bool          `json:"votes"`
	// Dropped counts gossip messages that came faster than they were read.
	Dropped int `json:"dropped"`
}

// Stats gives the figures of this moment.
func (d *diagnosis) Stats() Stats {
	return Stats{
		Term: d.raft.CurrentTerm(), Commit: d.raft.CommitIndex(), Applied: d.raft.AppliedIndex(), Last: d.raft.LastIndex(),
		Leads: d.leader.IsLeader(), Votes: d.raft.IsVoter(), LastContact: d.leader.LastContact(), Dropped: d.gossip.Dropped(),
	}
}
