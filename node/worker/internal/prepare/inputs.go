package prepare

import (
	"context"
	"errors"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// heldTrees keeps the leases on the inputs of this machine's attempts.
type heldTrees struct {
	mu     sync.Mutex
	leases map[fsm.Token][]*trees.Lease
}

// holdInputs takes a lease on each input of an attempt until Release, and returns them by tree. An
// optional input that this machine lacks is left out.
func (p *Preparer) holdInputs(ctx context.Context, token fsm.Token, inputs []fsm.Input) (map[string]*trees.Lease, error) {
	held := map[string]*trees.Lease{}
	for _, in := range inputs {
		if held[in.Tree] != nil {
			continue
		}
		lease, err := (*trees.Lease)(nil), errors.ErrUnsupported
		if p.cfg.Trees != nil {
			lease, err = p.cfg.Trees.Use(ctx, in.Tree)
		}
		switch {
		case err == nil:
			held[in.Tree] = lease
			p.held.add(token, lease)
		case ctx.Err() != nil:
			return held, context.Cause(ctx)
		case !in.Optional:
			return held, notHere{message.Err("input.not_here", "input", in.Name(), "error", message.Of(err))}
		}
	}
	return held, nil
}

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
	_, s := p.replica.SpecOf(token)
	if s == nil {
		return // the open attempt protects its inputs once the replica has it
	}
	held, err := p.holdInputs(ctx, token, s.Inputs)
	for _, lease := range held {
		if user != nil && !lease.Original {
			err = errors.Join(err, lease.Grant(user.UID))
		}
	}
	if err != nil {
		p.logger.InfoContext(ctx, "failed to hold the inputs of a recovered attempt", "token", token.String(), "error", err)
	}
}

// Release ends the leases on the inputs of an attempt that has ended or will not start.
func (p *Preparer) Release(token fsm.Token) {
	p.held.mu.Lock()
	leases := p.held.leases[token]
	delete(p.held.leases, token)
	p.held.mu.Unlock()
	for _, lease := range leases {
		lease.Release()
	}
}
