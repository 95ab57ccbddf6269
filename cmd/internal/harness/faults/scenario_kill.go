package faults

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
)

// killScenarios end processes; what the dead ran goes on.
func killScenarios() []scenario {
	return []scenario{
		{id: "F01", does: "leader killed", figure: "fault to next acknowledged submission", on: kind{nodes: 3}, run: killLeader},
		{id: "F05", does: "worker killed while a job exits, restarted immediately or later", figure: "restart to exit recorded", on: kind{nodes: 3}, run: killWorker},
		{id: "F15", does: "all nodes killed together, restarted in random order", figure: "quorum started to next acknowledged submission", on: kind{nodes: 3}, run: killAll},
	}
}

// killLeader is F01.
func killLeader(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	b.clients.WhileWriting(ctx, func() {
		for i := 0; b.more(i, t.leaderKills); i++ {
			b.killLeaderOnce(ctx)
		}
	})
	b.within(b.got.worst, 5*time.Second, "the gap to the next acknowledged submission")
}

// killLeaderOnce kills the leader, waits for the next acknowledgement and for the next job to
// start, and mends the cluster.
func (b *bed) killLeaderOnce(ctx context.Context) {
	leads, others := b.l.Leader(ctx)
	c := b.l.FailoverClient(others[0])
	b.Must(leads.Kill())
	began := time.Now()
	b.got.add(b.clients.TimeToAck(ctx, c))
	b.jobs.WaitRunning(ctx, b.jobs.SubmitVia(ctx, c, "cpu", 0, 0))
	b.within(time.Since(began), 4*time.Second, "the time to the next job's start")
	b.l.Restart(leads)
	b.l.WaitHealthyBusy(ctx)
}

// killWorker is F05.
func killWorker(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	_, others := b.l.Leader(ctx)
	worker := others[0]
	for i, away := range t.aways {
		id := b.jobs.Start(ctx, worker.Name, 1, 7+i)
		b.Must(worker.Kill())
		b.Sleep(ctx, away)
		began := time.Now()
		b.l.Restart(worker)
		b.jobs.WaitEnded(ctx, id)
		b.got.add(time.Since(began))
		b.l.WaitHealthy(ctx)
	}
}

// killAll is F15. Clients are submitting when it happens.
func killAll(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	for i := 0; b.more(i, t.allKills); i++ {
		b.clients.WhileWriting(ctx, func() {
			b.Sleep(ctx, 300*time.Millisecond)
			for _, m := range b.l.Nodes {
				b.Mustf(m.Daemon().Process.Kill(), "kill all nodes")
			}
			for _, m := range b.l.Nodes {
				<-m.Daemon().Ended
			}
			var up time.Time // when a majority had been started
			for i, k := range b.rnd.Perm(len(b.l.Nodes)) {
				b.l.Restart(b.l.Nodes[k])
				if i == len(b.l.Nodes)/2 {
					up = time.Now()
				}
				b.Sleep(ctx, time.Duration(b.rnd.IntN(300))*time.Millisecond)
			}
			b.clients.Submit(ctx, b.l.FailoverClient(b.l.Nodes[0]), workload.Held())
			b.got.add(time.Since(up))
		})
		b.l.WaitHealthy(ctx)
	}
	b.within(b.got.worst, 5*time.Second, "the time from the start of a quorum to an acknowledged submission")
}
