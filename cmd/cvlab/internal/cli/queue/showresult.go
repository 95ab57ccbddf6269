package queue

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// printResultRow prints a run's metrics at its best step, next to their last values.
func printResultRow(ios *term.IO, e api.Experiment) error {
	if e.Result == nil {
		return nil
	}
	r := e.Result
	names := slices.AppendSeq(slices.Collect(maps.Keys(e.OwnMetrics())), maps.Keys(r.Values))
	slices.Sort(names)
	fmt.Fprintln(ios.Stdout)
	t := term.NewTable(ios.Stdout, "METRIC", "SPLIT", "AT BEST STEP", "LAST")
	for _, name := range slices.Compact(names) {
		last := "-"
		m, known := e.Metrics[name]
		switch {
		case m.Diverged != nil && !math.IsNaN(float64(*m.Diverged)):
			last = "NaN since step " + display.Step(*m.Diverged)
		case known:
			last = display.Number(m.Last)
		}
		t.Row(name, cmp.Or(m.Split, "-"), display.RowValue(r, name), last)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if r.Partial && r.MeanOf == 0 && len(e.OwnMetrics()) > 1 {
		ios.Hint("The other values at the best step are unknown, because the run's files could not be read.")
	}
	return nil
}
