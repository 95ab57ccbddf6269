package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// nodesPart measures how the cost of a cluster grows with the number of machines.
type nodesPart struct {
	b      *bench
	nodes  []int
	length time.Duration // of the measured idle period
}

func (b *bench) nodesCommand() *cobra.Command {
	p := nodesPart{b: b}
	c := b.part("nodes", "Measure join time, idle cost and a sweep of two 1 s jobs per GPU, on clusters of 3 to 50 nodes",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntSliceVar(&p.nodes, "nodes", []int{3, 10, 25, 50}, "cluster sizes")
	c.Flags().DurationVar(&p.length, "length", 30*time.Second, "duration of each idle measurement")
	lab.RequireDuration(c, "length", &p.length)
	lab.RequireRange(c, "nodes", &p.nodes, 2, 200)
	return c
}

func (p nodesPart) measure(ctx context.Context) error {
	for _, n := range p.nodes {
		began := time.Now()
		err := p.b.withLab(ctx, n, nil, func(ctx context.Context, l *lab.Cluster) {
			p.add(l, "time until all joined", "s", time.Since(began).Seconds())
			p.rest(ctx, l)
			p.sweep(ctx, l)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p nodesPart) add(l *lab.Cluster, name, unit string, value float64, bars ...bar) {
	name = fmt.Sprintf("%d nodes: %s", len(l.Nodes), name)
	p.b.r.figure(row{Part: "nodes", Name: name, Unit: unit, Bars: bars})
	p.b.r.add("nodes", name, value)
}

func (p nodesPart) rest(ctx context.Context, l *lab.Cluster) {
	leads, _ := l.Leader(ctx)
	p.b.Logf("nodes: %d joined; the leader is %s", len(l.Nodes), leads.Name)
	l.Must(backoff.Sleep(ctx, 2*idleSettle))
	began := time.Now()
	before := measureAll(l)
	l.Must(backoff.Sleep(ctx, p.length))
	after := measureAll(l)
	took := time.Since(began)
	for i, m := range l.Nodes {
		role := "follower"
		bars := []bar(nil)
		if m == leads {
			role = "leader"
			bars = []bar{{Of: "max", Less: 10}}
		}
		p.add(l, role+", idle CPU", "% of a core", 100*(after[i].cpu-before[i].cpu).Seconds()/took.Seconds(), bars...)
		p.add(l, role+", anonymous memory", "MiB", after[i].own*1e6/(1<<20))
		p.add(l, role+", resident memory", "MiB", after[i].rss*1e6/(1<<20))
	}
}

// sweep runs a sweep and fails if the leader changed or any node is not alive afterwards.
func (p nodesPart) sweep(ctx context.Context, l *lab.Cluster) {
	leads, _ := l.Leader(ctx)
	before, err := l.Status(ctx, leads)
	l.Must(err)
	jobs := 2 * len(l.Nodes) * l.Options.GPUs
	took := runSweep(ctx, l, jobs, "sleep", "1")
	after, err := l.Status(ctx, leads)
	l.Must(err)
	if after.Term != before.Term {
		l.Must(fmt.Errorf("the term changed from %d to %d during the sweep", before.Term, after.Term))
	}
	for _, n := range after.Nodes {
		if n.State != "alive" {
			l.Must(fmt.Errorf("%s is %s after the sweep", n.Name, n.State))
		}
	}
	p.add(l, fmt.Sprintf("%d one-second jobs", jobs), "s", took.Seconds(), bar{Of: "max", Less: 20})
	p.b.Logf("nodes: %d one-second jobs took %v", jobs, took.Round(time.Millisecond))
}
