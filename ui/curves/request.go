package curves

import (
	"context"
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Single returns the curves of one attempt, without those before it.
func Single(ctx context.Context, charts Charts, q MetricsRequest) (Curves, error) {
	got, err := resolved(q, func(q MetricsRequest) (Curves, error) { return charts.Metrics(ctx, q) })
	Settle(got.Series)
	return got, err
}

// resolved calls read, and finds the requested keys that the run lacks with fsm.MatchMetric. Such a
// series keeps the requested key, so that saved views and reports find it.
func resolved(q MetricsRequest, read func(MetricsRequest) (Curves, error)) (Curves, error) {
	got, err := read(q)
	have := Keys(got.Series)
	missing := slices.DeleteFunc(slices.Clone(q.Keys), func(key string) bool { return slices.Contains(have, key) })
	if err != nil || q.System || len(missing) == 0 {
		return got, err
	}
	all, err := read(everything(q.Attempt))
	if err != nil {
		return got, err
	}
	names, own := Keys(all.Series), map[string]string{}
	q.Keys = nil
	for _, key := range missing {
		own[key] = fsm.MatchMetric(key, names)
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

// page replaces the points of a joined series by a page of its values, which may span attempts.
func (b *Before) page(ctx context.Context, charts Charts, s *api.MetricSeries, q MetricsRequest) error {
	offset := *q.Offset
	s.Steps, s.Values, s.Wall = nil, nil, nil
	for _, p := range slices.Backward(b.pieces) {
		one := everything(p.of)
		one.Before, one.Keys, one.Offset, one.Points = p.before, []string{s.Key}, new(offset), q.Points-len(s.Steps)
		if one.Points == 0 {
			break
		}
		got, err := charts.Metrics(ctx, one)
		if err != nil {
			return fmt.Errorf("read the curves of attempt %d: %w", p.of.Number, err)
		}
		for _, x := range moved(got.Series, p.shift) {
			s.Steps, s.Values, s.Wall = append(s.Steps, x.Steps...), append(s.Values, x.Values...), append(s.Wall, x.Wall...)
			offset = max(0, offset-int64(x.Count))
		}
	}
	if len(s.Wall) != len(s.Steps) {
		s.Wall = nil
	}
	return nil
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
