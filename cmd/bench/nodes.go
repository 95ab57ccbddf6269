package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// nodesPart measures how the cost of a cluster grows with the number of its machines.
type nodesPart struct {
	b      *bench
	nodes  []int
	length time.Duration // of the rest that is measured
}

func (b *bench) nodesCommand() *cobra.Command {
	p := nodesPart{b: b}
	c := b.part("nodes", "Clusters of 3 to 50 nodes: time to join, cost at rest, and a sweep of two jobs of one second for each GPU",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntSliceVar(&p.nodes, "nodes", []int{3, 10, 25, 50}, "sizes of the clusters")
	c.Flags().DurationVar(&p.length, "length", 30*time.Second, "how long each is watched at rest")
	needLonger(c, "length", &p.length)
	needEach(c, "nodes", &p.nodes, 2, 200)
	return c
}

func (p nodesPart) measure(ctx context.Context) error {
	for _, n := range p.nodes {
		began := time.Now()
		err := p.b.withLab(ctx, n, nil, func(ctx context.Context, l *lab) {
			p.add(l, "all have joined", "s", time.Since(began).Seconds())
			p.rest(ctx, l)
			p.sweep(ctx, l)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p nodesPart) add(l *lab, name, unit string, value float64, bars ...bar) {
	name = fmt.Sprintf("%d nodes: %s", len(l.nodes), name)
	p.b.r.figure(row{Part: "nodes", Name: name, Unit: unit, Bars: bars})
	p.b.r.add("nodes", name, value)
}

func (p nodesPart) rest(ctx context.Context, l *lab) {
	leads, _ := l.leader(ctx)
	p.b.r.line("nodes: %d have joined, and %s leads", len(l.nodes), leads.name)
	l.must(backoff.Sleep(ctx, 2*idleSettle))
	began, before := time.Now(), measureAll(l)
	l.must(backoff.Sleep(ctx, p.length))
	after, took := measureAll(l), time.Since(began)
	for i, m := range l.nodes {
		role, bars := "another node", []bar(nil)
		if m == leads {
			role, bars = "the leader", []bar{{Of: "max", Less: 10}}
		}
		p.add(l, role+" at rest", "% of a core", 100*(after[i].cpu-before[i].cpu).Seconds()/took.Seconds(), bars...)
		p.add(l, role+", own memory", "MiB", after[i].own*1e6/(1<<20))
		p.add(l, role+", with mapped files", "MiB", after[i].rss*1e6/(1<<20))
	}
}

// sweep runs one, and fails unless the leader has stayed and every node is alive afterwards.
func (p nodesPart) sweep(ctx context.Context, l *lab) {
	leads, _ := l.leader(ctx)
	before, err := l.see(ctx, leads)
	l.must(err)
	jobs := 2 * len(l.nodes) * l.o.gpus
	took := l.runSweep(ctx, jobs, "sleep", "1")
	after, err := l.see(ctx, leads)
	l.must(err)
	if after.Term != before.Term {
		l.must(fmt.Errorf("there were elections during the sweep: term %d has become %d", before.Term, after.Term))
	}
	for _, n := range after.Nodes {
		if n.State != "alive" {
			l.must(fmt.Errorf("%s is %s after the sweep", n.Name, n.State))
		}
	}
	p.add(l, fmt.Sprintf("%d jobs of one second", jobs), "s", took.Seconds(), bar{Of: "max", Less: 20})
	p.b.r.line("nodes: %d jobs of one second took %v", jobs, took.Round(time.Millisecond))
}
