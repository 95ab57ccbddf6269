package curves

import (
	"context"
	"math"

	"github.com/deveronica/cvlab/fsm"
)

// ResultRow holds a run's metrics at the step where its goal is best.
type ResultRow struct {
	// Metric is the run's own name for the goal's metric.
	Metric string
	Goal   fsm.Goal
	// Step and Epoch are NaN if they are unknown.
	Step, Epoch float64
	// Values holds the metrics by name, including the goal. A metric that was not measured at that
	// step is omitted.
	Values map[string]float64
}

// Row returns an experiment's result row for a goal. It returns nil if the run has no value for the
// goal.
func Row(_ context.Context, _ Charts, _ fsm.View, e *fsm.Experiment, metric string, goal fsm.Goal) (*ResultRow, error) {
	return Stored(e, metric, goal), nil
}

// Stored returns the row that the state holds for a goal, or nil.
func Stored(e *fsm.Experiment, metric string, goal fsm.Goal) *ResultRow {
	row := e.ResultFor(metric, goal).Row
	if row == nil {
		return nil
	}
	r := &ResultRow{Metric: row.Metric, Goal: goal, Step: float64(row.Step), Epoch: float64(row.Epoch), Values: map[string]float64{}}
	for i, v := range row.Values {
		if !math.IsNaN(float64(v)) {
			r.Values[e.Results.Metrics[i].Name] = float64(v)
		}
	}
	return r
}

// Rows computes and caches the result rows of many runs. The zero value is ready to use.
type Rows struct{}

// Fill returns the rows of the experiments by ID. It omits those that have none.
func (*Rows) Fill(ctx context.Context, charts Charts, v fsm.View, list []*fsm.Experiment, metric string, goal fsm.Goal) map[uint64]*ResultRow {
	rows := map[uint64]*ResultRow{}
	for _, e := range list {
		if r, err := Row(ctx, charts, v, e, metric, goal); err == nil && r != nil {
			rows[e.ID] = r
		}
	}
	return rows
}
