package replicate

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
)

// drop carries out those drops of a plan that all their verifiers confirm, and removes the others
// from the plan. It is the only place where a machine gives up content of an undeleted run.
func (rc *Reconciler) drop(ctx context.Context, scope catalog.Scope, p *plan.Plan) error {
	planned := p.Drops
	p.Drops = nil
	if len(planned)+len(p.Obsolete) == 0 {
		return nil
	}
	unlock, ok := rc.Catalog.Locks.TryDrop(scope.Experiment)
	if !ok {
		return peer.ErrBusy
	}
	defer unlock()
	h, err := rc.Catalog.Load(scope)
	if err != nil {
		return err
	}
	for _, s := range h.Snapshots {
		if s.Ended && !slices.Contains(p.Current, s.ID()) {
			return peer.ErrBusy // it has arrived since the plan was made
		}
	}
	d := &dropping{Reconciler: rc, holdings: h, experiment: scope.Experiment, plan: p, drops: slices.Clone(planned)}
	var verifiers []string
	for _, drop := range planned {
		verifiers = append(verifiers, drop.Verifiers...)
	}
	slices.Sort(verifiers)
	if err := d.confirm(ctx, slices.Compact(verifiers)); err != nil {
		return err
	}
	p.Drops = d.drops
	if len(d.drops) < len(planned) {
		return errUnverified
	}
	return nil
}

// dropping is the state of one call of drop.
type dropping struct {
	*Reconciler
	holdings   *catalog.Holdings
	experiment uint64
	plan       *plan.Plan
	drops      []plan.Drop // that no verifier has refused so far
}

// confirm asks one verifier after the other, and removes the content while all hold their locks.
func (d *dropping) confirm(ctx context.Context, verifiers []string) error {
	if len(verifiers) == 0 {
		return d.remove()
	}
	node := verifiers[0]
	if node == d.Topo.Self {
		d.require(node, func(drop plan.Drop) bool {
			return d.holdings.Verify(ctx, drop.Content, (plan.Spare|plan.Original|plan.Live)&^drop.From)
		})
		return d.confirm(ctx, verifiers[1:])
	}
	q := peer.Request{Ask: peer.AskVouch, Experiment: d.experiment, Snapshots: d.plan.Current}
	var contents []store.Content
	timeout := wire.Stall
	for _, drop := range d.drops {
		if slices.Contains(drop.Verifiers, node) {
			contents = append(contents, drop.Content)
			timeout += progress.ReadingTime(drop.Content.Size) + time.Second
		}
	}
	return d.Transport.Send(ctx, node, func(s *transfer.Sender) error {
		s.Link.Patience = timeout
		reply, err := s.Link.Ask(q, peer.EncodeContents(contents))
		if err != nil {
			return err
		}
		verified := map[store.Content]bool{}
		for i, c := range contents {
			verified[c] = i < len(reply.Has) && reply.Has[i]
		}
		d.require(node, func(drop plan.Drop) bool { return verified[drop.Content] })
		return d.confirm(ctx, verifiers[1:])
	})
}

// require cancels the drops that rely on a verifier and that it has not verified.
func (d *dropping) require(verifier string, verified func(plan.Drop) bool) {
	d.drops = slices.DeleteFunc(d.drops, func(drop plan.Drop) bool { return slices.Contains(drop.Verifiers, verifier) && !verified(drop) })
}

func (d *dropping) remove() error {
	err := d.Catalog.Sync(d.experiment)
	if err != nil {
		return err
	}
	release := map[store.Content]bool{}
	for _, drop := range d.drops {
		release[drop.Content] = drop.From&plan.Packed != 0
		if drop.From&(plan.Spare|plan.Twice) != 0 {
			err = errors.Join(err, d.holdings.RemoveSpare(drop.Content, drop.From&plan.Spare == 0))
		}
	}
	return errors.Join(err, d.Catalog.Update(d.experiment, d.plan.Obsolete, release))
}
