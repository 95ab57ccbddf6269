package curves

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// This file joins the curves of programs that resume from a checkpoint but restart their step
// count.

// piece is one attempt's part of a joined curve.
type piece struct {
	of     *fsm.Attempt
	before *metrics.Cut
	shift  map[string]float64
}

// laterOf describes an attempt that resumed from a checkpoint of the previous one. It returns nil
// if next did not resume from that attempt.
func laterOf(v fsm.View, a, next *fsm.Attempt, first map[string][]float64) *metrics.Later {
	// A pause ends right after a checkpoint, even if that was not published.
	inPlace := next.Resumed == nil && next.Restored != nil && next.Restored.Token == a.Token &&
		a.Class == fsm.ClassPaused && next.Verdict == fsm.VerdictResumed
	if !inPlace && (next.Resumed == nil || next.Resumed.Token != a.Token) {
		return nil
	}
	ended := a.EndedAt
	if ended.IsZero() {
		ended = next.StartedAt
	}
	written := next.ResumedAt
	for _, k := range v.Checkpoints(a.Experiment) {
		if written.IsZero() && !inPlace && k.Token == a.Token && k.Seq == next.Resumed.Seq {
			written = k.At
		}
	}
	if written.IsZero() {
		written = ended
	}
	seconds := func(t time.Time) float64 { return float64(t.UnixNano()) / 1e9 }
	return &metrics.Later{Written: seconds(written), Began: seconds(a.StartedAt), Ended: seconds(ended), First: first}
}

// completed fills in the shifts of series that exist only in later attempts, using the shift of the
// series with the nearest last step.
func completed(shift map[string]float64, lists ...[]api.MetricSeries) map[string]float64 {
	all := slices.Concat(lists...)
	out := maps.Clone(shift)
	for _, s := range all {
		if _, known := shift[s.Key]; known {
			continue
		}
		nearest := math.Inf(1)
		for _, o := range all {
			if by, known := shift[o.Key]; known && math.Abs(float64(o.LastStep-s.LastStep)) < nearest {
				nearest, out[s.Key] = math.Abs(float64(o.LastStep-s.LastStep)), by
			}
		}
	}
	return out
}

// move shifts all series collected so far, and the later series in own.
func (b *Before) move(own []api.MetricSeries, shift map[string]float64) []api.MetricSeries {
	b.Series = moved(b.Series, shift)
	for i := range b.pieces {
		b.pieces[i].shift = added(b.pieces[i].shift, shift)
	}
	b.Shift = b.pieces[0].shift
	return moved(own, shift)
}

func added(to, more map[string]float64) map[string]float64 {
	sum := maps.Clone(more)
	for key, by := range to {
		sum[key] += by
	}
	return sum
}

// moved returns a copy of the series with their steps shifted.
func moved(list []api.MetricSeries, shift map[string]float64) []api.MetricSeries {
	out := slices.Clone(list)
	for i := range out {
		s := &out[i]
		by := api.Number(shift[s.Key])
		s.FirstStep, s.LastStep, s.LeastStep, s.MostStep = s.FirstStep+by, s.LastStep+by, s.LeastStep+by, s.MostStep+by
		if s.Diverged != nil {
			since := *s.Diverged + by
			s.Diverged = &since
		}
		s.Steps = slices.Clone(s.Steps)
		for j := range s.Steps {
			s.Steps[j] += by
		}
	}
	return out
}

// Join appends an attempt's own series to the preceding ones.
func (b *Before) Join(own []api.MetricSeries, q MetricsRequest) []api.MetricSeries {
	return Join(b.Series, moved(own, b.Shift), q)
}

// joined is like Join, but also supports a range of steps. If steps were shifted, it requests the
// corresponding range from each attempt.
func (b *Before) joined(ctx context.Context, charts Charts, own []api.MetricSeries, q MetricsRequest) ([]api.MetricSeries, error) {
	if len(b.Shift) == 0 || math.IsInf(q.From, -1) && math.IsInf(q.To, 1) {
		return b.Join(own, q), nil
	}
	var all []api.MetricSeries
	for _, p := range slices.Backward(b.pieces) {
		piece, err := p.draw(ctx, charts, q)
		if err != nil {
			return nil, err
		}
		all = Join(all, piece, q)
	}
	return all, nil
}

// draw requests the attempt's part of the joined curves.
func (p piece) draw(ctx context.Context, charts Charts, q MetricsRequest) ([]api.MetricSeries, error) {
	q.Attempt, q.Before = p.of, p.before
	if len(p.shift) == 0 {
		got, err := charts.Metrics(ctx, q)
		return got.Series, err
	}
	keys := map[float64][]string{}
	for key, by := range p.shift {
		if len(q.Keys) == 0 || slices.Contains(q.Keys, key) {
			keys[by] = append(keys[by], key)
		}
	}
	var all []api.MetricSeries
	for by, keys := range keys {
		one := q
		one.Keys, one.From, one.To = keys, q.From-by, q.To-by
		got, err := charts.Metrics(ctx, one)
		if err != nil {
			return nil, fmt.Errorf("read the curves of attempt %d: %w", p.of.Number, err)
		}
		all = append(all, got.Series...)
	}
	return moved(all, p.shift), nil
}
