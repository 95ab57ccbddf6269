package curves

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// earlierTime is the timeout for reading earlier attempts. The user is mainly waiting for the
// requested attempt.
const earlierTime = 3 * time.Second

// Joined returns the curves of an interrupted experiment as continuous curves. Each attempt before
// the requested one contributes its values up to the step at which the next attempt started. Joined
// also returns the numbers of the included attempts, newest first.
func Joined(ctx context.Context, charts Charts, v fsm.View, q MetricsRequest) (got Curves, from []int, err error) {
	got, err = resolved(q, func(q MetricsRequest) (part Curves, err error) {
		part, from, err = joined(ctx, charts, v, q)
		return part, err
	})
	return got, from, err
}

func joined(ctx context.Context, charts Charts, v fsm.View, q MetricsRequest) (Curves, []int, error) {
	asked, resumed := q, earlier(v, q.Attempt) != nil && !q.System
	if resumed && q.Offset != nil { // the page is read once the attempts' lengths are known
		q.Offset, q.Points = nil, 0
	}
	got, err := charts.Metrics(ctx, q)
	if err != nil {
		return got, nil, err
	}
	from := []int{q.Attempt.Number}
	if resumed {
		all := got
		if len(q.Keys) > 0 { // a series not yet written is cut where the others start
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
		for i := 0; asked.Offset != nil && i < len(got.Series); i++ {
			if err := before.page(ctx, charts, &got.Series[i], asked); err != nil {
				return got, nil, err
			}
		}
		from = append(from, before.From...)
		if !before.Complete {
			got.AddNote(cmp.Or(before.lost, message.New("metrics.earlier_missing")))
		}
	}
	Settle(got.Series)
	return got, from, nil
}

// Before holds the curves of the attempts that precede an attempt.
type Before struct {
	Series []api.MetricSeries
	// From holds the numbers of the included attempts.
	From []int
	// Complete is false if a machine did not respond.
	Complete bool
	// Shift is the step offset, by key, that places the attempt's own series after these if its
	// program restarts the step count.
	Shift map[string]float64

	pieces []piece
	lost   message.Message // why it is incomplete for good, if it is
}

// Alone returns the Before of an attempt that nothing precedes.
func Alone(a *fsm.Attempt) Before { return Before{Complete: true, pieces: []piece{{of: a}}} }

// Earlier returns the curves that precede an attempt, given the attempt's own curves.
func Earlier(ctx context.Context, charts Charts, v fsm.View, q MetricsRequest, known Curves) Before {
	ctx, cancel := context.WithTimeout(ctx, earlierTime)
	defer cancel()
	resumed := q.Attempt.Continues()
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
			if errors.Is(err, runs.ErrLost) {
				b.lost = message.Within(err)
			}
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
		resumed = resumed && a.Continues()
	}
	b.Complete = true
	return b
}

// earlier returns the attempt that the given one continued from, as far as is known, or nil for the
// first attempt.
func earlier(v fsm.View, a *fsm.Attempt) *fsm.Attempt {
	if a.Resumed != nil {
		return v.Attempt(a.Resumed.Token)
	}
	if a.Restored != nil {
		return v.Attempt(a.Restored.Token)
	}
	return v.Attempt(a.Previous)
}

// cutOf returns the steps at which the series start.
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

// Join merges the series from before and after an interruption into one list.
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
		if turnedNaN(&out[i], &s) && !addsLoss(before, after) {
			s.Diverged, s.Gaps = new(s.FirstStep), 0
		}
		out[i] = continued(out[i], s, q)
	}
	slices.SortFunc(out, func(a, b api.MetricSeries) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// turnedNaN reports whether an evaluation loss had only numbers before an interruption, and has had
// none since. The later attempt alone cannot tell that from a loss that is never measured. As within
// one attempt, a single value on either side is not enough.
func turnedNaN(s, next *api.MetricSeries) bool {
	measured := s.Count > 1 && s.Gaps == 0
	missing := next.Count > 1 && next.Gaps == next.Count
	return measured && missing && s.Split.HeldOut() && fsm.IsLoss(s.Key)
}

// addsLoss reports whether a loss has its first number after an interruption. That marks the next
// phase of a training, which may no longer measure the earlier losses.
func addsLoss(before, after []api.MetricSeries) bool {
	measured := map[string]bool{}
	for i := range before {
		measured[before[i].Key] = before[i].Gaps < before[i].Count
	}
	return slices.ContainsFunc(after, func(s api.MetricSeries) bool {
		return s.Gaps < s.Count && !measured[s.Key] && fsm.IsLoss(s.Key)
	})
}

// continued returns the series s extended by next.
func continued(s, next api.MetricSeries, q MetricsRequest) api.MetricSeries {
	if next.Count == 0 {
		return s
	}
	all := next
	all.Count, all.Gaps, all.FirstStep = s.Count+next.Count, s.Gaps+next.Gaps, s.FirstStep
	all.InEpochs, all.BestSoFar = s.InEpochs && next.InEpochs, s.BestSoFar || next.BestSoFar
	if next.Gaps == next.Count { // not measured since the interruption
		all.Last, all.LastStep, all.Diverged = s.Last, s.LastStep, s.Diverged
	}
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

// Settle clears the extremes of series that have diverged, because their earlier values do not
// represent the result of the training.
func Settle(list []api.MetricSeries) {
	for i := range list {
		if list[i].Diverged != nil {
			list[i].Least, list[i].Most = api.Number(math.NaN()), api.Number(math.NaN())
		}
	}
}
