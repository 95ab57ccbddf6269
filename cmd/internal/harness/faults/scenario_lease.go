package faults

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/history"
)

// leaseScenarios let leases end. A lease is 6 s, and 12.12 s of silence are needed before an
// attempt may go on elsewhere.
func leaseScenarios() []scenario {
	// Of 7 nodes 5 vote: 4 can be cut off at once, 2 of them voters. Of 4 nodes 3 vote, and one
	// only works.
	seven := kind{nodes: 7, net: true, short: true}
	four, other := kind{series: "one", nodes: 4, net: true, short: true}, kind{series: "two", nodes: 4, net: true, short: true}
	return []scenario{
		{id: "F35", does: "workers partitioned, reconnected at a random time after the requeue", figure: "partition to last job activity", on: seven, run: cutWorkers},
		{id: "F36", does: "workers partitioned, reconnected around lease expiry and requeue", figure: "reconnect to job resumed or killed", on: seven, run: healAround},
		{id: "F37", does: "worker partitioned from the leader only", figure: "longest pause of its job", on: four, run: relayed},
		{id: "F38", does: "leader killed every 2 s while a worker is unreachable", figure: "last kill to the new attempt", on: four, run: changingLeaders},
		{id: "F39", does: "quorum lost for three lease periods", figure: "quorum restored to job resumed", on: other, run: quorumLost},
		{id: "F40", does: "leader paused with lease renewals pending, resumed after the requeue", figure: "resume to old attempt killed", on: other, run: staleLeader},
		{id: "F40b", does: "a node sends reports for an attempt that was replaced", figure: "slowest rejection", on: other, run: zombie},
	}
}

// away does something to each of four workers at the same time, which have so many jobs each, and
// makes all whole again. f gives a figure.
func (b *bed) away(ctx context.Context, jobs int, f func(k int, a *absence) time.Duration) {
	var all []*absence
	for _, w := range b.nodes.workers(ctx, 4) {
		all = append(all, b.newAbsence(ctx, w, jobs))
	}
	var g sync.WaitGroup
	worst := make([]time.Duration, len(all))
	for k, a := range all {
		g.Go(func() { worst[k] = f(k, a) })
	}
	b.Wait(&g)
	b.l.WaitHealthy(ctx)
	b.jobs.StopAll(ctx)
	for _, d := range worst {
		b.got.add(d)
	}
}

// cutWorkers is F35.
func cutWorkers(ctx context.Context, b *bed, t times) {
	b.checker.requeues = true
	for i := 0; b.more(i, t.cuts); i++ {
		var pauses [8]time.Duration
		for k := range pauses {
			pauses[k] = time.Duration(b.rnd.IntN(3000)) * time.Millisecond
		}
		b.away(ctx, 2, func(k int, a *absence) time.Duration { return a.cutUntilRequeued(ctx, pauses[2*k], pauses[2*k+1]) })
	}
}

// healAround is F36: the time of the heal is swept from 2 s before the end of the lease to 2 s
// after the wait.
func healAround(ctx context.Context, b *bed, t times) {
	b.checker.requeues = true
	const step = 50 * time.Millisecond
	steps := int((leaseWait + 4*time.Second - shortLease) / step)
	order := b.rnd.Perm(steps)
	for i := 0; b.more(i, t.heals); i++ {
		b.away(ctx, 1, func(k int, a *absence) time.Duration {
			quarter := steps / 4 // of the sweep for each worker, so that even one round has early and late ones
			return a.cutFor(ctx, shortLease-2*time.Second+time.Duration(k*quarter+order[i%len(order)]%quarter)*step)
		})
	}
}

// relayed is F37: renewals go through the other members.
func relayed(ctx context.Context, b *bed, _ times) {
	a := b.newAbsence(ctx, b.nodes.workers(ctx, 1)[0], 2)
	leads, _ := b.l.Leader(ctx)
	b.Must(a.m.Isolate(ctx, leads))
	b.Sleep(ctx, 5*shortLease/2)
	h := b.jobs.History()
	for _, id := range a.jobs {
		gap := h.Of(id, a.attempts[id]).LongestGap()
		b.got.add(gap)
		if gap > 2*time.Second {
			b.Must(fmt.Errorf("experiment %d was frozen for %v although other members were reachable", id, gap))
		}
	}
	b.Must(a.m.Reconnect(ctx))
}

// changingLeaders is F38: no leader of the first 16 s leads long enough to give an attempt up.
func changingLeaders(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	a := b.newAbsence(ctx, b.nodes.workers(ctx, 1)[0], 2)
	a.leave(ctx)
	var last time.Duration
	for changes := 0; last < a.cut+leaseWait+4*time.Second || changes < 4; changes++ {
		leads, _ := b.l.LeaderAmong(ctx, b.l.Except(a.m))
		last = b.jobs.Uptime()
		b.Must(leads.Kill())
		b.l.Restart(leads)
		b.Sleep(ctx, 2*time.Second)
	}
	for _, id := range a.jobs {
		late := *a
		// No leader that came after the last kill may count from before it.
		late.connected = last + shortLease/5
		late.requeued(ctx, id)
		h := b.jobs.History()
		first := slices.IndexFunc(h, func(s history.Event) bool { return s.Experiment == id && s.Attempt > a.attempts[id] })
		b.got.add(time.Duration(h[first].At) - last)
	}
	a.comeBack(ctx)
	a.killed(ctx, a.healed)
}

// quorumLost is F39. Everything runs on in the same processes afterwards, which the checks see.
func quorumLost(ctx context.Context, b *bed, _ times) {
	b.jobs.StartOnEveryNode(ctx)
	gone := b.nodes.workers(ctx, 3)[1:] // all but the one that does not vote
	for _, m := range gone {
		b.Must(m.Kill())
	}
	lost := b.jobs.Uptime()
	b.Sleep(ctx, 3*shortLease)
	h := b.jobs.History()
	for _, id := range b.jobs.Tracked() {
		if sign := time.Duration(h.Newest(id).At) - lost; sign > frozenLimit(b.slack) {
			b.Must(fmt.Errorf("experiment %d ran %v after quorum was lost; the lease is %v", id, sign, shortLease))
		}
	}
	for _, m := range gone {
		b.l.Restart(m)
	}
	b.l.Leader(ctx)
	led := b.jobs.Uptime()
	for _, id := range b.jobs.Tracked() {
		var thawed time.Duration
		b.Until(ctx, 10*time.Second*b.slack, fmt.Sprintf("experiment %d to resume", id), func() bool {
			thawed = time.Duration(b.jobs.History().Newest(id).At) - led
			return thawed > 0
		})
		b.got.add(thawed)
	}
	// The new leader's wait passes: nothing is given up late either.
	b.Sleep(ctx, leaseWait+2*time.Second)
}

// staleLeader is F40: the worker reaches only the leader that is paused, so its renewals wait there
// when that goes on.
func staleLeader(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	a := b.newAbsence(ctx, b.nodes.workers(ctx, 1)[0], 2)
	leads, _ := b.l.Leader(ctx)
	a.cutOff(func() error { return a.m.Isolate(ctx, b.l.Except(a.m, leads)...) })
	goOn := b.nodes.freeze(leads)
	defer goOn()
	for _, id := range a.jobs {
		a.requeued(ctx, id)
	}
	on := b.jobs.Uptime()
	goOn()
	b.Sleep(ctx, 3*time.Second)
	h := b.jobs.History()
	for _, id := range a.jobs {
		if late := h.Of(id, a.attempts[id]).Since(int64(on)); len(late) > 0 {
			b.Must(fmt.Errorf("attempt %d of experiment %d ran after the paused leader resumed", a.attempts[id], id))
		}
	}
	a.comeBack(ctx)
	b.got.add(a.killed(ctx, on))
}
