package queue

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"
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
	var details bool
	c := cli.ExperimentCommand(env, "why", "Explain why a run is waiting, slow, stalled or failed", askWhy,
		func(ios *term.IO, id uint64, why explanation) error {
			if details {
				return printWhy(ios, id, why)
			}
			lines := briefWhy(why.Explanation, term.Width(ios.Stdout), time.Now())
			_, err := fmt.Fprintln(ios.Stdout, strings.Join(lines, "\n"))
			return err
		})
	c.Flags().BoolVar(&details, "details", false, "also show each machine and GPU, estimates and stacks")
	return c
}

// explanation is an api.Explanation with the stacks of a run that stalled.
type explanation struct {
	api.Explanation
	Stacks *api.Stacks `json:"stacks,omitempty"`
	// StacksProblem explains why Stacks is missing.
	StacksProblem string `json:"stacks_problem,omitempty"`
}

func askWhy(ctx context.Context, c *client.Client, id uint64) (x explanation, err error) {
	x.Explanation, err = c.Why(ctx, id)
	if err != nil || !x.HasStacks {
		return x, err
	}
	if stacks, err := c.Stacks(ctx, id, 0); err != nil {
		x.StacksProblem = err.Error()
	} else {
		x.Stacks = &stacks
	}
	return x, nil
}

// Explain requests the explanation of an experiment, and returns a function that prints it as cvlab
// why --details does.
func Explain(ctx context.Context, c *client.Client, id uint64) (func(*term.IO) error, error) {
	why, err := askWhy(ctx, c, id)
	return func(ios *term.IO) error { return printWhy(ios, id, why) }, err
}

func printWhy(ios *term.IO, id uint64, why explanation) error {
	now := time.Now()
	x := why.Explanation
	say := func(format string, args ...any) { term.PrintText(ios.Stdout, "", fmt.Sprintf(format, args...)) }
	sayEach := func(texts ...string) {
		for _, text := range texts {
			if text != "" {
				say("%s", text)
			}
		}
	}
	say("%s", x.Headline(now))
	sayEach(x.Subtitle())
	conditions := x.Conditions.Without(api.ConditionDiagnosis) // it is among the hints
	pace := []api.ConditionType{api.ConditionStalled, api.ConditionSlow, api.ConditionLoaderWait}
	for _, c := range conditions.Without(pace...) {
		sayEach(c.Text(now), c.Remedy)
	}
	sayEach(x.Activity)
	for _, t := range pace { // these explain the activity
		sayEach(conditions.Find(t).Text(now))
	}
	stalled := conditions.Has(api.ConditionStalled)
	if stalled {
		say("Remaining time: unknown")
	}
	printPlaces(ios, x, now)
	if x.Start != "" {
		say("To start it: %s", x.Start)
	}
	if x.Left != nil {
		say("Expected to finish %s, based on %s", x.Left.Text(now), x.Left.Basis)
	}
	for _, text := range slices.Concat(x.Hints, x.Waited) {
		say("%s", text)
	}
	if x.StartsBy != nil {
		say("Guaranteed to start by %s, unless a higher-priority run arrives or a backfilled run overruns", api.DeadlineText(*x.StartsBy, now))
	}
	printStacks(ios, why, now)
	switch {
	case stalled:
		ios.Hint("Open a shell inside it: cvlab exec %d", id)
	case x.Estimate != nil:
		verb := "Starts"
		if x.Paused != nil {
			verb = "Continues"
		}
		say("%s in %s, based on %s", verb, x.Estimate.LeftText(now), x.Estimate.Basis)
	case x.Status == fsm.Pending:
		say("%s", strings.TrimSuffix("No start estimate: "+x.NoEstimate, ": "))
	case x.NoEstimate != "":
		say("Remaining time unknown: %s", x.NoEstimate)
	case x.Status == fsm.Failed:
		ios.Hint("View its output: cvlab logs %d", id)
		ios.Hint("Debug it in a shell: cvlab shell --like %d", id)
	}
	if x.Status == fsm.Running && !stalled {
		ios.Hint("See where it spends its time: cvlab stack %d", id)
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

// group is a set of machines or GPUs of which the same is said.
type group struct {
	names    []string
	sentence string
	gpus     []group
}

// add appends g to list, or joins an entry that says the same.
func (g group) add(list []group) []group {
	for i, old := range list {
		if old.sentence == g.sentence && reflect.DeepEqual(old.gpus, g.gpus) {
			list[i].names = append(old.names, g.names...)
			return list
		}
	}
	return append(list, g)
}

// printPlaces prints whether each machine and each of its GPUs can run the experiment. Those with
// the same answer share a line.
func printPlaces(ios *term.IO, x api.Explanation, now time.Time) {
	var machines []group
	for _, n := range x.Nodes {
		m := group{names: []string{n.Name}, sentence: n.Sentence}
		for _, g := range x.GPUs {
			if g.Node != n.Node || g.Code == "node" {
				continue
			}
			if g.Kept != nil {
				g.Sentence = g.Kept.Text(now)
			}
			m.gpus = group{names: []string{strconv.Itoa(g.Index)}, sentence: g.Sentence}.add(m.gpus)
		}
		machines = m.add(machines)
	}
	for _, m := range machines {
		label := m.names[0]
		text := m.sentence
		if len(m.names) > 1 {
			label = term.Count(len(m.names), "machine")
			text = text + " (" + strings.Join(m.names, ", ") + ")"
		}
		term.PrintText(ios.Stdout, term.Paint(ios.Stdout, term.Bold, fmt.Sprintf("  %-12s ", label)), text)
		for _, g := range m.gpus {
			term.PrintText(ios.Stdout, fmt.Sprintf("    GPU %-6s ", strings.Join(g.names, ",")), g.sentence)
		}
	}
}
