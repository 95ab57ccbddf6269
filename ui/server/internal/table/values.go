package table

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
)

// Missing is displayed in place of an unknown value.
const Missing = "–"

// Describe returns the sentence that says which values a table of the given metrics shows. r may be
// nil unless at is api.AtBest.
func Describe(at string, r *api.Ranking, metrics []string) message.Message {
	switch at {
	case api.AtLast:
		return message.New("table.at_last")
	case api.AtEach:
		return message.New("table.at_each")
	}
	extreme := message.New("table.highest")
	if r.Goal == string(fsm.Min) {
		extreme = message.New("table.lowest")
	}
	return message.New("table.at_best", "extreme", extreme, "metric", cmp.Or(metricname.Match(r.Metric, metrics), r.Metric))
}

// Values looks up the values of columns for a list of runs.
type Values struct {
	runs      []*fsm.Experiment
	results   []fsm.RunResult // parallel to runs
	evaluates []bool          // parallel to runs
	rows      func() map[*fsm.Experiment]*curves.ResultRow
}

// NewValues returns the values of runs, whose best step is determined by r. Result rows are read
// only if a column needs them.
func NewValues(ctx context.Context, source Source, p *present.Presenter, runs []*fsm.Experiment, r *api.Ranking) *Values {
	x := &Values{runs: runs}
	var ranked []*fsm.Experiment
	for _, e := range runs {
		result := analysis.ResultOf(e, r)
		x.results = append(x.results, result)
		x.evaluates = append(x.evaluates, p.IsEvaluation(e))
		if !math.IsNaN(result.Value) {
			ranked = append(ranked, e)
		}
	}
	x.rows = sync.OnceValue(func() map[*fsm.Experiment]*curves.ResultRow { return source.Rows(ctx, p.View, ranked, r) })
	return x
}

// gap is the reason that a value is unknown or needs a note.
type gap int

const (
	known gap = iota
	// final is a known value of the whole run, which was logged once after training.
	final
	notLogged
	notAtStep
	unread
	notANumber
	// unranked runs have no best step. They are reported as a whole, not for each column.
	unranked
)

// Of returns each run's value for a column, which is NaN if it is unknown, and notes that say why.
func (x *Values) Of(c Column) (values []float64, notes []message.Message) {
	gaps := map[gap][]*fsm.Experiment{}
	// Evaluations are not expected to have the metrics of trainings, nor the reverse.
	expected := map[bool]bool{}
	for i, evaluates := range x.evaluates {
		if _, why := x.value(i, c); why != notLogged {
			expected[evaluates] = true
		}
	}
	for i, e := range x.runs {
		v, why := x.value(i, c)
		if why == known && (math.IsNaN(v) || math.IsInf(v, 0)) {
			why = notANumber
		}
		ofOtherKind := len(expected) > 0 && !expected[x.evaluates[i]]
		if why != known && !ofOtherKind {
			gaps[why] = append(gaps[why], e)
		}
		if why != known && why != final {
			v = math.NaN()
		}
		values = append(values, v)
	}
	if runs := gaps[final]; runs != nil {
		notes = append(notes, message.New("table.final", "metric", c.Metric, "experiments", analysis.ListRuns(runs...)))
	}
	if runs := gaps[notLogged]; runs != nil {
		notes = append(notes, message.New("table.missing_metric", "metric", c.Metric, "experiments", analysis.ListRuns(runs...)))
	}
	if runs := gaps[notAtStep]; runs != nil {
		notes = append(notes, message.New("table.missing_at_step", "metric", c.Metric, "experiments", analysis.ListRuns(runs...)))
	}
	if runs := gaps[unread]; runs != nil {
		notes = append(notes, message.New("table.missing_unread", "metric", c.Metric, "experiments", analysis.ListRuns(runs...)))
	}
	if runs := gaps[notANumber]; runs != nil {
		notes = append(notes, message.New("table.missing_nan", "metric", c.Metric, "experiments", analysis.ListRuns(runs...)))
	}
	return values, notes
}

func (x *Values) value(run int, c Column) (float64, gap) {
	e := x.runs[run]
	result := x.results[run]
	if e.Results == nil {
		return 0, unranked
	}
	at := slices.IndexFunc(e.Results.Metrics, func(m fsm.Metric) bool { return slices.Contains(c.names, m.Name) })
	if at < 0 && len(e.Results.Metrics) == fsm.MaxMetrics {
		return 0, unread // Complete could not add the others
	}
	if at < 0 {
		return 0, notLogged
	}
	m := &e.Results.Metrics[at]
	switch {
	case c.At != api.AtBest:
		return m.Figure(c.At), known
	case result.Diverged:
		return 0, unranked
	case math.IsNaN(result.Value) && x.evaluates[run]:
		return m.Figure(api.AtLast), final
	case math.IsNaN(result.Value):
		return 0, notAtStep
	case m.Name == result.Metric:
		return result.Value, known
	}
	row := x.rows()[e]
	if row == nil {
		return 0, unread
	}
	switch v, has := row.Values[m.Name]; {
	case !has:
		return 0, notAtStep
	case slices.Contains(row.Final, m.Name):
		return v, final
	default:
		return v, known
	}
}
