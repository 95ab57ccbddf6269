package results

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func searchCommand(env *cli.Env) *cobra.Command {
	c := cli.ExperimentCommand(env, "search", "Show or extend a hyperparameter search, given any trial's ID",
		func(ctx context.Context, c *client.Client, id uint64) (api.SearchAnswer, error) {
			return c.Search(ctx, id)
		}, printSearch)
	c.Example = `  cvlab search 17               # progress and best trial
  cvlab search 17 --extend 10   # run 10 more trials that learn from the earlier ones`
	var q api.ExtendRequest
	c.Flags().IntVar(&q.Trials, "extend", 0, "add this many trials to the search, whether or not it has finished")
	c.Flags().StringVar(&q.Key, "key", "", "idempotency key; repeating --extend with the same key adds the trials only once")
	show := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := env.SweepID(cmd.Context(), args[0])
		if err != nil && cli.ExitCode(err) == exitcode.Usage {
			return fmt.Errorf("%w\nThis command shows a hyperparameter search. To find runs: cvlab queue %s", err, term.Plain(term.ShellLine(args)))
		}
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("extend") {
			return show(cmd, []string{term.ID(id)})
		}
		if q.Trials < 1 {
			return exitcode.Usagef("Invalid --extend %d: %s", q.Trials, message.New("search.extend_count"))
		}
		return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Added, error) {
			return cli.UnderKey(&q.Key, func() (api.Added, error) { return c.ExtendSearch(ctx, id, q) })
		}, printExtended)(cmd, args)
	}
	return c
}

func printExtended(ios *term.IO, a api.Added) error {
	display.PrintWarnings(ios, a.Warnings)
	added := fmt.Sprintf("run %d", a.Experiments[0].ID)
	if n := len(a.Experiments); n > 1 {
		added = fmt.Sprintf("runs %d-%d", a.Experiments[0].ID, a.Experiments[n-1].ID)
	}
	fmt.Fprintf(ios.Stdout, "%s added to search %d\n", added, *a.Sweep)
	ios.Hint("Wait for all its trials: cvlab wait --sweep %d", *a.Sweep)
	return nil
}

func printSearch(ios *term.IO, id uint64, answer api.SearchAnswer) error {
	s := answer.Search
	if s == nil {
		return fmt.Errorf("%s\n%s", message.New("search.no_search", "experiment", id).String(), message.New("search.hint_no_search"))
	}
	var counts []string
	for _, status := range fsm.Statuses() {
		if n := s.Counts[status]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, status))
		}
	}
	if s.StoppedEarly > 0 {
		counts = append(counts, message.New("search.stopped_count", "count", s.StoppedEarly).String())
	}
	progress := strings.Join(counts, ", ")
	if s.Diverged > 0 {
		progress += fmt.Sprintf("; %d of them diverged", s.Diverged)
	}
	searchLine(ios, "sweep", fmt.Sprintf("%d: %s", s.Sweep, progress))
	PrintSearchPlan(ios, s)
	if b := s.Best; b != nil {
		mark := ""
		if b.Failed {
			mark = " (failed)"
		}
		searchLine(ios, "best", fmt.Sprintf("run %d%s with %s %.4g: %s", b.ID, mark, s.Metric, float64(b.Value), display.Params(b.Params)))
	}
	if s.Warning != "" {
		fmt.Fprintf(ios.Stderr, "warning: %s\n", term.Plain(s.Warning))
	}
	if len(s.Checks) > 0 && s.Checks[0].Reached > 0 {
		fmt.Fprintln(ios.Stdout)
		t := term.NewTable(ios.Stdout, "CHECK AFTER", "REACHED", "STOPPED")
		for _, c := range s.Checks {
			if c.Reached > 0 {
				t.Row(term.Count(int(c.Values), "value"), fmt.Sprint(c.Reached), fmt.Sprint(c.Stopped))
			}
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	ios.Hint("List its trials: cvlab queue --sweep %d. Add more: cvlab search %[1]d --extend N", s.Sweep)
	return nil
}

func searchLine(ios *term.IO, key, value string) {
	term.PrintText(ios.Stdout, term.Paint(ios.Stdout, term.Bold, fmt.Sprintf("%-10s ", key)), value)
}

// PrintSearchPlan describes a search. It is also used for previews.
func PrintSearchPlan(ios *term.IO, s *api.Search) {
	plan := term.Count(s.Trials, "trial") + " with random values"
	if s.RandomTrials < s.Trials {
		plan = fmt.Sprintf("%s using %s, the first %d with random values", term.Count(s.Trials, "trial"), s.Method, s.RandomTrials)
	}
	if s.MaxParallel > 0 && s.MaxParallel < s.Trials {
		plan += fmt.Sprintf(", %d in parallel", s.MaxParallel)
	}
	if s.Seed != nil {
		plan += fmt.Sprintf(", seed %d", *s.Seed)
	}
	searchLine(ios, "search", plan)
	metric := map[fsm.Goal]string{fsm.Min: "lowest ", fsm.Max: "highest "}[s.Goal] + s.Metric
	switch {
	case s.Metric == "":
		metric = "guessed from the first results"
	case s.Fallback:
		metric += " (guessed; a fallback to a training metric)"
	case s.Guessed:
		metric += " (guessed)"
	}
	searchLine(ios, "metric", metric)
	stop := "never"
	switch {
	case s.Fallback && s.Stop != "none":
		stop = "only when a trial diverges"
	case s.Factor > 0:
		stop = fmt.Sprintf("successive halving: 1 in %d trials continues at each check", s.Factor)
	case s.Stop == string(fsm.StopMedian):
		stop = "when a trial is worse than the median at a check"
	}
	searchLine(ios, "stop early", stop)
	for _, r := range s.Ranges {
		searchLine(ios, "range", r.Key+": "+rangeText(r))
	}
}

func rangeText(r api.SearchRange) string {
	if len(r.Choices) > 0 {
		return strings.Join(r.Choices, ", ")
	}
	text := fmt.Sprintf("%v to %v", r.Min, r.Max)
	if r.Integer {
		text = fmt.Sprintf("integers from %.0f to %.0f", r.Min, r.Max)
	}
	if r.Step > 0 && (!r.Integer || r.Step > 1) {
		text += fmt.Sprintf(" in steps of %v", r.Step)
	}
	if r.Log {
		text += ", log scale"
	}
	return text
}
