package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// leaderlessLimit is how long there is no leader before a proposal gives up early. A client is to have the reason within 5 s of
// the cut, and a node that is cut off with its leader believes in it for up to 1.8 s more: the leader's lease (0.5 s), then up to
// two heartbeat times. For the others an election takes 1.4 s from the cut, of which they know for less than a second that
// nobody leads, and its votes may be split once.
const leaderlessLimit = 2500 * time.Millisecond

// withoutLeader is leaderlessLimit, or more where an election takes longer.
func (l *leadership) withoutLeader() time.Duration { return max(leaderlessLimit, 4*l.tuning.Heartbeat) }

// diagnosis says in sentences what is wrong with the cluster, naming the machines.
type diagnosis struct {
	core
	leader   *leadership
	guard    *diskGuard
	location *location
	reach    *reachability
	stall    *stall
	shut     *shut
	selfNode func() fsm.Node // see Options.Self
}

// names gives what people call these nodes.
func (d *diagnosis) names(ids []string) []string {
	list := make([]string, len(ids))
	for i, id := range ids {
		list[i] = d.nameOf(id)
	}
	slices.Sort(list)
	return list
}

// diskNote says which of these nodes have no room; nothing if all have.
func (d *diagnosis) diskNote(ids []string) message.Message {
	var full, low []string
	for _, id := range ids {
		switch d.guard.diskOf(id) {
		case raftlog.DiskFull:
			full = append(full, id)
		case raftlog.DiskLow:
			low = append(low, id)
		}
	}
	var parts []message.Message
	if len(full) > 0 {
		parts = append(parts, message.New("cluster.disk_full", "nodes", d.names(full)))
	}
	if len(low) > 0 {
		parts = append(parts, message.New("cluster.disk_low", "nodes", d.names(low)))
	}
	if len(parts) == 0 {
		return message.Message{}
	}
	return message.New("cluster.free_disk", "nodes", parts)
}

// OutOfSpace says why no new experiments are taken now, naming the machines: too few voters have disk space for them. It says nothing when
// enough have.
func (d *diagnosis) OutOfSpace() message.Message {
	all, short := voters(d.raft.servers()), 0
	for _, id := range all {
		if d.guard.diskOf(id).Short() {
			short++
		}
	}
	if len(all)-short > len(all)/2 {
		return message.Message{}
	}
	return d.diskNote(all)
}

// DiskNote names the members that have no room; it says nothing when all have.
func (d *diagnosis) DiskNote() message.Message {
	var ids []string
	for n := range d.replica.state.View().Nodes() {
		ids = append(ids, n.ID)
	}
	return d.diskNote(ids)
}

// Trouble says why nothing can be decided now, naming the machines; nothing when changes can be made, as far as this node knows.
func (d *diagnosis) Trouble() message.Message {
	if reason := d.stall.reason(); reason != nil {
		return message.Of(reason)
	}
	if _, known := d.leader.Leader(); !known {
		return d.leaderless()
	}
	return message.Message{}
}

// leaderless says why there is no leader, or why this node hears of none.
func (d *diagnosis) leaderless() message.Message {
	if shut := d.shut.get(); shut != nil {
		return shut.Message()
	}
	return d.because(message.New("cluster.no_leader"), message.New("cluster.need_majority"))
}

func (d *diagnosis) stalled() message.Message {
	return d.because(message.New("cluster.not_committing", "time", stallLimit), message.Message{})
}

// because adds to what happened who is the reason: who has no room, who does not answer, who answers and takes nothing.
func (d *diagnosis) because(what, otherwise message.Message) message.Message {
	all := voters(d.raft.servers())
	var silent, stuck, rest []string
	var reasons []message.Message
	if note := d.diskNote(all); !note.IsZero() {
		reasons = append(reasons, note)
	}
	for _, m := range d.Members() {
		switch {
		case !slices.Contains(all, m.ID) || m.ID == d.id || d.guard.diskOf(m.ID).Short():
		case m.Alive == Unreachable:
			reasons = append(reasons, m.closed())
		case m.Alive != Alive:
			silent = append(silent, m.ID)
		case m.Stuck:
			stuck = append(stuck, m.ID)
		default:
			rest = append(rest, m.ID)
		}
	}
	if len(silent) > 0 {
		reasons = append(reasons, message.New("cluster.not_answering", "nodes", d.names(silent)))
	}
	if len(stuck) > 0 {
		reasons = append(reasons, message.New("cluster.not_replicating", "nodes", d.names(stuck)))
	}
	if len(reasons) == 0 && otherwise.IsZero() && len(rest) > 0 {
		otherwise = message.New("cluster.not_confirming", "nodes", d.names(rest))
	}
	if len(reasons) == 0 && !otherwise.IsZero() {
		reasons = append(reasons, otherwise)
	}
	if len(reasons) == 0 {
		return what
	}
	return message.New("cluster.reason", "what", what, "reason", message.All(reasons))
}

// closed says that the leader does not reach a member.
func (m MemberStatus) closed() message.Message {
	if len(m.Closed) == 0 {
		return message.New("cluster.unreachable", "node", cmp.Or(m.Name, m.ID))
	}
	return message.New("cluster.unreachable_ports", "node", cmp.Or(m.Name, m.ID), "ports", m.Closed)
}

// refusesForRoom refuses a new experiment while too few voters have room for what follows from it. Starts, ends and cancels
// go through as long as anything does. A repeat of a submission that was taken gets its answer.
func (p *proposals) refusesForRoom(e fsm.Entry) error {
	why := p.diagnosis.OutOfSpace()
	if why.IsZero() || !addsExperiments(p.replica.state.View(), e) {
		return nil
	}
	if _, known := p.leader.Leader(); !known {
		return &TroubleError{Kind: ErrNoLeader, Sentence: p.diagnosis.leaderless()}
	}
	return &TroubleError{Kind: ErrNoRoom, Sentence: why}
}

// addsExperiments says whether an entry has a submission that is no repeat.
func addsExperiments(v fsm.View, e fsm.Entry) bool {
	switch c := e.Command.(type) {
	case *fsm.Submit:
		return !v.Answered(e.By, e.Key)
	case *fsm.Group:
		return slices.ContainsFunc(c.Submissions, func(s fsm.Grouped) bool { return !v.Answered(s.By, s.Key) })
	}
	return false
}
