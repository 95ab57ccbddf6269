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
		Short: "Show what an experiment has measured so far, from any machine",
		Long: `metrics reads the tables, JSON lines and TensorBoard events of a run, wherever it runs, or else the numbers in the epoch lines that it
prints: the last value of each series and its extremes. With --csv it prints the series themselves, one column each. A run that was
interrupted and went on has one curve.`,
		Args: cli.AtLeastOneArg("the number of one experiment, and perhaps the names of metrics"),
		RunE: cli.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			if attempt < 0 {
				return exitcode.Usagef("--attempt cannot be below 0")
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
	c.Flags().BoolVar(&asCSV, "csv", false, "print the series, one column each")
	c.Flags().IntVar(&attempt, "attempt", 0, "only of this attempt (default: all that the run went on from, as one curve)")
	return c
}

func showMetrics(ios *term.IO, id uint64, m api.Metrics, keys []string, asCSV bool) error {
	for _, k := range keys {
		if !slices.ContainsFunc(m.Series, func(s api.MetricSeries) bool { return s.Key == k }) {
			return fmt.Errorf("experiment %d has no metric %q; cvlab metrics %d lists those it has", id, k, id)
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
		fmt.Fprintln(ios.Stderr, "nothing was measured yet: there is no table with steps, metrics.jsonl or TensorBoard events in its run directory, and it prints no epochs with numbers")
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
			fmt.Fprintf(ios.Stdout, "%s has diverged: no value from step %s on is a number\n", term.Plain(s.Key), display.Number(*s.Diverged))
		}
	}
	ios.Hint(fmt.Sprintf("the series as a table: cvlab metrics %d --csv", id))
	return nil
}

// metricsCSV prints a row for each step that any series has.
func metricsCSV(ios *term.IO, m api.Metrics) error {
	rows := map[float64][]string{}
	header := []string{"step"}
	for i, s := range m.Series {
		header = append(header, s.Key)
		if s.Min != nil {
			fmt.Fprintf(ios.Stderr, "%s has %d values; %d of them are printed, the last of each stretch\n", term.Plain(s.Key), s.Count, len(s.Values))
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
