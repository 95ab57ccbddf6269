package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/node/internal/kit"
)

// watchKit waits until the state is current, because the cluster's rule decides with whose
// permissions the kit is tested.
func (n *Node) watchKit(ctx context.Context) error {
	for {
		now, changed := n.member.Freshness()
		state := n.member.State().Changed()
		if now == cluster.Fresh && n.member.State().View().Node(n.member.ID()) != nil {
			return n.runKit(ctx)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-state:
		}
	}
}

// runKit keeps the state of this machine's kit current, and copies the kit for the other machines.
func (n *Node) runKit(ctx context.Context) error {
	copier := &kit.Copier{
		Kit: n.o.Kit, Self: n.member.ID(), State: n.member.State(), Code: n.code.KeepFiles, Environment: n.inputs.Scans.SnapshotFor,
		Commit: n.member.Commit, Logger: n.o.Logger.With("component", "kit"),
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.kit.Run(ctx) })
	g.Go(func() error { return copier.Run(ctx) })
	return g.Wait()
}
