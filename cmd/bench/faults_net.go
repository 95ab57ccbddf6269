package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// netScenarios cut hosts off each other. This program reaches all of them throughout.
func netScenarios() []scenario {
	return []scenario{
		{id: "F19", does: "leader cut off from all others", figure: "cut to next acknowledged submit", on: kind{nodes: 3, net: true}, run: leaderAlone},
		{id: "F18", does: "5 nodes split 3/2, leader on either side", figure: "cut to next acknowledged submit", on: kind{nodes: 5, net: true}, run: splitFive},
		{id: "F21", does: "leader and one follower cut, both reach the third", figure: "slowest submit", on: kind{nodes: 3, net: true}, run: cutPair},
		{id: "F20", does: "leader hears nothing but is heard, and the reverse", figure: "slowest submit", on: kind{nodes: 3, net: true}, run: oneWay},
	}
}

// deafen makes a host lose, without a word, all that comes from others.
func (m *member) deafen(ctx context.Context, from ...*member) error {
	return m.nft(ctx, drop("input", "saddr", from))
}

// isolate cuts a host off others, in both directions. What is under way is lost without a word.
func (m *member) isolate(ctx context.Context, from ...*member) error {
	return m.nft(ctx, drop("input", "saddr", from)+drop("output", "daddr", from))
}

// drop gives the rules that lose one direction of what goes between a host and others.
func drop(hook, side string, others []*member) string {
	var addrs []string
	for _, o := range others {
		addrs = append(addrs, o.host.addr)
	}
	return fmt.Sprintf("add table inet fault; add chain inet fault %[1]s { type filter hook %[1]s priority 0; policy accept; }; "+
		"add rule inet fault %[1]s ip %[2]s { %[3]s } drop; ", hook, side, strings.Join(addrs, ", "))
}

// hear undoes deafen and isolate.
func (m *member) hear(ctx context.Context) error {
	return m.nft(ctx, "add table inet fault; delete table inet fault")
}

func (m *member) nft(ctx context.Context, rules string) error {
	out, err := exec.CommandContext(ctx, "ip", "netns", "exec", m.host.space, "nft", rules).CombinedOutput()
	if err != nil {
		return fmt.Errorf("nft on %s: %w: %s", m.name, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// split cuts every host of one side off every host of the other.
func split(ctx context.Context, one, other []*member) error {
	var all []error
	for _, m := range one {
		all = append(all, m.deafen(ctx, other...))
	}
	for _, m := range other {
		all = append(all, m.deafen(ctx, one...))
	}
	return errors.Join(all...)
}

func (b *bed) heal(ctx context.Context) func() error { return func() error { return b.healAll(ctx) } }

func (b *bed) healAll(ctx context.Context) error {
	var all []error
	for _, m := range b.l.nodes {
		all = append(all, m.hear(ctx))
	}
	return errors.Join(all...)
}

// leaderAlone is F19.
func leaderAlone(ctx context.Context, b *bed, t times) { b.minority(ctx, 0, true, t.partition) }

// splitFive is F18.
func splitFive(ctx context.Context, b *bed, t times) {
	for _, withFew := range []bool{true, false} {
		b.minority(ctx, 1, withFew, t.partition)
		b.steady(ctx)
	}
}

// answerLimit is how long anybody may wait for an answer, also for a bad one.
const answerLimit = 10 * time.Second

// minority cuts a few nodes, the leader among them or not, off the rest. Nothing may be accepted there, refusals come in
// time, and the rest goes on.
func (b *bed) minority(ctx context.Context, followers int, withLeader bool, length time.Duration) {
	if len(b.witnesses) == 0 {
		b.aJobEverywhere(ctx)
	}
	leads, others := b.l.leader(ctx)
	few, rest := append([]*member{leads}, others[:followers]...), others[followers:]
	if !withLeader {
		few, rest = others[:followers+1], append([]*member{leads}, others[followers+1:]...)
	}
	c := b.l.client(rest[0], rest[1:]...)
	b.must(split(ctx, few, rest))
	var g sync.WaitGroup
	for _, m := range few {
		g.Go(func() { b.refuses(ctx, m, length) })
	}
	g.Go(func() { b.got.add(b.gap(ctx, c)) })
	b.wait(&g)
	b.must(b.healAll(ctx))
	b.within(b.got.worst, 3*time.Second, "the majority's gap")
}

// refuses submits to a node for a while; each must be refused, and in time.
func (b *bed) refuses(ctx context.Context, m *member, length time.Duration) {
	c := b.l.once(m)
	var worst time.Duration
	defer func() { b.line("  %s: the slowest refusal of %s took %s ms", b.id, m.name, number(ms(worst))) }()
	for end := time.Now().Add(length); time.Now().Before(end); {
		began := time.Now()
		if id, err := b.try(ctx, c); err == nil {
			b.must(fmt.Errorf("%s accepted experiment %d while it was cut off", m.name, id))
		}
		worst = max(worst, time.Since(began))
		if !b.untimed {
			b.must(atMost(time.Since(began), answerLimit+500*time.Millisecond, "the time to a refusal of "+m.name))
		}
		b.pause(ctx, 50*time.Millisecond)
	}
}

// cutPair is F21.
func cutPair(ctx context.Context, b *bed, t times) {
	b.aJobEverywhere(ctx)
	leads, others := b.l.leader(ctx)
	cut := func() error { return split(ctx, []*member{leads}, others[:1]) }
	b.troubled(ctx, trouble{cut: cut, heal: b.heal(ctx), ask: others[1], length: t.partition, changes: 1, slowest: 5 * time.Second})
}

// oneWay is F20.
func oneWay(ctx context.Context, b *bed, t times) {
	b.aJobEverywhere(ctx)
	for _, deaf := range []bool{true, false} {
		leads, others := b.l.leader(ctx)
		cut := func() error {
			if deaf {
				return leads.deafen(ctx, others...)
			}
			return errors.Join(others[0].deafen(ctx, leads), others[1].deafen(ctx, leads))
		}
		b.troubled(ctx, trouble{cut: cut, heal: b.heal(ctx), ask: others[0], length: t.partition, changes: 2, slowest: 5 * time.Second})
		b.steady(ctx)
	}
}

// trouble is a network that works in part.
type trouble struct {
	cut     func() error
	ask     *member // whom clients ask first
	length  time.Duration
	changes int // of the leader, at most
	heal    func() error
	slowest time.Duration // a submission may be
}

// troubled makes trouble, submits all the while, counts the leaders, and heals.
func (b *bed) troubled(ctx context.Context, t trouble) {
	c := b.everyone(t.ask)
	b.must(t.cut())
	defer func() { b.fail(t.heal()) }()
	during, stop := context.WithTimeout(ctx, t.length)
	defer stop()
	var mu sync.Mutex
	leaders := map[uint64]string{} // by term
	var g sync.WaitGroup
	for _, m := range b.l.nodes {
		g.Go(func() {
			for during.Err() == nil {
				if s, err := b.l.see(during, m); err == nil && s.Leader != nil {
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
			worst = max(worst, b.gap(ctx, c))
			_ = backoff.Sleep(during, 50*time.Millisecond) // its end ends the loop
		}
	})
	b.wait(&g)
	b.got.add(worst)
	if len(leaders) > t.changes+1 {
		b.must(fmt.Errorf("there were %d leaders by term in %v: %v, at most %d changes are promised", len(leaders), t.length, leaders, t.changes))
	}
	b.within(worst, t.slowest, "the slowest submission")
}
