package trainings

import (
	"context"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/curves"
)

// Metrics is like curves.ReadSeries, and adds the series of the training's tests.
func (t *Training) Metrics(_ context.Context, q curves.MetricsRequest) (got curves.Curves, err error) {
	var taken []string
	if t.Run != nil {
		got, err = curves.ReadSeries(t.Run, q)
		h, _ := t.Run.History() // ReadSeries has reported the error
		for _, s := range h.Series {
			taken = append(taken, s.Key)
		}
	}
	if q.Peaks && q.Training > 0 {
		got.Scope = t.Scope()
	}
	if err != nil {
		return got, err
	}
	all := q
	finals := map[string]float64{}
	all.Keys, all.Rows = nil, nil
	for _, test := range t.Tests {
		if test.Run == nil {
			continue
		}
		own, err := curves.ReadSeries(test.Run, all)
		if err != nil {
			return got, err
		}
		for _, s := range own.Series {
			for name, n := s.Key, 1; slices.Contains(taken, s.Key); n++ { // as for a score printed twice
				s.Key = fmt.Sprint(name, ".", n)
			}
			taken = append(taken, s.Key)
			if len(q.Keys) == 0 || slices.Contains(q.Keys, s.Key) {
				got.Series = append(got.Series, s)
			}
			if s.Count == 1 && formats.Finite(float64(s.Last)) {
				finals[s.Key] = float64(s.Last)
			}
			for _, of := range q.Rows {
				if of.Metric == s.Key && s.Count == 1 {
					got.Rows = append(got.Rows, &curves.ResultRow{
						Metric: s.Key, Goal: of.Goal, Step: math.NaN(), Epoch: math.NaN(), Values: map[string]float64{},
					})
				}
			}
		}
	}
	for _, row := range got.Rows {
		maps.Copy(row.Values, finals)
		row.Final = append(row.Final, slices.Sorted(maps.Keys(finals))...)
	}
	return got, nil
}

// SummaryKeys returns the series that belong to the whole run: those of the MLflow run in which the
// trainings are nested, and the values that a program prints once, after its last pass.
func (s *Set) SummaryKeys() (keys []string) {
	var hasPasses, isNested bool
	claimed := map[string]bool{}
	for _, training := range s.List {
		hasPasses = hasPasses || training.last().pass > 0
		isNested = isNested || training.last().selection.Tracked != ""
		for _, t := range append(slices.Clip(training.Tests), training) {
			if t.Run == nil {
				continue
			}
			for _, series := range t.Run.Series() {
				claimed[path.Base(series.Key)] = true
			}
		}
	}
	for _, series := range s.whole.Series() {
		isOfParent := isNested && !series.IsPrinted() && series.File != metrics.SystemFile
		isFinal := hasPasses && series.IsPrinted() && series.All.N == 1
		if (isOfParent || isFinal) && !claimed[path.Base(series.Key)] {
			keys = append(keys, series.Key)
		}
	}
	return keys
}

// Metrics answers a request for the history of a run with at least one training. See
// curves.MetricsRequest.Training.
func (s *Set) Metrics(ctx context.Context, q curves.MetricsRequest) (all curves.Curves, err error) {
	switch {
	case q.Training > len(s.List):
		return all, nil
	case q.Training > 0 || !s.HasSeveral():
		return s.List[max(0, q.Training-1)].Metrics(ctx, q)
	case len(q.Rows) > 0:
		return all, nil
	}
	// Programs may ask for the names that releases gave the series, which are those of the whole
	// run.
	own := q
	if own.Keys = filter(q.Keys, func(key string) bool { return !strings.HasPrefix(key, "#") }); len(own.Keys) > 0 {
		if all, err = curves.ReadSeries(s.whole, own); err != nil {
			return all, err
		}
		all.AddNote(message.New("training.several", "count", len(s.List)))
	}
	if own.Keys = s.SummaryKeys(); len(q.Keys) == 0 && len(own.Keys) > 0 {
		if all, err = curves.ReadSeries(s.whole, own); err != nil {
			return all, err
		}
	}
	if slices.ContainsFunc(s.List, func(t *Training) bool { return t.last().pass > 0 && t.label().Key == "" }) {
		all.AddNote(message.New("training.inferred"))
	}
	for i, t := range s.List {
		prefix := fmt.Sprintf("#%d/", i+1)
		own.Keys = nil
		for _, key := range q.Keys {
			if name, has := strings.CutPrefix(key, prefix); has {
				own.Keys = append(own.Keys, name)
			}
		}
		if len(q.Keys) > 0 && len(own.Keys) == 0 {
			continue
		}
		got, err := t.Metrics(ctx, own)
		if err != nil {
			return all, err
		}
		for _, series := range got.Series {
			series.Key = prefix + series.Key
			series.Training = i + 1
			all.Series = append(all.Series, series)
		}
	}
	return all, nil
}
