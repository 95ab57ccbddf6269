package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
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
	c := b.part("idle", "Measure CPU and resident memory of idle nodes, in clusters of one and three",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().DurationVar(&p.length, "length", 20*time.Second, "duration of the measurement")
	c.Flags().DurationVar(&p.settle, "settle", 2*idleSettle, "idle time before the measurement")
	lab.RequireDuration(c, "length", &p.length)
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

func (p idlePart) watch(ctx context.Context, l *lab.Cluster) {
	name := "single node"
	if len(l.Nodes) > 1 {
		name = fmt.Sprintf("each of %d", len(l.Nodes))
	}
	p.b.r.figure(row{Part: "idle", Name: name + ": CPU", Unit: "% of a core"})
	p.b.r.figure(row{Part: "idle", Name: name + ": resident memory", Unit: "MB"})
	l.Must(backoff.Sleep(ctx, p.settle))
	began := time.Now()
	before := measureAll(l)
	l.Must(backoff.Sleep(ctx, p.length))
	after := measureAll(l)
	took := time.Since(began)
	for i, m := range l.Nodes {
		cpu := 100 * (after[i].cpu - before[i].cpu).Seconds() / took.Seconds()
		p.b.r.add("idle", name+": CPU", cpu)
		p.b.r.add("idle", name+": resident memory", after[i].rss)
		p.b.Logf("idle: %s, %s: %.2f %% of a core over %v, %.1f MB resident", name, m.Name, cpu, took.Round(time.Millisecond), after[i].rss)
	}
}

func measureAll(l *lab.Cluster) (all []usageOf) {
	for _, m := range l.Nodes {
		u, err := measureFamily(m.Daemon().Process.Pid)
		l.Mustf(err, "%s", m.Name)
		all = append(all, u)
	}
	return all
}
