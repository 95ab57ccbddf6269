package curves

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/metrics"
)

// earlierTime bounds the questions for what came before an attempt: the attempt itself is what people wait for.
const earlierTime = 3 * time.Second

// Joined gives the curves of an experiment as one, though it was interrupted: of each attempt before the one that is asked for, what it
// wrote up to the step at which the next one began. The attempts that are in it are named, the newest first.
func Joined(ctx context.Context, charts Charts, v fsm.View, q MetricsRequest) (Curves, []int, error) {
	got, err := charts.Metrics(ctx, q)
	if err != nil {
		return got, nil, err
	}
	from := []int{q.Attempt.Number}
	if earlier(v, q.Attempt) != nil && !q.System {
		all := got
		if len(q.Keys) > 0 { // a series that is missing yet is cut where the others begin
			whole := q
			whole.Keys, whole.Points = nil, 0
			if more, err := charts.Metrics(ctx, whole); err == nil {
				all = more
			}
		}
		before := Earlier(ctx, charts, v, q, all)
		if got.Series, err = before.joined(ctx, charts, got.Series, q); err != nil {
			return got, nil, err
		}
		from = append(from, before.From...)
		if !before.Complete {
			note := api.MetricNote{}
			note.Text = note.Codes.Say("text", message.New("metrics.earlier_missing"))
			got.Notes = append(got.Notes, note)
		}
	}
	Settle(got.Series)
	return got, from, nil
}

// Before are the curves of the attempts before one.
type Before struct {
	Series []api.MetricSeries
	// From are the numbers of the attempts that are in them.
	From []int
	// Complete is false when a machine did not answer.
	Complete bool
	// Shift is by how many steps the attempt's own series are moved behind them, by key: its program counts from the beginning again.
	Shift map[string]float64

	pieces []piece
}

// Earlier gives the curves before an attempt whose own ones are known.
func Earlier(ctx context.Context, charts Charts, v fsm.View, q MetricsRequest, known Curves) Before {
	ctx, cancel := context.WithTimeout(ctx, earlierTime)
	defer cancel()
	resumed := q.Attempt.Resumed != nil
	b := Before{pieces: []piece{{of: q.Attempt}}}
	own, first := known.Series, known.First
	next := q.Attempt
	for a := earlier(v, next); a != nil; next, a = a, earlier(v, a) {
		cut := cutOf(resumed, own, b.Series)
		cut.Later = laterOf(v, a, next, first)
		one := q
		one.Attempt, one.Before = a, &cut
		got, err := charts.Metrics(ctx, one)
		if err != nil {
			b.Complete = a.StartedAt.IsZero()
			return b
		}
		if len(got.Shift) > 0 {
			shift := completed(got.Shift, own, b.Series)
			own = b.move(own, shift)
		}
		b.pieces = append(b.pieces, piece{of: a, before: &cut})
		first = got.First
		if len(got.Series) > 0 {
			b.From = append(b.From, a.Number)
			b.Series = Join(got.Series, b.Series, q)
		}
		resumed = resumed && a.Resumed != nil
	}
	b.Complete = true
	return b
}

// earlier is the attempt from which another one went on, as far as anybody knows; nil for the first.
func earlier(v fsm.View, a *fsm.Attempt) *fsm.Attempt {
	if a.Resumed != nil {
		return v.Attempt(a.Resumed.Token)
	}
	return v.Attempt(a.Previous)
}

// cutOf says where series begin.
func cutOf(resumed bool, lists ...[]api.MetricSeries) metrics.Cut {
	c := metrics.Cut{Steps: map[string]float64{}, Resumed: resumed}
	for _, s := range slices.Concat(lists...) {
		at := float64(s.FirstStep)
		if first, known := c.Steps[s.Key]; s.File != SystemFile && s.Count > 0 && !math.IsNaN(at) && !math.IsInf(at, 0) && (!known || at < first) {
			c.Steps[s.Key] = at
		}
	}
	return c
}

// Join makes one list of the series before an interruption and those after it.
func Join(before, after []api.MetricSeries, q MetricsRequest) []api.MetricSeries {
	if len(before) == 0 {
		return after
	}
	out := slices.Clone(before)
	for _, s := range after {
		i := slices.IndexFunc(out, func(o api.MetricSeries) bool { return o.Key == s.Key })
		if i < 0 {
			out = append(out, s)
			continue
		}
		out[i] = continued(out[i], s, q)
	}
	slices.SortFunc(out, func(a, b api.MetricSeries) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// continued is a series with what came after it.
func continued(s, next api.MetricSeries, q MetricsRequest) api.MetricSeries {
	if next.Count == 0 {
		return s
	}
	all := next
	all.Count, all.FirstStep = s.Count+next.Count, s.FirstStep
	if !(next.Least < s.Least) && !math.IsNaN(float64(s.Least)) {
		all.Least, all.LeastStep = s.Least, s.LeastStep
	}
	if !(next.Most > s.Most) && !math.IsNaN(float64(s.Most)) {
		all.Most, all.MostStep = s.Most, s.MostStep
	}
	if next.Diverged != nil && *next.Diverged == next.FirstStep && s.Diverged != nil {
		all.Diverged = s.Diverged
	}
	if q.Points > 0 {
		draw(&all, metrics.Join([]metrics.Part{partOfSeries(&s), partOfSeries(&next)}, q.Points, q.Smoothing), q.Smoothing > 0)
	}
	return all
}

// Settle takes the extremes from series that have diverged: what they were once is not what came of the training.
func Settle(list []api.MetricSeries) {
	for i := range list {
		if list[i].Diverged != nil {
			list[i].Least, list[i].Most = api.Number(math.NaN()), api.Number(math.NaN())
		}
	}
}
