package prepare

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// heldTrees keeps the leases on the inputs of this machine's attempts.
type heldTrees struct {
	mu     sync.Mutex
	leases map[fsm.Token][]*trees.Lease
}

// holdInputs takes a lease on each input of an attempt until Release, and returns them by tree.
func (p *Preparer) holdInputs(ctx context.Context, token fsm.Token, inputs []fsm.Input) (map[string]*trees.Lease, error) {
	held := map[string]*trees.Lease{}
	for _, in := range inputs {
		if held[in.Tree] != nil {
			continue
		}
		v := p.Replica.View()
		// Before Version20, the leader may assign a run to a machine that it knows to lack the
		// snapshot. It would repeat that at once after a withdrawal.
		expected := v.Version() >= fsm.Version20 || v.Tree(in.Tree).CompleteOn(p.Replica.ID())
		lease, err := p.hold(ctx, token, in.Tree)
		switch {
		case err == nil:
			held[in.Tree] = lease
		case ctx.Err() != nil:
			return held, context.Cause(ctx)
		case expected && p.awaitUnlisted(ctx, in.Tree):
			return held, outdated{message.Err("input.not_here", "input", in.Name(), "error", message.Of(err))}
		default:
			return held, hook.NotHere(message.Err("input.not_here", "input", in.Name(), "error", message.Of(err)))
		}
	}
	return held, nil
}

// hold takes a lease on a tree until Release.
func (p *Preparer) hold(ctx context.Context, token fsm.Token, tree string) (*trees.Lease, error) {
	if p.cfg.Trees == nil {
		return nil, errors.ErrUnsupported
	}
	lease, err := p.cfg.Trees.Use(ctx, tree)
	if err == nil {
		p.held.add(token, lease)
	}
	return lease, err
}

// awaitUnlisted reports whether the state stops listing this machine as a holder of one of some
// trees.
func (p *Preparer) awaitUnlisted(ctx context.Context, ids ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, replica.LagTimeout)
	defer cancel()
	return p.Replica.Await(ctx, func(v fsm.View) bool {
		return slices.ContainsFunc(ids, func(id string) bool { return !v.Tree(id).CompleteOn(p.Replica.ID()) })
	})
}

// ErrOutdated means that an attempt was assigned for an input that this machine has just lost, such
// as an original that has changed. The planner knows by now, and can order a copy.
var ErrOutdated = errors.New("the assignment is outdated")

type outdated struct{ error }

// Is implements errors.Is for ErrOutdated and hook.ErrUnavailable.
func (e outdated) Is(target error) bool {
	return target == ErrOutdated || target == hook.ErrUnavailable
}

// Said returns the message.
func (e outdated) Said() message.Message { return message.Of(e.error) }

func (h *heldTrees) add(token fsm.Token, lease *trees.Lease) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leases == nil {
		h.leases = map[fsm.Token][]*trees.Lease{}
	}
	h.leases[token] = append(h.leases[token], lease)
}

// Hold renews the leases on the inputs of an attempt that an earlier daemon prepared or launched,
// and whose processes run as user.
func (p *Preparer) Hold(ctx context.Context, token fsm.Token, user *account.Account) {
	_, s := p.Replica.SpecOf(token)
	if s == nil {
		return // the open attempt protects its inputs once the replica has it
	}
	for _, in := range s.Inputs {
		lease, err := p.hold(ctx, token, in.Tree)
		if err == nil && user != nil && !lease.Original {
			err = lease.Grant(user.UID)
		}
		if err != nil {
			p.Logger.InfoContext(ctx, "failed to hold an input of a recovered attempt", "token", token.String(), "tree", in.Tree, "error", err)
		}
	}
}

// Release removes the state of an attempt that has ended or will not start, and ends the leases on
// its inputs.
func (p *Preparer) Release(ctx context.Context, token fsm.Token) {
	if a, _ := p.Replica.SpecOf(token); a != nil {
		p.DropState(ctx, a.Experiment, a.Number)
	}
	p.held.mu.Lock()
	leases := p.held.leases[token]
	delete(p.held.leases, token)
	p.held.mu.Unlock()
	for _, lease := range leases {
		lease.Release()
	}
}

// PrepareView builds what a run of user, which may be nil, needs in order to see a tree.
func (p *Preparer) PrepareView(ctx context.Context, user *account.Account, lease *trees.Lease) error {
	return p.layers.Prepare(ctx, user, lease)
}
