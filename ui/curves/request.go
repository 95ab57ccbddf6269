package curves

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/ui/api"
)

// EachTraining is a value of MetricsRequest.Training for Single and Joined. Each key then selects
// its series in every training, instead of one that merges them.
const EachTraining = -1

// Single returns the curves of one attempt, without those before it.
func Single(ctx context.Context, charts Charts, q MetricsRequest) (Curves, error) {
	each := q.Training == EachTraining && q.History
	q.Training = max(q.Training, 0)
	if each && len(q.Keys) > 0 {
		all, err := charts.Metrics(ctx, Everything(q.Attempt))
		q.Keys = keysInEach(q.Keys, all.Series)
		if err != nil || len(q.Keys) == 0 {
			all.Series = nil
			return all, err
		}
	}
	got, err := resolved(q, func(q MetricsRequest) (Curves, error) { return charts.Metrics(ctx, q) })
	Settle(got.Series)
	return got, err
}

// keysInEach returns the keys that the names have in each training.
func keysInEach(names []string, all []api.MetricSeries) (keys []string) {
	byTraining := map[int][]api.MetricSeries{}
	for _, s := range all {
		s.Key = strings.TrimPrefix(s.Key, fmt.Sprintf("#%d/", s.Training))
		byTraining[s.Training] = append(byTraining[s.Training], s)
	}
	for _, name := range names {
		if slices.Contains(Keys(all), name) || Resolve(name, byTraining[0]) != "" {
			keys = append(keys, name)
			continue
		}
		for _, n := range slices.Sorted(maps.Keys(byTraining)) {
			if own := Resolve(name, byTraining[n]); own != "" {
				keys = append(keys, fmt.Sprintf("#%d/%s", n, own))
			}
		}
	}
	return keys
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
	summaries.Training = q.Training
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
	s.Count -= s.Gaps
	s.Gaps = 0
}
