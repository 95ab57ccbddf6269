package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// netScenarios cut hosts off each other. This program reaches all of them throughout.
func netScenarios() []scenario {
	return []scenario{
		{id: "F19", does: "leader partitioned from all other nodes", figure: "partition to next acknowledged submission", on: kind{nodes: 3, net: true}, run: leaderAlone},
		{id: "F18", does: "5 nodes partitioned 3/2, leader on either side", figure: "partition to next acknowledged submission", on: kind{nodes: 5, net: true}, run: splitFive},
		{id: "F21", does: "leader partitioned from one follower; both reach the third node", figure: "slowest submission", on: kind{nodes: 3, net: true}, run: cutPair},
		{id: "F20", does: "leader can send but not receive, then the reverse", figure: "slowest submission", on: kind{nodes: 3, net: true}, run: oneWay},
	}
}

func (b *bed) heal(ctx context.Context) func() error {
	return func() error { return b.l.HealNetwork(ctx) }
}

// leaderAlone is F19.
func leaderAlone(ctx context.Context, b *bed, t times) { b.minority(ctx, 0, true, t.partition) }

// splitFive is F18.
func splitFive(ctx context.Context, b *bed, t times) {
	for _, withFew := range []bool{true, false} {
		b.minority(ctx, 1, withFew, t.partition)
		b.checker.steady(ctx)
	}
}

// answerLimit is how long anybody may wait for an answer, also for a bad one.
const answerLimit = 10 * time.Second

// minority cuts a few nodes, the leader among them or not, off the rest. Nothing may be accepted
// there, refusals come in time, and the rest goes on.
func (b *bed) minority(ctx context.Context, followers int, withLeader bool, length time.Duration) {
	if len(b.jobs.Tracked()) == 0 {
		b.jobs.StartOnEveryNode(ctx)
	}
	leads, others := b.l.Leader(ctx)
	few := append([]*lab.Node{leads}, others[:followers]...)
	rest := others[followers:]
	if !withLeader {
		few = others[:followers+1]
		rest = append([]*lab.Node{leads}, others[followers+1:]...)
	}
	c := b.l.Client(rest[0], rest[1:]...)
	b.Must(lab.Partition(ctx, few, rest))
	var g sync.WaitGroup
	for _, m := range few {
		g.Go(func() { b.refuses(ctx, m, length) })
	}
	g.Go(func() { b.got.add(b.clients.TimeToAck(ctx, c)) })
	b.Wait(&g)
	b.Must(b.l.HealNetwork(ctx))
	b.within(b.got.worst, 3*time.Second, "the time to an acknowledgement on the side with quorum")
}

// refuses submits to a node for a while; each must be refused, and in time.
func (b *bed) refuses(ctx context.Context, m *lab.Node, length time.Duration) {
	c := b.l.ClientNoRetry(m)
	var worst time.Duration
	defer func() {
		b.line("  %s: the slowest rejection by %s took %s ms", b.id, m.Name, lab.FormatNumber(lab.Millis(worst)))
	}()
	for end := time.Now().Add(length); time.Now().Before(end); {
		began := time.Now()
		if id, err := b.clients.TrySubmit(ctx, c); err == nil {
			b.Must(fmt.Errorf("%s accepted experiment %d while it was partitioned", m.Name, id))
		}
		worst = max(worst, time.Since(began))
		if !b.untimed {
			b.Must(atMost(time.Since(began), answerLimit+500*time.Millisecond, "the time to a rejection by "+m.Name))
		}
		b.Sleep(ctx, 50*time.Millisecond)
	}
}

// cutPair is F21.
func cutPair(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	leads, others := b.l.Leader(ctx)
	cut := func() error { return lab.Partition(ctx, []*lab.Node{leads}, others[:1]) }
	b.troubled(ctx, trouble{cut: cut, heal: b.heal(ctx), ask: others[1], length: t.partition, changes: 1, slowest: 5 * time.Second})
}

// oneWay is F20.
func oneWay(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	for _, deaf := range []bool{true, false} {
		leads, others := b.l.Leader(ctx)
		cut := func() error {
			if deaf {
				return leads.DropIncoming(ctx, others...)
			}
			return errors.Join(others[0].DropIncoming(ctx, leads), others[1].DropIncoming(ctx, leads))
		}
		b.troubled(ctx, trouble{cut: cut, heal: b.heal(ctx), ask: others[0], length: t.partition, changes: 2, slowest: 5 * time.Second})
		b.checker.steady(ctx)
	}
}

// trouble is a network that works in part.
type trouble struct {
	cut     func() error
	ask     *lab.Node // whom clients ask first
	length  time.Duration
	changes int // of the leader, at most
	heal    func() error
	slowest time.Duration // a submission may be
}

// troubled makes trouble, submits all the while, counts the leaders, and heals.
func (b *bed) troubled(ctx context.Context, t trouble) {
	c := b.l.FailoverClient(t.ask)
	b.Must(t.cut())
	defer func() { b.Fail(t.heal()) }()
	during, stop := context.WithTimeout(ctx, t.length)
	defer stop()
	var mu sync.Mutex
	leaders := map[uint64]string{} // by term
	var g sync.WaitGroup
	for _, m := range b.l.Nodes {
		g.Go(func() {
			for during.Err() == nil {
				if s, err := b.l.Status(during, m); err == nil && s.Leader != nil {
					mu.Lock()
					leaders[s.Term] = s.Leader.Name
					mu.Unlock()
				}
				_ = backoff.Sleep(during, 50*time.Millisecond) // its end ends the loop
			}
		})
	}
	var worst time.Duration
	g.Go(func() {
		for during.Err() == nil {
			worst = max(worst, b.clients.TimeToAck(ctx, c))
			_ = backoff.Sleep(during, 50*time.Millisecond) // its end ends the loop
		}
	})
	b.Wait(&g)
	b.got.add(worst)
	if len(leaders) > t.changes+1 {
		b.Must(fmt.Errorf("%d terms had a leader within %v (%v); the limit is %d leader changes", len(leaders), t.length, leaders, t.changes))
	}
	b.within(worst, t.slowest, "the slowest submission")
}
