package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// shownOfSweep is how many groups and experiments `cvlab sweep ID` shows.
const shownOfSweep = 10

// sweepReport is what `cvlab sweep ID --json` prints.
type sweepReport struct {
	Sweep    api.Sweep       `json:"sweep"`
	Analysis *api.Analysis   `json:"analysis"`
	Best     []api.ResultRow `json:"best"`
}

func (p *program) sweepCommand() *cobra.Command {
	var project, user string
	var active bool
	c := &cobra.Command{
		Use:   "sweep [ID]",
		Short: "List the sweeps, or say what one has found and what to try next",
		Example: `  cvlab sweep --active --user me     your sweeps that have not ended
  cvlab sweep 321                    best settings, which of them matter, and the next sweep as a command`,
		Args: atMostOne("at most the number of one experiment of a sweep"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.SweepsAnswer, error) {
					return c.Sweeps(ctx, project, user, active)
				}, p.printSweeps)(cmd, args)
			}
			if project != "" || user != "" || active {
				return usage("--project, --user and --active narrow the list; leave them out with an ID")
			}
			id, err := number(args[0])
			if err != nil {
				return err
			}
			return asking(p, func(ctx context.Context, c *client.Client, _ []string) (sweepReport, error) {
				sweep, err := c.Sweep(ctx, id)
				if err != nil {
					return sweepReport{}, err
				}
				results, err := c.SweepResults(ctx, sweep.ID, shownOfSweep)
				return sweepReport{Sweep: sweep, Analysis: results.Analysis, Best: results.Runs}, err
			}, p.printSweep)(cmd, args)
		},
	}
	c.Flags().StringVar(&project, "project", "", "only the sweeps of this project")
	c.Flags().StringVar(&user, "user", "", "only the sweeps of this person; me is yourself")
	c.Flags().BoolVar(&active, "active", false, "only the sweeps that have not ended")
	return c
}

func (p *program) printSweeps(found api.SweepsAnswer) error {
	if len(found.Sweeps) == 0 {
		p.next("no sweeps; a list in a config makes one: cvlab help sweeps")
		return nil
	}
	t := newTable(p.stdout, "SWEEP", "NAME", "PROJECT", "USER", "ENDED", "RUNNING", "FAILED", "BEST", "LEFT", "SUBMITTED")
	for _, s := range found.Sweeps {
		ended := s.Counts[fsm.Completed] + s.Counts[fsm.Failed] + s.Counts[fsm.Cancelled]
		t.row(word(s.ID), s.Name, s.Project, s.User, fmt.Sprintf("%d/%d", ended, s.Total), fmt.Sprint(s.Counts[fsm.Running]), fmt.Sprint(s.Counts[fsm.Failed]),
			bestOfSweep(s), leftOfSweep(s), ago(s.CreatedAt, time.Now()))
	}
	if err := t.flush(); err != nil {
		return err
	}
	p.next("what one has found: cvlab sweep %d", found.Sweeps[0].ID)
	return nil
}

func bestOfSweep(s api.Sweep) string {
	if s.Best == nil {
		return "-"
	}
	return fmt.Sprintf("%s %s (%d)", s.Ranking.Metric, fourDigits(s.Best.Value), s.Best.ID)
}

func leftOfSweep(s api.Sweep) string {
	if s.Left == nil {
		return "-"
	}
	return span(time.Duration(*s.Left * float64(time.Second)))
}

func fourDigits(v float64) string { return strconv.FormatFloat(v, 'g', 4, 64) }

func (p *program) printSweep(r sweepReport) error {
	s, a := r.Sweep, r.Analysis
	fmt.Fprintf(p.stdout, "sweep %d, %s: %s of %s in %s\n", s.ID, plain(s.Name), counted(s.Total, "experiment"), plain(s.User), plain(s.Project))
	p.printCounts(s.Counts)
	if s.Left != nil {
		fmt.Fprintf(p.stdout, "left     about %s\n", leftOfSweep(s))
	}
	if a == nil || s.Ranking == nil {
		p.next("no metric tells what is best yet; choose one: cvlab projects %s --metric NAME --goal max", plain(shellLine([]string{s.Project})))
		return nil
	}
	goal := map[string]string{"min": "lowest", "max": "highest"}[s.Ranking.Goal] + " " + s.Ranking.Metric
	if s.Ranking.Guessed {
		goal += " (guessed from its name; cvlab projects changes it)"
	}
	fmt.Fprintf(p.stdout, "goal     %s\nbest     %s\ncounted  %s\n", plain(goal), plain(bestOfSweep(s)), outcomesText(a.Outcomes))
	if err := p.printGroups(a); err != nil {
		return err
	}
	if err := p.printEffects(a); err != nil {
		return err
	}
	if a.Next != nil {
		p.printNextSweep(a.Next, a.Outcomes.Open)
	}
	return nil
}

func outcomesText(o api.Outcomes) string {
	parts := []string{fmt.Sprintf("%d completed", o.Completed)}
	for _, x := range []struct {
		n    int
		text string
	}{{o.Diverged, "diverged (ranked last)"}, {o.Stopped, "stopped early (not in means)"}, {o.Open, "not finished"}, {o.LeftOut, "without a result"}} {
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

func (p *program) printGroups(a *api.Analysis) error {
	if len(a.Groups) == 0 {
		return nil
	}
	title := "RESULT"
	if len(a.Seeds) > 0 {
		title = "MEAN OVER " + strings.ToUpper(strings.Join(a.Seeds, ", "))
	}
	fmt.Fprintln(p.stdout)
	t := newTable(p.stdout, plain(title), "N", "DIVERGED", "BEST", "SETTINGS")
	for _, g := range a.Groups[:min(len(a.Groups), shownOfSweep)] {
		t.row(spreadText(g.Spread), fmt.Sprint(g.Outcomes.Completed), fmt.Sprint(g.Outcomes.Diverged), word(g.Best), params(g.Settings))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if a.Tied {
		fmt.Fprintln(p.stdout, "the first two are within the noise of their seeds")
	}
	return nil
}

func (p *program) printEffects(a *api.Analysis) error {
	if len(a.Effects) == 0 {
		return nil
	}
	verdicts := map[string]string{"matters": "matters", "little": "matters little", "unclear": "unclear", "unknown": "too few results"}
	fmt.Fprintln(p.stdout)
	t := newTable(p.stdout, "SETTING", "EXPLAINS", "90% INTERVAL", "VERDICT", "VALUES")
	for _, e := range a.Effects {
		share, interval := fmt.Sprintf("%.0f%%", 100*e.Share), fmt.Sprintf("%.0f-%.0f%%", 100*e.Low, 100*e.High)
		if e.Verdict == "unknown" {
			share, interval = "-", "-"
		}
		t.row(strings.Join(append([]string{e.Key}, e.With...), " + "), share, interval, verdicts[e.Verdict], levelsText(e.Levels))
	}
	return t.flush()
}

// levelsText gives the mean at each value of a setting.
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

func (p *program) printNextSweep(next *api.NextSweep, open int) {
	var parts []string
	for _, k := range next.Keys {
		around := k.Key + " " + strconv.FormatFloat(k.Around, 'g', -1, 64)
		parts = append(parts, map[string]string{"": "refine around ", "low": "go below ", "high": "go above "}[k.Edge]+around)
	}
	text := strings.Join(parts, ", ")
	switch next.Kind {
	case "repeat":
		text = "repeat the best with new seeds, since no setting stands out from the noise"
	case "extend":
		text += ", since the best is at the edge of what was tried"
	}
	if open > 0 {
		text += fmt.Sprintf("; this may change, %d not finished", open)
	}
	command := []string{"cvlab", "rerun", word(next.Experiment)}
	for _, set := range next.Set {
		command = append(command, "--set", set)
	}
	fmt.Fprintf(p.stdout, "\nnext: %s (%s)\n  %s\n", plain(text), counted(next.Count, "experiment"), plain(shellLine(command)))
}
