package results

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/node/internal/trainings"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// goalsOf returns the goals by which an experiment is ranked, as far as they are set.
func goalsOf(v fsm.View, e *fsm.Experiment) []curves.Goal {
	var goals []curves.Goal
	if s := v.Spec(e).Search; s != nil && s.Metric != "" {
		goals = append(goals, curves.Goal{Metric: s.Metric, Goal: s.Goal})
	}
	if p := v.ScoringOf(e); p.Metric != "" {
		goals = append(goals, curves.Goal{Metric: p.Metric, Goal: p.Goal})
	}
	return goals
}

// currentName returns the name that a goal has among the metrics of a run in a batch. It differs
// only for a former name that has not been migrated.
func currentName(v fsm.View, b *fsm.Batch, goal string, names []string) string {
	if goal == "" || slices.Contains(names, goal) {
		return goal
	}
	if current := v.CurrentName(b, goal); slices.Contains(names, current) {
		return current
	}
	return goal
}

// addFormerName makes a former name find the metric with the current one. r may be nil.
func addFormerName(r *fsm.Results, current, former string) {
	i := slices.Index(r.Names(), current)
	if i < 0 || former == "" || former == current {
		return
	}
	if m := &r.Metrics[i]; len(m.Former) < fsm.MaxFormer && !slices.Contains(m.Former, former) {
		m.Former = append(m.Former, former)
	}
}

// keepFormerNames copies the former names of a run's stored results to r, because the raise to
// fsm.Version20 needs them. Either may be nil.
func keepFormerNames(r, stored *fsm.Results) {
	for i, name := range stored.Names() {
		for _, former := range stored.Metrics[i].Former {
			addFormerName(r, name, former)
		}
	}
}

// summary returns what lists show of a run, or nil for nothing. It also returns the goals whose
// rows are worth storing: the given ones under the run's own names, and the guessed ones.
func summary(all []api.MetricSeries, at printed.Progress, goals []curves.Goal) (*fsm.Results, []curves.Goal) {
	all = slices.DeleteFunc(slices.Clone(all), func(s api.MetricSeries) bool {
		unmeasured := s.Diverged == nil && s.Gaps == s.Count
		return unmeasured || s.Key == "" || len(s.Key) > fsm.MaxMetricName || !utf8.ValidString(s.Key)
	})
	names := curves.Keys(all)
	var own []curves.Goal
	var keys []string
	// The guess by names alone applies if other runs refute a pattern.
	guess := fsm.GuessRanking(unabridged(all))
	byName, direction := metricname.GuessMain(names)
	guesses := []curves.Goal{{Metric: guess.Metric, Goal: guess.Goal}, {Metric: byName, Goal: fsm.Goal(direction)}}
	for _, g := range slices.Concat(goals, guesses) {
		g.Metric = curves.Resolve(g.Metric, all)
		if g.Metric != "" {
			keys = append(keys, g.Metric)
			if (g.Goal == fsm.Min || g.Goal == fsm.Max) && !slices.Contains(own, g) {
				own = append(own, g)
			}
		}
	}
	keys = slices.Concat(keys, losses(all), counterpart(guess.Metric, names))
	chosen := map[string]bool{}
	for _, key := range keys {
		chosen[key] = true
	}
	rest := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return chosen[name] })
	keys = append(keys, formats.Choose(rest, fsm.MaxMetrics-len(chosen))...)
	// One class of many must not become the goal because the others are not stored.
	for stored, _ := metricname.GuessMain(keys); stored != "" && !chosen[stored]; stored, _ = metricname.GuessMain(keys) {
		keys = slices.DeleteFunc(keys, func(key string) bool { return key == stored })
	}
	slices.Sort(keys)

	r := &fsm.Results{Epoch: at.Epoch, Epochs: at.Epochs, Fraction: min(max(at.Fraction, 0), 1)}
	for _, key := range slices.Compact(keys) {
		r.Metrics = append(r.Metrics, metricOf(&all[slices.Index(names, key)], all))
	}
	if len(r.Metrics) == 0 && r.Epoch == 0 && r.Fraction == 0 {
		return nil, nil
	}
	return r, own
}

// unabridged returns results with all series, however many there are.
func unabridged(all []api.MetricSeries) *fsm.Results {
	r := new(fsm.Results)
	for i := range all {
		r.Metrics = append(r.Metrics, metricOf(&all[i], all))
	}
	return r
}

// counterpart returns the metric from which another gets its split, if there is one. Without
// train_acc among the stored metrics, acc would no longer be known as a validation metric.
func counterpart(metric string, names []string) []string {
	split := metricname.SplitOf(metric, names)
	if split == metricname.SplitOf(metric, nil) {
		return nil
	}
	for _, name := range names {
		if metricname.SplitOf(metric, []string{name}) == split {
			return []string{name}
		}
	}
	return nil
}

// addRows stores rows in r.
func addRows(r *fsm.Results, rows []*curves.ResultRow) {
	for _, row := range rows {
		r.Rows = append(r.Rows, row.Compact(r.Metrics))
	}
}

// losses returns the losses that decide whether a run has diverged: the main training loss, and the
// main one among those that have diverged.
func losses(all []api.MetricSeries) []string {
	var training, diverged []string
	for i, split := range metricname.Splits(curves.Keys(all)) {
		if s := &all[i]; metricname.IsLoss(s.Key) {
			if !split.HeldOut() {
				training = append(training, s.Key)
			}
			if s.Diverged != nil {
				diverged = append(diverged, s.Key)
			}
		}
	}
	return append(formats.Choose(training, 1), formats.Choose(diverged, 1)...)
}

// constantValues is the number of equal values from which a series counts as constant.
const constantValues = 3

func patternOf(s *api.MetricSeries, all []api.MetricSeries) fsm.Pattern {
	switch {
	case s.Partial:
		return fsm.Partial
	case s.BestSoFar:
		return fsm.BestSoFar
	// Several processes may each print one final evaluation at the same step.
	case s.Least == s.Most && s.Count-s.Gaps >= constantValues && s.FirstStep != s.LastStep:
		return fsm.Constant
	case perBatch(s, all):
		return fsm.PerBatch
	}
	return ""
}

// perBatch reports whether a score without a split is printed together with a training loss, and
// more often than evaluations are made.
func perBatch(s *api.MetricSeries, all []api.MetricSeries) bool {
	const perEpoch, mostEvaluations = 3, 300
	often := s.Count > mostEvaluations
	if s.InEpochs {
		often = float64(s.Count) >= perEpoch*(float64(s.LastStep-s.FirstStep)+1)
	}
	if !often || s.File != api.OutputFile || metricname.GuessGoal(s.Key) == "" || metricname.IsLoss(s.Key) || metricname.SplitOf(s.Key, nil) != metricname.SplitUnknown {
		return false
	}
	return slices.ContainsFunc(all, func(loss api.MetricSeries) bool {
		return math.Abs(float64(loss.Count)-float64(s.Count)) <= float64(s.Count)/20 && metricname.IsFallback(loss.Key, nil) && metricname.IsLoss(loss.Key)
	})
}

func metricOf(s *api.MetricSeries, all []api.MetricSeries) fsm.Metric {
	if s.Diverged == nil {
		return fsm.Metric{Name: s.Key, Last: fsm.Real(s.Last), Min: fsm.Real(s.Least), Max: fsm.Real(s.Most), Pattern: patternOf(s, all)}
	}
	nan := fsm.Real(math.NaN())
	return fsm.Metric{Name: s.Key, Last: nan, Min: nan, Max: nan, Diverged: (*float64)(s.Diverged), Unmeasured: math.IsNaN(float64(s.Least))}
}

// recall adds the extremes that earlier attempts have reported, when their files cannot be read. A
// row whose best value is among them is replaced by the earlier one, or dropped.
func recall(r, earlier *fsm.Results) {
	for i := range r.Metrics {
		m := &r.Metrics[i]
		for _, old := range earlier.Metrics {
			if old.Name != m.Name || m.Diverged != nil || old.Diverged != nil {
				continue
			}
			for _, goal := range []fsm.Goal{fsm.Min, fsm.Max} {
				if goal.Better(m.Figure(string(goal)), old.Figure(string(goal))) {
					continue
				}
				is := func(row fsm.Row) bool { return row.Metric == m.Name && row.Goal == goal }
				at, was := slices.IndexFunc(r.Rows, is), slices.IndexFunc(earlier.Rows, is)
				switch {
				case at >= 0 && was >= 0:
					r.Rows[at] = curves.Expand(&earlier.Rows[was], earlier.Metrics).Compact(r.Metrics)
				case at >= 0:
					r.Rows = slices.Delete(r.Rows, at, at+1)
				}
			}
			if old.Min < m.Min {
				m.Min = old.Min
			}
			if old.Max > m.Max {
				m.Max = old.Max
			}
		}
	}
}

// openRun serves the curves of one training that is already open.
type openRun struct {
	curves.Charts
	training *trainings.Training
}

// Metrics implements curves.Charts.
func (o openRun) Metrics(ctx context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	return o.training.Metrics(ctx, q)
}

// SummarizeDir returns the results of a run that has ended and is not in the state yet. Its columns
// are temporarily stored in scratch. What can be read of a damaged run is returned with the error.
func (c *Charts) SummarizeDir(ctx context.Context, project string, epochs int, dir, scratch string) (r *fsm.Results, err error) {
	run, err := metrics.Open(metrics.Dir(dir), scratch, c.SQLite)
	if err != nil {
		return nil, fmt.Errorf("summarize a run: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	_, err = run.Update(ctx, time.Now(), true)
	all, listErr := seriesOf(run)
	r, goals := summary(all, reached(run.Series(), epochs), goalsOf(c.Member.State().View(), &fsm.Experiment{Project: project}))
	rows, rowsErr := curves.ReadRows(ctx, openRun{training: &trainings.Training{Run: run}}, curves.Everything(&fsm.Attempt{Number: 1}), all, goals)
	addRows(r, rows)
	return r, errors.Join(err, listErr, rowsErr)
}
