package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// idlePart measures what a node costs its machine when nothing is to do.
type idlePart struct {
	b      *bench
	nodes  []int
	length time.Duration
	settle time.Duration // before it: start-up is not rest
}

// Lengths of the short form.
const (
	idleShort  = 10 * time.Second
	idleSettle = 5 * time.Second
)

func (b *bench) idleCommand() *cobra.Command {
	p := idlePart{b: b, nodes: []int{1, 3}}
	c := b.part("idle", "CPU and resident memory of one node at rest, and of each of three",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().DurationVar(&p.length, "length", 20*time.Second, "how long it is watched")
	c.Flags().DurationVar(&p.settle, "settle", 2*idleSettle, "how long it rests before")
	needLonger(c, "length", &p.length)
	return c
}

func (p idlePart) measure(ctx context.Context) error {
	for _, n := range p.nodes {
		if err := p.b.withLab(ctx, n, nil, p.watch); err != nil {
			return err
		}
	}
	return nil
}

func (p idlePart) watch(ctx context.Context, l *lab) {
	name := "alone"
	if len(l.nodes) > 1 {
		name = fmt.Sprintf("each of %d", len(l.nodes))
	}
	p.b.r.figure(row{Part: "idle", Name: name + ": CPU", Unit: "% of a core"})
	p.b.r.figure(row{Part: "idle", Name: name + ": resident", Unit: "MB"})
	l.must(backoff.Sleep(ctx, p.settle))
	began := time.Now()
	before := measureAll(l)
	l.must(backoff.Sleep(ctx, p.length))
	after := measureAll(l)
	took := time.Since(began)
	for i, m := range l.nodes {
		cpu := 100 * (after[i].cpu - before[i].cpu).Seconds() / took.Seconds()
		p.b.r.add("idle", name+": CPU", cpu)
		p.b.r.add("idle", name+": resident", after[i].rss)
		p.b.r.line("idle: %s, %s: %.2f %% of a core over %v, %.1f MB resident", name, m.name, cpu, took.Round(time.Millisecond), after[i].rss)
	}
}

func measureAll(l *lab) (all []usageOf) {
	for _, m := range l.nodes {
		u, err := measureFamily(m.started.Load().Process.Pid)
		l.mustf(err, "%s", m.name)
		all = append(all, u)
	}
	return all
}
