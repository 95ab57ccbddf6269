// Package replica gives the parts of a worker their access to the cluster: it queries and waits for
// this machine's copy of the replicated state, and proposes commands until the cluster responds.
package replica

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Cluster is what the worker needs of this node's membership.
type Cluster interface {
	ID() string
	State() *fsm.State
	// Commit proposes and returns once the entry is committed, without waiting for this machine's own replica.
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

// Await waits until this machine's replica shows something, and says whether it does.
func (r *Replica) Await(ctx context.Context, shows func(fsm.View) bool) bool {
	for {
		changed := r.State().Changed()
		if shows(r.View()) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

// AwaitAttempt waits until this machine's replica knows an attempt. A short job may end before that, and its checkpoints, results and secrets
// are found by the state.
func (r *Replica) AwaitAttempt(ctx context.Context, token fsm.Token) {
	ctx, cancel := context.WithTimeout(ctx, LagTimeout)
	defer cancel()
	r.Await(ctx, func(v fsm.View) bool { return v.Index() >= token.Index || v.Attempt(token) != nil })
}

// LagTimeout is well above how far a replica is behind that gets its entries.
const LagTimeout = 2 * time.Second

// CatchUp waits until this machine's replica has an entry. An attempt stays in hand until the replica knows of its end,
// or the worker would take it for new work.
func (r *Replica) CatchUp(ctx context.Context, index uint64) {
	r.Await(ctx, func(v fsm.View) bool { return v.Index() >= index })
}

// Ended says that this machine's replica knows the attempt, or this machine's part of it, as ended.
func (r *Replica) Ended(token fsm.Token) bool {
	a := r.View().Attempt(token)
	if a == nil {
		return false
	}
	p := a.On(r.ID())
	return p == nil || !p.Open()
}

// SpecOf gives an attempt with what was submitted; nil if this machine's replica does not know it.
func (r *Replica) SpecOf(token fsm.Token) (*fsm.Attempt, *fsm.Spec) {
	v := r.View()
	if a := v.Attempt(token); a != nil {
		if e := v.Experiment(a.Experiment); e != nil {
			return a, v.Spec(e)
		}
	}
	return nil, nil
}

// Cancelled says whether this machine's replica knows that the attempt is to stop, other than to go on elsewhere.
func (r *Replica) Cancelled(token fsm.Token) bool {
	v := r.View()
	a := v.Attempt(token)
	if a == nil {
		return false
	}
	_, as := v.Experiment(a.Experiment).Stop(a)
	return as == fsm.ClassCancelled
}

// LastPublished gives the number of the attempt's newest checkpoint that this machine's replica knows, 0 for none.
func (r *Replica) LastPublished(token fsm.Token, experiment uint64) uint64 {
	for _, c := range r.View().Checkpoints(experiment) {
		if c.Token == token {
			return c.Seq
		}
	}
	return 0
}
