package faults

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/ui/api"
)

// storeScenarios pause or hit nodes while they write, or take away what they have written.
func storeScenarios() []scenario {
	three := kind{nodes: 3}
	writes, sweeps := kind{series: "writes", nodes: 3}, kind{series: "sweeps", nodes: 3}
	return []scenario{
		{id: "F03", does: "leader paused, then resumed", figure: "fault to next acknowledged submission", on: three, run: pauseLeader},
		{id: "F48", does: "node killed during writes", figure: "restart to cluster healthy", on: writes, run: killWriter},
		{id: "F69", does: "leader killed during a sweep on CPU slots", figure: "first submission to last exit", on: sweeps, run: sweepThrough},
		{id: "F54", does: "voter wiped and rejoined at its address; the others have the last entry", figure: "wipe to voting again", on: sweeps, run: wipeVoter},
		{id: "F54b", does: "voter wiped and leader killed; only these two had the last entry", figure: "leader restart to all voting again", on: three, run: wipeAtWorst},
	}
}

// killWriter is F48.
func killWriter(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	for i := 0; b.more(i, t.writeKills); i++ {
		victim := b.l.Nodes[b.rnd.IntN(len(b.l.Nodes))]
		b.clients.WhileWriting(ctx, func() {
			b.Sleep(ctx, time.Duration(100+b.rnd.IntN(400))*time.Millisecond)
			b.Must(victim.Kill())
			b.Sleep(ctx, 200*time.Millisecond)
		})
		began := time.Now()
		b.l.Restart(victim)
		b.l.WaitHealthy(ctx)
		b.got.add(time.Since(began))
		b.checker.sameEverywhere(ctx)
	}
}

// sweepThrough is F69.
func sweepThrough(ctx context.Context, b *bed, t times) {
	c := b.l.FailoverClient(b.l.Nodes[0])
	began := time.Now()
	var g sync.WaitGroup
	var submitted atomic.Int64
	for range 8 {
		g.Go(func() {
			none := 0
			for i := submitted.Add(1) - 1; i < int64(t.sweep); i = submitted.Add(1) - 1 {
				argv := b.jobs.Command(0, int(i%2))
				b.jobs.Track(b.clients.Submit(ctx, c, api.AddRequest{Command: argv, GPUs: &none, Retries: &none}))
			}
		})
	}
	g.Go(func() {
		for kill := 1; kill <= t.sweepKills; kill++ {
			for submitted.Load() < int64(kill*t.sweep/(t.sweepKills+1)) {
				b.Sleep(ctx, 10*time.Millisecond)
			}
			leads, _ := b.l.Leader(ctx)
			b.Must(leads.Kill())
			b.Sleep(ctx, 200*time.Millisecond)
			b.l.Restart(leads)
		}
	})
	b.Wait(&g)
	b.jobs.WaitEnded(ctx, b.jobs.Tracked()...)
	b.got.add(time.Since(began))
}

// wipeVoter is F54: what was acknowledged while the voter was away is on the two others.
func wipeVoter(ctx context.Context, b *bed, _ times) {
	leads, others := b.l.Leader(ctx)
	wiped := others[0]
	old := b.nodes.idOf(ctx, leads, wiped)
	b.Must(wiped.Kill())
	b.clients.Submit(ctx, b.l.FailoverClient(leads), workload.Held())
	began := time.Now()
	b.nodes.wipe(wiped)
	b.l.Join(ctx, wiped, leads)
	b.forgotten(ctx, leads, wiped, old)
	b.got.add(time.Since(began))
	b.l.WaitHealthy(ctx)
}
