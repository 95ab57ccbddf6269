package fsm

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm/metricname"
)

// Row holds a run's metrics at the step where Metric is best according to Goal.
type Row struct {
	Metric string `json:"metric"`
	Goal   Goal   `json:"goal"`
	// Step and Epoch are NaN if they are unknown.
	Step  Real `json:"step"`
	Epoch Real `json:"epoch"`
	// Values is parallel to Results.Metrics. A metric that was not measured at Step is NaN.
	Values []Real `json:"values"`
	// Final has bit i set if Values[i] is a test result of the whole run instead of a value at
	// Step.
	Final uint32 `json:"final,omitempty"`
	// Source is zero if it is unknown.
	Source RowSource `json:"source,omitzero" since:"18"`
}

// RowSource locates the best value of a row. It omits the line's text, which depends on the secrets
// that a reader may see.
type RowSource struct {
	Attempt int    `json:"attempt"`
	File    string `json:"file"`
	// Line counts from 1, and End is the offset after that line. Both are 0 for a metrics file.
	Line int64 `json:"line,omitempty"`
	End  int64 `json:"end,omitempty"`
}

// RunResult is what a run has reached for one goal.
type RunResult struct {
	// Metric is the run's own name for the goal's metric, or "" if it has no such metric.
	Metric string
	// Value is the best value. It is NaN if there is none, or the run has diverged or is invalid.
	Value float64
	// Diverged reports that the loss or the goal became NaN or infinite and stayed so.
	Diverged bool
	// Failed reports that the run failed, so that Value may be that of an incomplete training.
	Failed bool
	// Row is nil if the state has no row for this goal.
	Row *Row
}

// ResultFor returns the experiment's result for a goal. Everything that ranks runs uses it, so that
// they all agree on the best one. apply must not use it, since it interprets names.
func (e *Experiment) ResultFor(metric string, goal Goal) RunResult {
	r := RunResult{Value: math.NaN(), Failed: e.Status == Failed, Diverged: e.Results.DivergedLoss() != nil}
	if e.Results != nil && len(e.Results.Trainings) == 1 {
		r.Failed = r.Failed || e.Results.Trainings[0].State.Unfinished()
	}
	m := e.Results.Find(metric)
	if m == nil {
		return r
	}
	r.Metric = m.Name
	r.Diverged = r.Diverged || (m.Diverged != nil && !m.Unmeasured)
	if value := m.Figure(string(goal)); !r.Diverged && e.Invalid.IsZero() && !math.IsInf(value, 0) {
		r.Value = value
	}
	for i := range e.Results.Rows {
		if row := &e.Results.Rows[i]; row.Metric == m.Name && row.Goal == goal {
			r.Row = row
		}
	}
	return r
}

// DivergedLoss returns a loss that became NaN or infinite and stayed so, or nil if there is none. A
// loss that never had a value is a column that the script does not fill, unless no loss has one.
// r may be nil.
func (r *Results) DivergedLoss() *Metric {
	if r == nil || !slices.ContainsFunc(r.Metrics, func(m Metric) bool { return m.Diverged != nil }) {
		return nil
	}
	var empty *Metric
	finite := false
	for i := range r.Metrics {
		switch m := &r.Metrics[i]; {
		case !metricname.IsLoss(m.Name):
		case m.Diverged == nil:
			finite = true
		case m.Measured():
			return m
		case empty == nil:
			empty = m
		}
	}
	if finite {
		return nil
	}
	return empty
}
