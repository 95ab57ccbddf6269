package results

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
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
		Short: "Show an experiment's metrics",
		Long: `Show the last, minimum and maximum value of each metric, or the full series with --csv. Metrics
are read from the run's tables, JSON Lines files and TensorBoard events or, if it has none, from
the epoch lines in its output. A run that was interrupted and resumed has one continuous series.`,
		Args: cli.RangeArgs(1, math.MaxInt, "experiment ID"),
		RunE: cli.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			if attempt < 0 {
				return exitcode.Usagef("--attempt must not be negative")
			}
			c, err := env.Connect()
			if err != nil {
				return err
			}
			points := 0
			switch {
			case asCSV || env.JSON:
				points = csvPoints
			case term.IsTerminal(env.Stdout):
				points = sparkPoints
			}
			m, err := c.Metrics(cmd.Context(), id, attempt, points, args[1:]...)
			if err != nil {
				return err
			}
			return showMetrics(env.IO, id, m, args[1:], asCSV)
		}),
	}
	c.Flags().BoolVar(&asCSV, "csv", false, "print the series as CSV, one column per metric")
	c.Flags().IntVar(&attempt, "attempt", 0, "attempt number (default: all attempts that the run resumed from, as one series)")
	return c
}

func showMetrics(ios *term.IO, id uint64, m api.Metrics, keys []string, asCSV bool) error {
	for _, k := range keys {
		if !slices.ContainsFunc(m.Series, func(s api.MetricSeries) bool { return s.Key == k }) {
			return fmt.Errorf("experiment %d has no metric %q\nList its metrics with: cvlab metrics %d", id, k, id)
		}
	}
	if ios.JSON {
		return ios.PrintJSON(m)
	}
	for _, n := range m.Notes {
		fmt.Fprintln(ios.Stderr, term.Plain(n.Text))
	}
	switch {
	case m.Error != "":
		return fmt.Errorf("experiment %d: %s", id, m.Error)
	case len(m.Series) == 0:
		fmt.Fprintln(ios.Stderr, "No metrics yet: the run has no table with steps, metrics.jsonl or TensorBoard events, and its output has no epoch lines with numbers")
		return nil
	case asCSV:
		return metricsCSV(ios, m)
	}
	t := term.NewTable(ios.Stdout, "METRIC", "LAST", "AT STEP", "MIN", "MAX", "VALUES", "")
	for _, s := range m.Series {
		t.Row(s.Key, last(s), display.Number(s.LastStep), display.Number(s.Least), display.Number(s.Most), strconv.FormatUint(s.Count, 10), display.Sparkline(s.Values))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, s := range m.Series {
		if s.Diverged != nil {
			fmt.Fprintf(ios.Stdout, "%s diverged: no numeric values since step %s\n", term.Plain(s.Key), display.Number(*s.Diverged))
		}
	}
	ios.Hint(fmt.Sprintf("Export the series: cvlab metrics %d --csv", id))
	return nil
}

// metricsCSV prints a row for each step that any series has.
func metricsCSV(ios *term.IO, m api.Metrics) error {
	rows := map[float64][]string{}
	header := []string{"step"}
	for i, s := range m.Series {
		header = append(header, s.Key)
		if s.Min != nil {
			fmt.Fprintf(ios.Stderr, "%s has %d values; downsampled to %d (the last of each interval)\n", term.Plain(s.Key), s.Count, len(s.Values))
		}
		for j, step := range s.Steps {
			row := rows[float64(step)]
			if row == nil {
				row = make([]string, len(m.Series))
				rows[float64(step)] = row
			}
			if row[i] = exact(s.Values[j]); row[i] == "" {
				row[i] = "nan"
			}
		}
	}
	out := term.NewSheet(ios.Stdout)
	out.Texts(header...)
	for _, step := range slices.Sorted(maps.Keys(rows)) {
		out.Row(append([]string{exact(api.Number(step))}, rows[step]...)...)
	}
	return out.Flush()
}

func exact(n api.Number) string {
	if math.IsNaN(float64(n)) {
		return ""
	}
	return strconv.FormatFloat(float64(n), 'g', -1, 64)
}

// last is the newest value of a series, for people.
func last(s api.MetricSeries) string {
	if s.Diverged != nil {
		return "nan"
	}
	return display.Number(s.Last)
}
