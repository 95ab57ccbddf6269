package archive

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
)

// protectedTimeout is how long Protected waits for other machines.
const protectedTimeout = time.Second

// Protected reports which of a run's saves another machine has, as far as the machines respond. It
// may be called on any node.
func (a *Archive) Protected(ctx context.Context, run runs.Ref) (p runs.Protection, err error) {
	if err := snapshot.CheckRun(run); err != nil {
		return p, err
	}
	ctx, cancel := context.WithTimeout(ctx, protectedTimeout)
	defer cancel()
	nodes := a.topo.Places(run)
	saved := make([]time.Time, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() {
			if node == a.topo.Self {
				saved[i], err = a.service.Archiver.Saved(run)
			} else if reply, err := a.topo.Pool.Ask(ctx, node, peer.Request{Ask: peer.AskSaved, Run: run}); err == nil {
				saved[i] = reply.Saved
			}
		})
	}
	asking.Wait()
	for i, at := range saved {
		if at.After(p.Newest) {
			p.Newest = at
		}
		if at.After(p.Saved) && nodes[i] != run.Node {
			p.Saved = at
		}
	}
	return p, err
}
