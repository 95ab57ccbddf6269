package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// opDepart asks the leader to let a node go; it is repeated until the answer is that the node has no vote.
const opDepart = "depart"

const (
	// departLimit bounds how long a removal waits for the node's vote to be taken over.
	departLimit = 8 * time.Second
	// departOff is the same for a machine that is said to be off: it has not much to hand over.
	departOff = 3 * time.Second
	// departAgain is how often the leader is asked. Each time it remembers the wish for departRemembered: a wish that nobody
	// has any more, or that a new leader has not heard of, is no wish.
	departAgain      = 100 * time.Millisecond
	departRemembered = 3 * time.Second
)

// ErrVoteNeeded: a node cannot go yet, since its vote or its leadership cannot be taken over. It is an ErrNotApplied.
var ErrVoteNeeded = fmt.Errorf("no other machine can take over this machine's vote or leadership yet: %w", ErrNotApplied)

// departures are the nodes that want to go, as this node, if it leads, heard of them.
type departures struct {
	id      string
	life    *life
	state   *fsm.State
	raft    *consensus.Node
	forward *forwarder
	leader  *consensus.Leadership
	reads   *reads

	mu    sync.Mutex
	until map[string]time.Time
	wake  chan struct{}
}

func (d *departures) note(id string, now time.Time) {
	d.mu.Lock()
	_, known := d.until[id]
	d.until[id] = now.Add(departRemembered)
	d.mu.Unlock()
	if known {
		return
	}
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

func (d *departures) wanted(id string, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	until, known := d.until[id]
	if known && now.After(until) {
		delete(d.until, id)
		return false
	}
	return known
}

// retire makes the cluster ready to do without a node before its removal is proposed: afterwards no member talks to it any
// more, so whatever vote it then had would be missing. It gives a refusal where the node must stay.
func (d *departures) retire(ctx context.Context, c *fsm.Remove) (fsm.Result, error) {
	v := d.state.View()
	if v.Node(c.Node) == nil { // this replica may be behind
		if err := d.reads.Barrier(ctx); err != nil {
			return fsm.Result{Code: fsm.OK}, err
		}
		v = d.state.View()
	}
	n := v.Node(c.Node)
	if n == nil || n.Removed {
		return fsm.Result{Code: fsm.OK}, nil // the state answers that
	}
	others := 0
	for m := range v.Nodes() {
		if m.ID != n.ID {
			others++
		}
	}
	if others == 0 {
		return fsm.Result{Code: fsm.Conflict, Message: message.New("state.last_machine", "node", n.Name)}, nil
	}
	if !c.Off && MayRun(v, n.ID) {
		return fsm.Result{Code: fsm.OK}, nil // refused by the state; it keeps its vote
	}
	limit := departLimit
	if c.Off {
		limit = departOff
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := d.untilRetired(ctx, n.ID)
	if leader, _ := d.leader.Leader(); c.Off && leader != n.ID && !errors.Is(err, ErrStopped) {
		return fsm.Result{Code: fsm.OK}, nil // it is off: its vote is missing already
	}
	return fsm.Result{Code: fsm.OK}, err
}

func (d *departures) untilRetired(ctx context.Context, id string) error {
	for {
		news := d.leader.Changed()
		ready, err := d.mayGo(ctx, id, 0)
		if ready && err == nil || errors.Is(err, ErrStopped) || errors.Is(err, ErrNotUnderstood) {
			return err
		}
		if err == nil {
			err = ErrVoteNeeded
		}
		select {
		case <-ctx.Done():
			return err
		case <-d.life.stopping:
			return ErrStopped
		case <-news:
		case <-time.After(departAgain):
		}
	}
}

// mayGo asks the leader whether a node has no part in the decisions any more, and tells it to see to that.
func (d *departures) mayGo(ctx context.Context, id string, hops int) (bool, error) {
	if ctx.Err() != nil {
		return false, ErrVoteNeeded
	}
	if d.leader.IsLeader() {
		d.note(id, time.Now())
		released, err := d.raft.VoteReleased(id)
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrNotApplied, err)
		}
		return released, nil
	}
	leader, known := d.leader.Leader()
	if !known || leader == d.id || hops >= maxHops {
		return false, ErrNoLeader
	}
	a, err := d.forward.call(ctx, leader, forwardRequest{Op: opDepart, Node: id, Hops: hops + 1})
	return a.Ready, err
}
