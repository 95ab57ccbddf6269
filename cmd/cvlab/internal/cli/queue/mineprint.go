package queue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// overviewCells formats the cells of an overview for an output.
type overviewCells struct {
	overview
	ios *term.IO
}

func printOverview(ios *term.IO, o overview, now time.Time) error {
	x := overviewCells{o, ios}
	waiting := display.BySweep(x.Waiting)
	for _, part := range []struct {
		title   string
		lines   [][]api.Experiment
		columns []string
		cells   func([]api.Experiment, time.Time) []string
	}{
		{"Finished since " + api.ClockText(x.Since.Local(), now), display.BySweep(x.Ended), []string{"STATUS", "FINISHED", "RESULT"}, x.endedCells},
		{"Running", display.BySweep(x.Running), []string{"PROGRESS", "REMAINING", "RESULT SO FAR"}, x.runningCells},
		{"Up next", waiting[:min(len(waiting), forecastLines)], []string{"STATUS", "EXPECTED START"}, x.waitingCells},
	} {
		if len(part.lines) == 0 {
			fmt.Fprintf(ios.Stdout, "%s: none\n\n", part.title)
			continue
		}
		fmt.Fprintln(ios.Stdout, term.Paint(ios.Stdout, term.Bold, part.title+":"))
		t := term.NewTable(ios.Stdout, append([]string{"ID", "NAME"}, part.columns...)...)
		t.Truncated("NAME")
		for _, line := range part.lines {
			names := []string{term.ID(line[0].ID), cmp.Or(line[0].Label, line[0].Name)}
			if s := x.sweep(line[0]); s != nil {
				names = []string{"sweep " + term.ID(s.ID), cmp.Or(s.Label, s.Name)}
			}
			cells := part.cells(line, now)
			if slices.ContainsFunc(line, display.Unreachable) {
				cells[1] = "unknown" // the remaining time
				if len(line) == 1 {
					cells[0] = display.Condition(line[0])
				}
			}
			t.Row(append(names, cells...)...)
		}
		if err := t.Flush(); err != nil {
			return err
		}
		fmt.Fprintln(ios.Stdout)
	}
	if len(waiting) > forecastLines {
		fmt.Fprintf(ios.Stdout, "%d queued in total: cvlab queue --user %s\n\n", len(x.Waiting), term.Plain(x.User))
	}
	return printGPUUsers(ios, o, now)
}

func (x overview) sweep(e api.Experiment) *api.Sweep {
	if i := slices.IndexFunc(x.Sweeps, func(s api.Sweep) bool { return e.Sweep != nil && s.ID == *e.Sweep }); i >= 0 {
		return &x.Sweeps[i]
	}
	return nil
}

// best formats the best value of an experiment or of its sweep. It returns "" if there is none.
func (x overviewCells) best(e api.Experiment) string {
	if s := x.sweep(e); s != nil {
		if s.Best == nil || s.Ranking == nil {
			return ""
		}
		return fmt.Sprintf("best %s %s (run %s)", s.Ranking.Metric, display.Number(api.Number(s.Best.Value)), display.BestRun(s.Best.ID, s.Best.Failed)) + display.Fallback(s.Ranking)
	}
	return display.Result(e.Result)
}

// statesOf returns the status of a single experiment, or the status counts of a sweep.
func statesOf(line []api.Experiment) string {
	if line[0].Sweep == nil {
		return display.Status(line[0])
	}
	const paused, stopped = "paused", "stopped early"
	counts := map[fsm.Status]int{}
	for _, e := range line {
		switch {
		case e.StoppedEarly:
			counts[stopped]++
		case e.Paused != nil:
			counts[paused]++
		default:
			counts[e.Status]++
		}
	}
	var words []string
	for _, s := range append(fsm.Statuses(), paused, stopped) {
		if counts[s] > 0 {
			words = append(words, fmt.Sprintf("%d %s", counts[s], s))
		}
	}
	return strings.Join(words, ", ")
}

func (x overviewCells) endedCells(line []api.Experiment, now time.Time) []string {
	e := line[0]
	result := x.best(e)
	if i := slices.IndexFunc(line, func(e api.Experiment) bool { return e.Status == fsm.Failed }); e.Sweep != nil && i >= 0 {
		result = strings.TrimPrefix(fmt.Sprintf("%s; %d failed: %s", result, line[i].ID, display.Note(line[i])), "; ")
	} else if e.Sweep == nil && (e.Status != fsm.Completed || e.Conditions.Has(api.ConditionWarning)) {
		result = display.Note(e)
	} else if e.Sweep == nil {
		result = display.WithRestart(e, result)
	}
	return []string{statesOf(line), display.Since(e, now), result}
}

func (x overviewCells) runningCells(line []api.Experiment, now time.Time) []string {
	e := line[0]
	progress := "-"
	left := line[0].ExpectedEnd.LeftText(now)
	if s := x.sweep(e); s != nil {
		ended := s.Counts[fsm.Completed] + s.Counts[fsm.Failed] + s.Counts[fsm.Cancelled]
		progress = fmt.Sprintf("%d of %d finished, %s", ended, s.Total, runningCounts(line))
		left = s.ExpectedEnd.LeftText(now)
	} else if e.Progress != nil {
		progress = display.Progress(*e.Progress)
	}
	note := cmp.Or(e.Reason, e.Conditions.Find(api.ConditionPausing).Message)
	if i := slices.IndexFunc(line, func(e api.Experiment) bool { return e.Conditions.Has(api.ConditionRestart) }); i >= 0 {
		note = display.WithRestart(line[i], note)
	}
	if i := slices.IndexFunc(line, func(e api.Experiment) bool { return e.Stalled() }); i >= 0 {
		left = "unknown"
		note = fmt.Sprintf("%s (cvlab why %d)", line[i].Conditions.Find(api.ConditionStalled).Message, line[i].ID)
		if x.sweep(e) == nil {
			progress = "stalled"
		}
	}
	return []string{progress, left, strings.TrimSpace(strings.Join([]string{display.Sparkline(x.Curves[e.ID]), x.best(e), note}, " "))}
}

// runningCounts counts running experiments, separately from those on unreachable machines.
func runningCounts(line []api.Experiment) string {
	reachable := len(slices.DeleteFunc(slices.Clone(line), display.Unreachable))
	if reachable == len(line) {
		return fmt.Sprintf("%d running", reachable)
	}
	offline := fmt.Sprintf("%d offline", len(line)-reachable)
	return strings.TrimSuffix(fmt.Sprintf("%s, %d running", offline, reachable), ", 0 running")
}

func (x overviewCells) waitingCells(line []api.Experiment, now time.Time) []string {
	forecast := display.Note(line[0])
	if i := slices.IndexFunc(x.Next, func(why api.Explanation) bool { return why.ID == line[0].ID }); i >= 0 {
		forecast = strings.TrimPrefix(x.Next[i].Conditions.Requeue().Text(now)+" · "+x.Next[i].Headline(now), " · ")
	}
	return []string{statesOf(line), forecast}
}

// printGPUUsers prints which GPUs are free, who holds the others and until when, and the user's
// usage.
func printGPUUsers(ios *term.IO, x overview, now time.Time) error {
	type holding struct {
		gpus []string
		ends []time.Time
	}
	held := map[string]holding{}
	free := []string{}
	for _, g := range x.GPUs {
		name := fmt.Sprintf("%s:%d", g.Name, g.Index)
		who := "(" + g.State + ")"
		running := slices.DeleteFunc(slices.Clone(g.Spans), func(s api.Span) bool { return !s.Running })
		switch {
		case g.State == "offline": // its runs may have ended
		case len(running) > 0:
			for _, s := range running {
				h := held[s.User]
				if !slices.Contains(h.gpus, name) {
					h.gpus = append(h.gpus, name)
				}
				if s.To != nil {
					h.ends = append(h.ends, *s.To)
				}
				held[s.User] = h
			}
			continue
		case g.Kept != nil:
			who = g.Kept.Text(now)
		case g.State == "idle":
			free = append(free, name)
			continue
		}
		held[who] = holding{gpus: append(held[who].gpus, name)}
	}
	term.PrintText(ios.Stdout, "", strings.TrimSuffix(fmt.Sprintf("%d of %s free: %s", len(free), term.Count(len(x.GPUs), "GPU"), strings.Join(free, " ")), ": "))
	display.PrintAvailability(ios, x.Availability, now)
	if len(held) > 0 {
		t := term.NewTable(ios.Stdout, "USED BY", "GPUS", "UNTIL", "WHERE")
		for _, who := range slices.Sorted(maps.Keys(held)) {
			h := held[who]
			until := "-"
			if len(h.ends) > 0 {
				until = strings.TrimPrefix(api.ForecastText(slices.MaxFunc(h.ends, time.Time.Compare), now), "at ")
				if len(h.ends) < len(h.gpus) {
					until += " or later"
				}
			}
			t.Row(who, fmt.Sprint(len(h.gpus)), until, strings.Join(h.gpus, " "))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(ios.Stdout, "Your share of recent usage: %.0f%% (%.1f GPU hours)\n", 100*x.Share.Fraction, x.Share.GPUSeconds/3600)
	return err
}
