package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func whyCommand(env *cli.Env) *cobra.Command {
	return cli.ExperimentCommand(env, "why", "Explain why an experiment is waiting, stalled or failed", askWhy, printWhy)
}

// explanation is an api.Explanation with the stacks of a run that stalled.
type explanation struct {
	api.Explanation
	Stacks *api.Stacks `json:"stacks,omitempty"`
	// StacksProblem explains why Stacks is missing.
	StacksProblem string `json:"stacks_problem,omitempty"`
}

func askWhy(ctx context.Context, c *client.Client, id uint64) (x explanation, err error) {
	if x.Explanation, err = c.Why(ctx, id); err != nil || !x.HasStacks {
		return x, err
	}
	if stacks, err := c.Stacks(ctx, id, 0); err != nil {
		x.StacksProblem = err.Error()
	} else {
		x.Stacks = &stacks
	}
	return x, nil
}

func printWhy(ios *term.IO, id uint64, why explanation) error {
	now, x := time.Now(), why.Explanation
	fmt.Fprintln(ios.Stdout, term.Plain(x.Headline(now)))
	for _, text := range x.Details() {
		fmt.Fprintln(ios.Stdout, term.Plain(text))
	}
	if x.Stall != nil {
		fmt.Fprintf(ios.Stdout, "%s\nRemaining time: unknown\n", term.Plain(x.Stall.Sentence))
	}
	if x.Slow != nil {
		fmt.Fprintln(ios.Stdout, term.Plain(x.Slow.Sentence))
	}
	printPlaces(ios, x, now)
	if x.Start != "" {
		fmt.Fprintf(ios.Stdout, "To start it: %s\n", term.Plain(x.Start))
	}
	if x.Left != nil {
		fmt.Fprintf(ios.Stdout, "Expected to finish %s, based on %s\n", x.Left.Text(now), term.Plain(x.Left.Basis))
	}
	for _, text := range slices.Concat(x.Hints, x.Waited) {
		fmt.Fprintln(ios.Stdout, term.Plain(text))
	}
	if x.StartsBy != nil {
		fmt.Fprintf(ios.Stdout, "Guaranteed to start by %s, unless a higher-priority experiment arrives or a backfilled run overruns\n", api.DeadlineText(*x.StartsBy, now))
	}
	printStacks(ios, why, now)
	switch {
	case x.Stall != nil:
		ios.Hint("Open a shell inside it: cvlab exec %d", id)
	case x.Estimate != nil:
		verb := "Starts"
		if x.Paused != nil {
			verb = "Continues"
		}
		fmt.Fprintf(ios.Stdout, "%s in %s, based on %s\n", verb, x.Estimate.LeftText(now), term.Plain(x.Estimate.Basis))
	case x.Status == fsm.Pending:
		fmt.Fprintln(ios.Stdout, strings.TrimSuffix("No start estimate: "+term.Plain(x.NoEstimate), ": "))
	case x.NoEstimate != "":
		fmt.Fprintf(ios.Stdout, "Remaining time unknown: %s\n", term.Plain(x.NoEstimate))
	case x.Status == fsm.Failed:
		ios.Hint("View its output: cvlab logs %d", id)
		ios.Hint("Debug it in a shell: cvlab shell --like %d", id)
	}
	return nil
}

func printStacks(ios *term.IO, x explanation, now time.Time) {
	if x.StacksProblem != "" {
		fmt.Fprintf(ios.Stdout, "No stacks: %s\n", term.Plain(x.StacksProblem))
	}
	if x.Stacks == nil {
		return
	}
	fmt.Fprintln(ios.Stdout)
	for line := range strings.Lines(x.Stacks.Text(now)) {
		fmt.Fprintln(ios.Stdout, term.Plain(strings.TrimSuffix(line, "\n")))
	}
}

// printPlaces prints whether each machine and each of its GPUs can run the experiment.
func printPlaces(ios *term.IO, x api.Explanation, now time.Time) {
	for _, n := range x.Nodes {
		fmt.Fprintf(ios.Stdout, "  %-12s %s\n", term.Plain(n.Name), term.Plain(n.Sentence))
		for _, g := range x.GPUs {
			if g.Node != n.Node || g.Code == "node" {
				continue
			}
			if g.Kept != nil {
				g.Sentence = g.Kept.Text(now)
			}
			fmt.Fprintf(ios.Stdout, "    GPU %-6d %s\n", g.Index, term.Plain(g.Sentence))
		}
	}
}
