package curves

import (
	"context"
	"math"
	"slices"

	"github.com/deveronica/cvlab/ui/api"
)

// Single returns the curves of one attempt, without those before it.
func Single(ctx context.Context, charts Charts, q MetricsRequest) (Curves, error) {
	got, err := resolved(q, func(q MetricsRequest) (Curves, error) { return charts.Metrics(ctx, q) })
	Settle(got.Series)
	return got, err
}

// Joined returns the curves of an attempt's history: its own, and those of the work that it
// continues.
func Joined(ctx context.Context, charts Charts, q MetricsRequest) (Curves, error) {
	q.History = !q.System
	return Single(ctx, charts, q)
}

// Settle clears the extremes of series that have diverged, because their earlier values do not
// represent the result of the training.
func Settle(list []api.MetricSeries) {
	for i := range list {
		if list[i].Diverged != nil {
			list[i].Least, list[i].Most = api.Number(math.NaN()), api.Number(math.NaN())
		}
	}
}

// resolved calls read, and finds the requested keys that the run lacks with Resolve. Such a series
// keeps the requested key, so that saved views and reports find it.
func resolved(q MetricsRequest, read func(MetricsRequest) (Curves, error)) (Curves, error) {
	got, err := read(q)
	have := Keys(got.Series)
	missing := slices.DeleteFunc(slices.Clone(q.Keys), func(key string) bool { return slices.Contains(have, key) })
	if err != nil || q.System || len(missing) == 0 {
		return got, err
	}
	summaries := Everything(q.Attempt)
	summaries.History = q.History
	all, err := read(summaries)
	if err != nil {
		return got, err
	}
	own := map[string]string{}
	q.Keys = nil
	for _, key := range missing {
		own[key] = Resolve(key, all.Series)
		if own[key] != "" {
			q.Keys = append(q.Keys, own[key])
		}
	}
	if len(q.Keys) == 0 {
		return got, nil
	}
	more, err := read(q)
	for _, key := range missing {
		if i := slices.Index(Keys(more.Series), own[key]); i >= 0 && !slices.Contains(Keys(got.Series), key) {
			s := more.Series[i]
			s.Key, s.Name = key, s.Key
			got.Series = append(got.Series, s)
		}
	}
	return got, err
}

// WithoutGaps removes the points of a series at which nothing was measured.
func WithoutGaps(s *api.MetricSeries) {
	gap := make([]bool, len(s.Steps))
	for i, step := range s.Steps {
		gap[i] = !finite(float64(s.Values[i])) && (s.Diverged == nil || step < *s.Diverged)
	}
	for _, list := range []*[]api.Number{&s.Steps, &s.Values, &s.Wall, &s.Min, &s.Max, &s.Mean, &s.Smooth} {
		var kept []api.Number
		for i, v := range *list {
			if !gap[i] {
				kept = append(kept, v)
			}
		}
		*list = kept
	}
	s.Count, s.Gaps = s.Count-s.Gaps, 0
}
