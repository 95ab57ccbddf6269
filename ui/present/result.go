package present

import (
	"math"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// naming holds what follows from the metric names of a run. The runs in a list mostly share their
// names, so a Presenter computes it once for all of them.
type naming struct {
	splits []metricname.Split // parallel to Results.Metrics
	guess  *api.Ranking
}

func (s *Presenter) namingOf(e *fsm.Experiment) *naming {
	var key strings.Builder
	key.WriteString(e.Project)
	for i := range e.Results.Metrics {
		m := &e.Results.Metrics[i]
		key.WriteByte(0)
		key.WriteString(m.Name)
		key.WriteByte(0)
		key.WriteString(string(m.Pattern))
		if !m.Measured() {
			key.WriteByte(1)
		}
	}
	n := s.namings[key.String()]
	if n == nil {
		n = &naming{splits: metricname.Splits(e.Results.Names()), guess: api.NewRanking(s.View.GuessRanking(e.Project, e.Results, ""))}
		s.namings[key.String()] = n
	}
	return n
}

// results fills in an experiment's metrics and its result row from the state alone.
func (s *Presenter) results(e *fsm.Experiment, x *api.Experiment) {
	splits := s.namingOf(e).splits
	for i, m := range e.Results.Metrics {
		x.Metrics[m.Name] = metricValue(m, splits[i])
	}
	ofTrainings := fsm.Results{Metrics: e.Results.Former}
	for i, split := range metricname.Splits(ofTrainings.Names()) {
		m := ofTrainings.Metrics[i]
		value := metricValue(m, split)
		value.AliasOf = m.Name
		if _, taken := x.Metrics[m.Name]; !taken {
			x.Metrics[m.Name] = value
		}
	}
	x.Result = Result(e, s.Ranking(e), nil)
	if e.Results.HasSeveral() {
		x.TrainingCount = len(e.Results.Trainings)
	}
}

func metricValue(m fsm.Metric, split metricname.Split) api.Value {
	return api.Value{
		Last: api.Number(m.Last), Min: api.Number(m.Min), Max: api.Number(m.Max), Diverged: (*api.Number)(m.Diverged), Split: string(split),
	}
}

// Ranking returns the goal of a single run: that of its search or else its project, if the run has
// that metric, or else a guess from its own metrics. It returns nil if there is none.
func (s *Presenter) Ranking(e *fsm.Experiment) *api.Ranking {
	if e.Results == nil {
		return nil
	}
	if r := s.objective(e.Batch); r != nil && e.Results.Find(r.Metric) != nil {
		return r
	}
	if p := s.View.ScoringOf(e); p.Metric != "" && e.Results.Find(p.Metric) != nil {
		return &api.Ranking{Metric: p.Metric, Goal: string(p.Goal)}
	}
	return s.namingOf(e).guess
}

// objective returns the ranking of a search, or nil for other submissions.
func (s *Presenter) objective(batch uint64) *api.Ranking {
	b := s.batch(batch)
	if b.Spec.Search == nil {
		return nil
	}
	r, known := s.objectives[batch]
	if !known {
		r = api.NewRanking(s.View.SearchRanking(b))
		s.objectives[batch] = r
	}
	return r
}

// Result returns a run's result row for a ranking. row is the row that was read from the run's
// curves, or nil to use the stored one. Result returns nil if by is nil, or if the run has no value
// and has not diverged.
func Result(e *fsm.Experiment, by *api.Ranking, row *curves.ResultRow) *api.Result {
	if by == nil {
		return nil
	}
	reached := e.ResultFor(by.Metric, fsm.Goal(by.Goal))
	unknown := api.Number(math.NaN())
	x := &api.Result{
		Ranking: *by, Value: api.Number(reached.Value), Step: unknown, Epoch: unknown, Values: map[string]api.Number{},
		Diverged: reached.Diverged, Failed: reached.Failed,
	}
	if reached.Metric != "" {
		x.Ranking.Metric = reached.Metric
	}
	if e.Results.HasSeveral() {
		for _, t := range e.Results.Trainings {
			if t.Averaged {
				x.MeanOf++
			}
		}
		if x.MeanOf == 1 {
			x.MeanOf = 0
		}
	}
	if row == nil {
		row = curves.Stored(e, by.Metric, fsm.Goal(by.Goal))
	}
	switch {
	case reached.Diverged:
	case row != nil:
		// The curves of a running experiment are ahead of the state.
		x.Ranking.Metric = row.Metric
		x.Value = api.Number(row.Values[row.Metric])
		x.Step = api.Number(row.Step)
		x.Epoch = api.Number(row.Epoch)
		x.Final = row.Final
		if from := row.Source; from.File != "" {
			x.Source = &api.ResultSource{Attempt: from.Attempt, File: from.File, Line: from.Line}
		}
		for name, v := range row.Values {
			x.Values[name] = api.Number(v)
		}
	case math.IsNaN(reached.Value):
		return nil
	default:
		x.Values[reached.Metric] = x.Value
		x.Partial = true
	}
	return x
}
