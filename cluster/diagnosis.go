package cluster

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// diagnosis produces messages that describe the cluster's problems and name the machines involved.
type diagnosis struct {
	id       string
	gossip   *membership.Gossip
	state    *fsm.State
	raft     *consensus.Node
	stall    *stall
	leader   *consensus.Leadership
	location *discovery.Locator
	reach    *reachability
	diskOf   func(id string) raftlog.DiskState
	adviceOf func(payload []byte) message.Message // may be nil
}

// diskNote returns a message naming the given nodes that are short of disk space, or the zero
// Message if none is.
func (d *diagnosis) diskNote(ids []string) message.Message {
	var full, low []string
	for _, id := range ids {
		switch d.diskOf(id) {
		case raftlog.DiskFull:
			full = append(full, id)
		case raftlog.DiskLow:
			low = append(low, id)
		}
	}
	var parts []message.Message
	if len(full) > 0 {
		parts = append(parts, message.New("cluster.disk_full", "nodes", d.location.Names(full)))
	}
	if len(low) > 0 {
		parts = append(parts, message.New("cluster.disk_low", "nodes", d.location.Names(low)))
	}
	if len(parts) == 0 {
		return message.Message{}
	}
	notes := []message.Message{message.New("cluster.free_disk", "nodes", parts)}
	if d.adviceOf != nil {
		for _, id := range slices.Concat(full, low) {
			if advice := d.adviceOf(d.gossip.Health.Last(id)); !advice.IsZero() {
				notes = append(notes, message.New("disk.of_machine", "node", d.location.Names([]string{id}), "advice", advice))
			}
		}
	}
	return message.All(notes)
}

// OutOfSpace explains that new experiments are rejected because too many voters have a full disk,
// and names the machines. It returns the zero Message if enough voters have space.
func (d *diagnosis) OutOfSpace() message.Message {
	all := d.raft.Voters()
	short := 0
	for _, id := range all {
		if d.diskOf(id) == raftlog.DiskFull {
			short++
		}
	}
	if len(all)-short > len(all)/2 {
		return message.Message{}
	}
	return d.diskNote(all)
}

// DiskNote names the members that are short of disk space. It returns the zero Message if none is.
func (d *diagnosis) DiskNote() message.Message {
	var ids []string
	for n := range d.state.View().Nodes() {
		ids = append(ids, n.ID)
	}
	return d.diskNote(ids)
}

// Trouble explains why the cluster cannot commit changes, and names the machines. It returns the
// zero Message if this node knows of no such problem.
func (d *diagnosis) Trouble() message.Message {
	if reason := d.stall.reason(); reason != nil {
		return message.Of(reason)
	}
	if _, known := d.leader.Leader(); !known {
		return d.leaderless()
	}
	return message.Message{}
}

// leaderless explains why there is no leader, or why this node knows of none.
func (d *diagnosis) leaderless() message.Message {
	if shut := d.reach.BlockedPort(); shut != nil {
		return shut.Message()
	}
	return d.because(message.New("cluster.no_leader"), message.New("cluster.need_majority"))
}

func (d *diagnosis) stalled() message.Message {
	return d.because(message.New("cluster.not_committing", "time", stallLimit), message.Message{})
}

// because appends the causes to a message: the voters that are short of disk space, do not respond,
// or respond but accept no entries.
func (d *diagnosis) because(what, otherwise message.Message) message.Message {
	all := d.raft.Voters()
	var silent, stuck, rest []string
	var reasons []message.Message
	if note := d.diskNote(all); !note.IsZero() {
		reasons = append(reasons, note)
	}
	for _, m := range d.Members() {
		switch {
		case !slices.Contains(all, m.ID) || m.ID == d.id || d.diskOf(m.ID).Short():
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
		reasons = append(reasons, message.New("cluster.not_answering", "nodes", d.location.Names(silent)))
	}
	if len(stuck) > 0 {
		reasons = append(reasons, message.New("cluster.not_replicating", "nodes", d.location.Names(stuck)))
	}
	if len(reasons) == 0 && otherwise.IsZero() && len(rest) > 0 {
		otherwise = message.New("cluster.not_confirming", "nodes", d.location.Names(rest))
	}
	if len(reasons) == 0 && !otherwise.IsZero() {
		reasons = append(reasons, otherwise)
	}
	if len(reasons) == 0 {
		return what
	}
	return message.New("cluster.reason", "what", what, "reason", message.All(reasons))
}

// closed returns the message for a member that the leader cannot reach.
func (m MemberStatus) closed() message.Message {
	if len(m.Closed) == 0 {
		return message.New("cluster.unreachable", "node", cmp.Or(m.Name, m.ID))
	}
	return message.New("cluster.unreachable_ports", "node", cmp.Or(m.Name, m.ID), "ports", m.Closed)
}

// MajorityRoom returns the room whose loss alone would break the quorum, and the number of voters
// in it. It returns "" if there is none.
func MajorityRoom(v fsm.View, ids []string) (room string, count int) {
	votes := map[string]int{}
	for _, id := range ids {
		if n := v.Node(id); n != nil && n.Labels[voters.RoomLabel] != "" {
			votes[n.Labels[voters.RoomLabel]]++
		}
	}
	for name, n := range votes {
		if len(ids) > 2 && 2*n > len(ids) {
			return name, n
		}
	}
	return "", 0
}

// minRetryTime is the minimum time that a call keeps trying, so that callers with their own retry
// loop do not spin.
const minRetryTime = time.Second

// givesUp returns an error that stops the search for a leader early if there has been none for
// longer than an election takes.
func (d *diagnosis) givesUp(err error, began time.Time) error {
	now := time.Now()
	if !errors.Is(err, ErrNoLeader) || d.leader.Missing(now) < d.leader.WithoutLeader() || now.Sub(began) < minRetryTime {
		return nil
	}
	return &TroubleError{Kind: ErrNoLeader, Sentence: d.leaderless()}
}
