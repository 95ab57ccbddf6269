package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) whyCommand() *cobra.Command {
	return about(p, "why", "Explain why an experiment waits and until when, why it waited, or why it failed", func(ctx context.Context, c *client.Client, id uint64) (api.Explanation, error) { return c.Why(ctx, id) }, p.printWhy)
}

func (p *program) printWhy(id uint64, x api.Explanation) error {
	now := time.Now()
	fmt.Fprintln(p.stdout, plain(x.Headline(now)))
	if x.Summary != "" {
		fmt.Fprintln(p.stdout, plain(x.Sentence))
	}
	p.printPlaces(x, now)
	if x.Start != "" {
		fmt.Fprintf(p.stdout, "would start it: %s\n", plain(x.Start))
	}
	if x.Left != nil {
		fmt.Fprintf(p.stdout, "ends %s, judged by %s\n", x.Left.Text(now), plain(x.Left.Basis))
	}
	for _, text := range slices.Concat(x.Hints, x.Waited) {
		fmt.Fprintln(p.stdout, plain(text))
	}
	if x.StartsBy != nil {
		fmt.Fprintf(p.stdout, "promised to start by %s, unless a higher priority comes or a backfilled run overruns\n", api.ClockText(*x.StartsBy, now))
	}
	switch {
	case x.Estimate != nil:
		fmt.Fprintf(p.stdout, "in about %s: %s\n", span(time.Duration(x.Estimate.Seconds*float64(time.Second))), plain(x.Estimate.Basis))
	case x.Line > 0:
		fmt.Fprintln(p.stdout, "an estimate needs a time limit, progress or earlier runs of what is ahead of it: cvlab help scheduling")
	case x.Status == fsm.Pending:
		fmt.Fprintln(p.stdout, "no estimate of when")
	case x.Status == fsm.Failed:
		p.next("its output: cvlab logs %d", id)
	}
	return nil
}

// printPlaces says how each machine and each of its GPUs stands to the experiment.
func (p *program) printPlaces(x api.Explanation, now time.Time) {
	for _, n := range x.Nodes {
		fmt.Fprintf(p.stdout, "  %-12s %s\n", plain(n.Name), plain(n.Sentence))
		for _, g := range x.GPUs {
			if g.Node != n.Node || g.Code == "node" {
				continue
			}
			if g.Kept != nil {
				g.Sentence = g.Kept.Text(now)
			}
			fmt.Fprintf(p.stdout, "    GPU %-6d %s\n", g.Index, plain(g.Sentence))
		}
	}
}
