// Package replica provides the parts of a worker with access to the cluster: it queries and waits
// for this machine's copy of the replicated state, and proposes commands until the cluster
// responds.
package replica

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
)

// Cluster is the subset of this node's cluster member that the worker needs.
type Cluster interface {
	ID() string
	State() *fsm.State
	// Commit proposes e and returns once it is committed, without waiting for the local replica to
	// apply it.
	Commit(ctx context.Context, e fsm.Entry) (fsm.Result, error)
}

// Replica is one machine's view of the cluster. It may lag behind committed entries.
type Replica struct {
	Cluster
	Logger *slog.Logger
}

// ErrClosed reports that the cluster closed an attempt before this machine launched it.
var ErrClosed = errors.New("the attempt was closed before it started")

// View returns the current state.
func (r *Replica) View() fsm.View { return r.State().View() }

// Await waits until the local replica satisfies shows. It returns false if ctx is done first.
func (r *Replica) Await(ctx context.Context, shows func(fsm.View) bool) bool {
	for {
		changed := r.State().Changed()
		if shows(r.View()) {
			return true
		}
		if chans.Wait(ctx, changed) != nil {
			return false
		}
	}
}

// AwaitAttempt waits until the local replica has the attempt. A short job may finish before that,
// and its checkpoints, results and secrets are looked up in the state.
func (r *Replica) AwaitAttempt(ctx context.Context, token fsm.Token) {
	ctx, cancel := context.WithTimeout(ctx, LagTimeout)
	defer cancel()
	r.Await(ctx, func(v fsm.View) bool { return v.Index() >= token.Index || v.Attempt(token) != nil })
}

// LagTimeout is well above the lag of a replica that is receiving entries.
const LagTimeout = 2 * time.Second

// CatchUp waits until the local replica has applied the entry at index. The worker must keep
// tracking an attempt until the replica shows it as finished, or it would mistake the attempt for
// new work.
func (r *Replica) CatchUp(ctx context.Context, index uint64) {
	r.Await(ctx, func(v fsm.View) bool { return v.Index() >= index })
}

// Ended reports whether the local replica shows the attempt, or this machine's part of it, as
// finished.
func (r *Replica) Ended(token fsm.Token) bool {
	a := r.View().Attempt(token)
	if a == nil {
		return false
	}
	p := a.On(r.ID())
	return p == nil || !p.Open()
}

// SpecOf returns an attempt and its submitted spec, or nil if the local replica does not have it.
func (r *Replica) SpecOf(token fsm.Token) (*fsm.Attempt, *fsm.Spec) {
	v := r.View()
	if a := v.Attempt(token); a != nil {
		if e := v.Experiment(a.Experiment); e != nil {
			return a, v.Spec(e).On(v.Node(r.ID()))
		}
	}
	return nil, nil
}

// Cancelled reports whether the local replica shows that the attempt must stop for a reason other
// than preemption.
func (r *Replica) Cancelled(token fsm.Token) bool {
	v := r.View()
	a := v.Attempt(token)
	if a == nil {
		return false
	}
	_, as := v.Experiment(a.Experiment).Stop(a)
	return as == fsm.ClassCancelled
}

// LastPublished returns the sequence number of the attempt's newest checkpoint in the local
// replica, or 0 if there is none.
func (r *Replica) LastPublished(token fsm.Token, experiment uint64) uint64 {
	for _, c := range r.View().Checkpoints(experiment) {
		if c.Token == token {
			return c.Seq
		}
	}
	return 0
}
