package faults

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
)

// Sizes of F03.
const (
	staleWrites = 10 // sent into the paused leader's sockets, and as many again when it goes on
	readers     = 50 // at the same time
)

// pauseLeader is F03. Requests wait in the old leader's sockets when it goes on, thinking that it
// leads: a write it acknowledges must be the cluster's (G1 sees that later), and a consistent read
// must know what the new leader acknowledged.
func pauseLeader(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	for _, length := range t.pauses {
		b.pauseFor(ctx, length, t.staleReads)
		b.l.WaitHealthy(ctx)
	}
}

func (b *bed) pauseFor(ctx context.Context, length time.Duration, reads int) {
	leads, others := b.l.Leader(ctx)
	c := b.l.Client(others[0], others[1])
	goOn := b.nodes.freeze(leads)
	defer goOn()
	began := time.Now()
	id := b.clients.Submit(ctx, c, workload.Held())
	b.got.add(time.Since(began))
	var g sync.WaitGroup
	b.askTheOld(ctx, &g, leads, id, reads)
	g.Go(func() {
		b.Sleep(ctx, length-time.Since(began))
		goOn()
		b.askTheOld(ctx, &g, leads, id, reads)
	})
	b.Wait(&g)
	b.within(b.got.worst, 2*time.Second, "the time to a new leader's acknowledgement")
}

// askTheOld lets writes and consistent reads go to the old leader. Errors are fine, lies are not.
func (b *bed) askTheOld(ctx context.Context, g *sync.WaitGroup, old *lab.Node, id uint64, reads int) {
	for range staleWrites {
		g.Go(func() {
			if again, err := b.clients.TrySubmit(ctx, b.l.ClientNoRetry(old)); err == nil && again == id {
				b.Must(fmt.Errorf("%s assigned ID %d to a second experiment", old.Name, id))
			}
		})
	}
	for range readers {
		g.Go(func() {
			for range reads / readers {
				status, _, err := b.l.Get(ctx, old, fmt.Sprintf("/api/queue/%d?consistent=1", id))
				if err == nil && status == http.StatusNotFound {
					b.Must(fmt.Errorf("a consistent read on %s did not find acknowledged experiment %d", old.Name, id))
				}
			}
		})
	}
}
