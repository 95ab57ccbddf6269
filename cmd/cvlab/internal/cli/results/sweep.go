package results

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// shownOfSweep is the number of groups and experiments that `cvlab sweep ID` shows.
const shownOfSweep = 10

// sweepReport is the output of `cvlab sweep ID --json`.
type sweepReport struct {
	Sweep    api.Sweep       `json:"sweep"`
	Analysis *api.Analysis   `json:"analysis"`
	Best     []api.ResultRow `json:"best"`
}

func sweepCommand(env *cli.Env) *cobra.Command {
	var project, user string
	var active bool
	c := &cobra.Command{
		Use:   "sweep [ID]",
		Short: "List sweeps, or analyze one and suggest the next",
		Example: `  cvlab sweep --active --user me   # your unfinished sweeps
  cvlab sweep 321                  # best settings, their importance, and a suggested next sweep`,
		Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.SweepsAnswer, error) {
					return c.Sweeps(ctx, project, user, active)
				}, printSweeps)(cmd, args)
			}
			if project != "" || user != "" || active {
				return exitcode.Usagef("--project, --user and --active filter the list and cannot be combined with an ID")
			}
			id, err := env.SweepID(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (sweepReport, error) {
				sweep, err := c.Sweep(ctx, id)
				if err != nil {
					return sweepReport{}, err
				}
				results, err := c.SweepResults(ctx, sweep.ID, shownOfSweep)
				return sweepReport{Sweep: sweep, Analysis: results.Analysis, Best: results.Runs}, err
			}, printSweep)(cmd, args)
		},
	}
	c.Flags().StringVar(&project, "project", "", "filter by project")
	c.Flags().StringVar(&user, "user", "", "filter by user; use me for yourself")
	c.Flags().BoolVar(&active, "active", false, "list only unfinished sweeps")
	return c
}

func printSweeps(ios *term.IO, found api.SweepsAnswer) error {
	if len(found.Sweeps) == 0 {
		ios.Hint("No sweeps. A list of values in a config creates one. Learn more: cvlab help sweeps")
		return nil
	}
	t := term.NewTable(ios.Stdout, "SWEEP", "NAME", "PROJECT", "USER", "FINISHED", "RUNNING", "FAILED", "BEST", "REMAINING", "SUBMITTED")
	t.Optional("SUBMITTED", "PROJECT", "RUNNING", "FAILED", "USER", "REMAINING").Truncated("NAME", "PROJECT")
	for _, s := range found.Sweeps {
		ended := s.Counts[fsm.Completed] + s.Counts[fsm.Failed] + s.Counts[fsm.Cancelled]
		t.Row(term.ID(s.ID), cmp.Or(s.Label, s.Name), s.Project, s.User, fmt.Sprintf("%d/%d", ended, s.Total), fmt.Sprint(s.Counts[fsm.Running]), fmt.Sprint(s.Counts[fsm.Failed]),
			bestOfSweep(s), leftOfSweep(s), term.Ago(s.CreatedAt, time.Now()))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, s := range found.Sweeps {
		noteFallback(ios, "sweep "+term.ID(s.ID), s.Ranking)
	}
	ios.Hint("Analyze a sweep: cvlab sweep %d", found.Sweeps[0].ID)
	return nil
}

// noteFallback says below a table that one of its rows is ranked by a training metric.
func noteFallback(ios *term.IO, row string, r *api.Ranking) {
	if mark := display.Fallback(r); mark != "" {
		term.PrintText(ios.Stdout, "", "The goal of "+row+" is "+r.Metric+mark+".")
	}
}

func bestOfSweep(s api.Sweep) string {
	if s.Best == nil {
		return "-"
	}
	return fmt.Sprintf("%s %s (%s)", s.Ranking.Metric, fourDigits(s.Best.Value), display.BestRun(s.Best.ID, s.Best.Failed))
}

func leftOfSweep(s api.Sweep) string {
	if s.EndedAt != nil {
		return "-"
	}
	return s.ExpectedEnd.LeftText(time.Now())
}

func fourDigits(v float64) string { return strconv.FormatFloat(v, 'g', 4, 64) }

func printSweep(ios *term.IO, r sweepReport) error {
	s := r.Sweep
	a := r.Analysis
	term.PrintText(ios.Stdout, "", fmt.Sprintf("Sweep %d, %s: %s by %s in %s", s.ID, cmp.Or(s.Label, s.Name), term.Count(s.Total, "run"), s.User, s.Project))
	display.PrintCounts(ios, s.Counts, s.Paused)
	printFailure(ios, s)
	if s.Counts[fsm.Failed] > 0 {
		display.PrintField(ios, "retry", fmt.Sprintf("cvlab retry --sweep %d; add --current after a fix", s.ID))
	}
	switch {
	case s.EndedAt != nil:
	case s.ExpectedEnd.Known():
		display.PrintField(ios, "left", leftOfSweep(s)+", ends "+s.ExpectedEnd.Text(time.Now()))
	default:
		display.PrintField(ios, "left", leftOfSweep(s))
	}
	if a == nil || s.Ranking == nil {
		ios.Hint("No ranking metric yet. Set one: cvlab project set %s --metric NAME", term.Plain(term.ShellLine([]string{s.Project})))
		return nil
	}
	goal := map[string]string{"min": "lowest", "max": "highest"}[s.Ranking.Goal] + " " + s.Ranking.Metric
	if s.Ranking.Guessed {
		goal += " (guessed from its name; change it with cvlab project set)"
	}
	display.PrintField(ios, "goal", goal)
	display.PrintCaveats(ios, s.Ranking)
	if s.Search && s.Ranking.Fallback {
		term.PrintText(ios.Stdout, "", fmt.Sprintf("No trial is stopped for being behind on it. Details: cvlab search %d", s.ID))
	}
	display.PrintField(ios, "best", bestOfSweep(s))
	if len(r.Best) > 0 {
		if row := r.Best[0].Result; display.ResultValues(row) != "" {
			display.PrintField(ios, "", fmt.Sprintf("at its best step (%s): %s", cmp.Or(row.Where(), "unknown"), display.ResultValues(row)))
		}
	}
	display.PrintField(ios, "counted", outcomesText(a.Outcomes))
	if err := printGroups(ios, a); err != nil {
		return err
	}
	if err := printEffects(ios, a); err != nil {
		return err
	}
	for _, note := range a.Notes {
		term.PrintText(ios.Stderr, "note: ", note)
	}
	if a.Next != nil {
		printNextSweep(ios, a.Next, a.Outcomes.Open)
	}
	return nil
}

// printFailure shows the error that a sweep's experiments share.
func printFailure(ios *term.IO, s api.Sweep) {
	f := s.Failure
	if f == nil {
		return
	}
	display.PrintField(ios, "error", f.Error)
	display.PrintField(ios, "", fmt.Sprintf("in %s on %s. See the output: cvlab logs %d", term.Count(f.Count, "run"), strings.Join(f.Nodes, ", "), f.Experiment))
	if f.HeldUntil != nil {
		display.PrintField(ios, "held", fmt.Sprintf("the rest, until %s. Continue now: cvlab release --sweep %d", f.HeldUntil.Local().Format("15:04"), s.ID))
	}
}

func outcomesText(o api.Outcomes) string {
	parts := []string{fmt.Sprintf("%d completed", o.Completed)}
	for _, x := range []struct {
		n    int
		text string
	}{
		{o.Diverged, "diverged (ranked last)"}, {o.Stopped, "stopped early (excluded from means)"}, {o.Open, "unfinished"},
		{o.Interrupted, "failed or cancelled (excluded from means)"}, {o.LeftOut - o.Interrupted, "without a result"},
	} {
		if x.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", x.n, x.text))
		}
	}
	return strings.Join(parts, ", ")
}

func spreadText(s api.Spread) string {
	switch {
	case math.IsNaN(float64(s.Mean)):
		return "-"
	case math.IsNaN(float64(s.Deviation)):
		return fourDigits(float64(s.Mean))
	}
	return fourDigits(float64(s.Mean)) + " ± " + strconv.FormatFloat(float64(s.Deviation), 'g', 2, 64)
}

func printGroups(ios *term.IO, a *api.Analysis) error {
	if len(a.Groups) == 0 {
		return nil
	}
	title := "RESULT"
	if len(a.Seeds) > 0 {
		title = "MEAN OVER " + strings.ToUpper(strings.Join(a.Seeds, ", "))
	}
	fmt.Fprintln(ios.Stdout)
	t := term.NewTable(ios.Stdout, term.Plain(title), "N", "DIVERGED", "BEST RUN", "SETTINGS")
	for _, g := range a.Groups[:min(len(a.Groups), shownOfSweep)] {
		count := fmt.Sprint(g.Outcomes.Completed)
		if len(g.Mixed) > 0 {
			count += " (different " + strings.Join(g.Mixed, ", ") + ")"
		}
		count += interruptedMark(g.Interrupted)
		t.Row(spreadText(g.Spread), count, fmt.Sprint(g.Outcomes.Diverged), term.ID(g.Best), display.Params(g.Settings))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if a.Tied && a.Groups[0].Mean == a.Groups[1].Mean {
		fmt.Fprintln(ios.Stdout, "The top two are tied")
	} else if a.Tied {
		fmt.Fprintln(ios.Stdout, "More seeds are needed to tell the top two apart")
	}
	return nil
}

func printEffects(ios *term.IO, a *api.Analysis) error {
	if len(a.Effects) == 0 {
		return nil
	}
	verdicts := map[string]string{"matters": "matters", "little": "minor effect", "unclear": "unclear", "unknown": "too few results"}
	fmt.Fprintln(ios.Stdout)
	t := term.NewTable(ios.Stdout, "SETTING", "IMPORTANCE", "90% INTERVAL", "VERDICT", "VALUES")
	t.Optional("90% INTERVAL")
	for _, e := range a.Effects {
		share, interval := fmt.Sprintf("%.0f%%", 100*e.Share), fmt.Sprintf("%.0f-%.0f%%", 100*e.Low, 100*e.High)
		if e.Verdict == "unknown" {
			share, interval = "-", "-"
		}
		t.Row(strings.Join(append([]string{e.Key}, e.With...), " + "), share, interval, verdicts[e.Verdict], levelsText(e.Levels))
	}
	return t.Flush()
}

// levelsText formats the mean for each value of a setting.
func levelsText(levels []api.EffectLevel) string {
	parts := make([]string, len(levels))
	for i, l := range levels {
		var name string
		if json.Unmarshal(l.Value, &name) != nil || name == "" {
			name = string(l.Value)
		}
		if from, err := strconv.ParseFloat(name, 64); err == nil && l.To != nil {
			name = fmt.Sprintf("%.2g..%.2g", from, *l.To)
		}
		mean := spreadText(api.Spread{Mean: l.Mean, Deviation: api.Number(math.NaN())})
		if l.Outcomes.Diverged > 0 {
			mean += fmt.Sprintf(" (%d diverged)", l.Outcomes.Diverged)
		}
		parts[i] = name + ": " + mean
	}
	return strings.Join(parts, ", ")
}

func printNextSweep(ios *term.IO, next *api.NextSweep, open int) {
	var parts []string
	for _, k := range next.Keys {
		around := k.Key + " " + strconv.FormatFloat(k.Around, 'g', -1, 64)
		parts = append(parts, map[string]string{"": "refine around ", "low": "try below ", "high": "try above "}[k.Edge]+around)
	}
	text := strings.Join(parts, ", ")
	switch next.Kind {
	case "repeat":
		text = "repeat the best settings with new seeds, because the results so far are inconclusive"
	case "extend":
		text += ", because the best value is at the edge of the tested range"
	}
	if open > 0 {
		text += fmt.Sprintf("; may change (%d unfinished)", open)
	}
	command := []string{"cvlab", "rerun", term.ID(next.Experiment)}
	for _, set := range next.Set {
		command = append(command, "--set", set)
	}
	fmt.Fprintln(ios.Stdout)
	term.PrintText(ios.Stdout, "next: ", fmt.Sprintf("%s (%s)", text, term.Count(next.Count, "run")))
	fmt.Fprintf(ios.Stdout, "  %s\n", term.Plain(term.ShellLine(command)))
}
