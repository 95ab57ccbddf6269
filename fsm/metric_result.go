package fsm

import "math"

// Row holds a run's metrics at the step where Metric is best according to Goal.
type Row struct {
	Metric string `json:"metric"`
	Goal   Goal   `json:"goal"`
	// Step and Epoch are NaN if they are unknown.
	Step  Real `json:"step"`
	Epoch Real `json:"epoch"`
	// Values is parallel to Results.Metrics. A metric that was not measured at Step is NaN.
	Values []Real `json:"values"`
}

// RunResult is what a run has reached for one goal.
type RunResult struct {
	// Metric is the run's own name for the goal's metric, or "" if it has no such metric.
	Metric string
	// Value is the best value. It is NaN if there is none or if the run has diverged.
	Value float64
	// Diverged reports that the loss or the goal became NaN or infinite and stayed so.
	Diverged bool
	// Failed reports that the run failed, so that Value may be that of an incomplete training.
	Failed bool
	// Row is nil if the state has no row for this goal.
	Row *Row
}

// ResultFor returns the experiment's result for a goal. Everything that ranks runs uses it, so that
// they all agree on the best one.
func (e *Experiment) ResultFor(metric string, goal Goal) RunResult {
	r := RunResult{Value: math.NaN(), Failed: e.Status == Failed}
	named := e.Results.Named(metric)
	if len(named) == 0 {
		return r
	}
	m := named[0]
	r.Metric, r.Value, r.Diverged = m.Name, m.Figure(string(goal)), m.Diverged != nil
	for i := range e.Results.Rows {
		if row := &e.Results.Rows[i]; row.Metric == m.Name && row.Goal == goal {
			r.Row = row
		}
	}
	return r
}
