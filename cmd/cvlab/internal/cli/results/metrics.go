package results

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// Points asked for: a sparkline's width, and the most the API gives.
const (
	sparkPoints = 40
	csvPoints   = 20_000
)

func metricsCommand(env *cli.Env) *cobra.Command {
	var asCSV bool
	var attempt int
	c := &cobra.Command{
		Use:   "metrics ID [KEY...]",
		Short: "Show a run's metrics",
		Long: `Show the last, minimum, maximum and best value of each metric, and its split. Each metric's best
value is at its own step. --csv prints every value; a repeated step has several rows.

Metrics are read from the run's tables, JSON Lines files and TensorBoard events or, if it has none,
from the epoch lines in its output. A run that was interrupted and resumed has one continuous series.`,
		Args: cli.RangeArgs(1, math.MaxInt, "run ID"),
		RunE: env.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			if attempt < 0 {
				return exitcode.Usagef("--attempt must not be negative")
			}
			c, err := env.Connect()
			if err != nil {
				return err
			}
			points := sparkPoints
			if asCSV || env.JSON {
				points = csvPoints
			}
			m, err := c.TrainingMetrics(cmd.Context(), id, attempt, points, args[1:]...)
			if err != nil {
				return err
			}
			for i := 0; asCSV && i < len(m.Series); i++ {
				if err := c.CompleteSeries(cmd.Context(), id, attempt, &m.Series[i]); err != nil {
					return err
				}
			}
			summarize := len(args) == 1 || hasTrainings(m)
			if !asCSV && !env.JSON && attempt == 0 && summarize {
				d, err := c.Get(cmd.Context(), id)
				if err != nil {
					return err
				}
				if err := display.PrintTrainings(env.Stdout, d.Trainings); err != nil {
					return err
				}
				printResult(env.IO, d.Experiment, m)
			}
			return showMetrics(env.IO, id, m, args[1:], asCSV)
		}),
	}
	c.Flags().BoolVar(&asCSV, "csv", false, "print the series as CSV, one column per metric")
	c.Flags().IntVar(&attempt, "attempt", 0, "attempt number (default: all attempts that the run resumed from, as one series)")
	return c
}

func hasTrainings(m api.Metrics) bool {
	return slices.ContainsFunc(m.Series, func(s api.MetricSeries) bool { return s.Training > 0 })
}

// printResult prints an experiment's result and its source above the table of metrics.
func printResult(ios *term.IO, e api.Experiment, m api.Metrics) {
	if e.Result == nil {
		return
	}
	searchLine(ios, "result", display.Result(e.Result))
	display.PrintSource(ios, e)
	if r := e.Result; showsEpochs(m) && r.Step == r.Epoch+1 {
		term.PrintText(ios.Stdout, "", fmt.Sprintf("The table counts completed epochs: the program's epoch %s ends at %s.",
			display.Step(r.Epoch), display.Step(r.Step)))
	}
	fmt.Fprintln(ios.Stdout)
}

// showsEpochs reports whether the table labels its steps as epochs.
func showsEpochs(m api.Metrics) bool {
	return !slices.ContainsFunc(m.Series, func(s api.MetricSeries) bool { return !s.InEpochs })
}

func showMetrics(ios *term.IO, id uint64, m api.Metrics, keys []string, asCSV bool) error {
	if !ios.JSON {
		for _, n := range m.Notes {
			fmt.Fprintln(ios.Stderr, term.Plain(n.Text))
		}
	}
	if m.Error != "" && (!ios.JSON || len(keys) > 0) {
		return fmt.Errorf("run %d: %s", id, term.Plain(m.Error))
	}
	for _, k := range keys {
		isNamed := func(s api.MetricSeries) bool {
			_, own, _ := strings.Cut(s.Key, "/")
			return s.Key == k || (s.Training > 0 && metricname.Match(k, []string{own}) != "")
		}
		if !slices.ContainsFunc(m.Series, isNamed) {
			return fmt.Errorf("run %d has no metric %q\nList its metrics with: cvlab metrics %d", id, k, id)
		}
	}
	if ios.JSON {
		return ios.PrintJSON(m)
	}
	switch {
	case len(m.Series) == 0:
		fmt.Fprintln(ios.Stderr, "No metrics yet: the run has no table with steps, metrics.jsonl or TensorBoard events, and its output has no epoch lines with numbers")
		return nil
	case asCSV:
		return metricsCSV(ios, m)
	}
	at := "AT STEP"
	if showsEpochs(m) {
		at = "AT EPOCH"
	}
	t := term.NewTable(ios.Stdout, "METRIC", "LAST", at, "MIN", "MAX", "VALUES", "BEST", at, "SPLIT", "")
	t.Optional("SPLIT", "VALUES", "", "MAX", "MIN")
	for _, s := range m.Series {
		value, step := bestValue(s)
		t.Row(s.Key, last(s), display.Step(s.LastStep), display.Number(s.Least), display.Number(s.Most), strconv.FormatUint(s.Count-s.Gaps, 10),
			value, step, cmp.Or(string(s.Split), "-"), display.Sparkline(s.Values))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, s := range m.Series {
		if s.Diverged != nil {
			fmt.Fprintf(ios.Stdout, "%s diverged: no numeric values since step %s\n", term.Plain(s.Key), display.Step(*s.Diverged))
		}
	}
	ios.Hint("Export the series: cvlab metrics %d --csv", id)
	return nil
}

func metricsCSV(ios *term.IO, m api.Metrics) error {
	for _, s := range m.Series {
		if s.Min != nil {
			fmt.Fprintf(ios.Stderr, "%s has %d values; downsampled to %d (the last of each interval). Upgrade the server to export all of them.\n", term.Plain(s.Key), s.Count, len(s.Values))
		}
	}
	if err := m.WriteCSV(ios.Stdout); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}

// bestValue returns the best value of a series and its step, if the name implies a direction.
func bestValue(s api.MetricSeries) (value, step string) {
	at := s.MostStep
	v := s.Most
	goal := metricname.GuessGoal(s.Key)
	if goal == metricname.Min {
		at = s.LeastStep
		v = s.Least
	}
	if goal == "" || math.IsNaN(float64(v)) {
		return "-", "-"
	}
	return display.Number(v), display.Step(at)
}

// last is the newest value of a series, for people.
func last(s api.MetricSeries) string {
	if s.Diverged != nil {
		return "nan"
	}
	return display.Number(s.Last)
}
