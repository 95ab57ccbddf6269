package curves

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// ReadSeries returns the requested series of a run whose files are on this machine.
func ReadSeries(run *metrics.Run, q MetricsRequest) (Curves, error) {
	all := run.Series()
	out := Curves{First: map[string][]float64{}}
	if q.Before != nil {
		var err error
		if all, out.Shift, err = run.Before(*q.Before); err != nil && !errors.Is(err, metrics.ErrNoSeries) {
			return Curves{}, fmt.Errorf("read series: %w", err)
		}
	}
	names := make([]string, len(all))
	for i := range all {
		if all[i].File != SystemFile {
			names[i] = all[i].Key
		}
	}
	splits := fsm.Splits(names)
	for _, of := range q.Rows {
		row, err := readRow(run, all, splits, of)
		if err != nil {
			return Curves{}, fmt.Errorf("read the result row: %w", err)
		}
		if row != nil {
			out.Rows = append(out.Rows, row)
		}
	}
	if len(q.Rows) > 0 {
		return out, nil
	}
	if q.Points == 0 && len(q.Keys) == 0 && !q.System {
		run.MarkBestSoFar(all)
	}
	for i, s := range all {
		if s.File != SystemFile {
			out.First[s.Key] = s.First
		}
		if (s.File == SystemFile) != q.System || len(q.Keys) > 0 && !slices.Contains(q.Keys, s.Key) {
			continue
		}
		one := SumSeries(&s)
		one.Split = splits[i]
		if q.Points > 0 {
			buckets, err := pointsOf(run, &s, q)
			if errors.Is(err, metrics.ErrNoSeries) {
				continue // its file was just rewritten
			}
			if err != nil {
				return Curves{}, fmt.Errorf("read series: %w", err)
			}
			draw(&one, buckets, q.Smoothing > 0)
		}
		out.Series = append(out.Series, one)
	}
	if q.Before == nil && !q.System {
		for _, n := range run.Notes() {
			note := api.MetricNote{Line: n.Line}
			note.Text = note.Codes.Say("text", n.Text)
			out.Notes = append(out.Notes, note)
		}
	}
	return out, nil
}

func pointsOf(run *metrics.Run, s *metrics.Series, q MetricsRequest) ([]metrics.Bucket, error) {
	if q.Offset != nil {
		from := min(*q.Offset, int64(s.All.N))
		return run.Points(s, from, from+int64(q.Points))
	}
	return run.Draw(*s, metrics.Window{From: q.From, To: q.To, Want: q.Points, Smoothing: q.Smoothing})
}

// SumSeries returns the summary of a series, as shown in lists.
func SumSeries(s *metrics.Series) api.MetricSeries {
	one := api.MetricSeries{
		Key: s.Key, File: s.File, Count: uint64(s.All.N), Gaps: uint64(s.Gaps), InEpochs: !s.Stepped, BestSoFar: s.BestSoFar,
		Last: api.Number(s.All.Last), LastStep: api.Number(s.LastStep), FirstStep: api.Number(s.All.From),
		Least: api.Number(s.All.Min), LeastStep: api.Number(s.All.MinStep), Most: api.Number(s.All.Max), MostStep: api.Number(s.All.MaxStep),
	}
	if !math.IsNaN(s.Since) {
		since := api.Number(s.Since)
		one.Diverged = &since
	}
	return one
}

// draw converts buckets to the arrays of a chart.
func draw(s *api.MetricSeries, buckets []metrics.Bucket, smoothed bool) {
	s.Steps, s.Values, s.Wall, s.Min, s.Max, s.Mean, s.Smooth = nil, nil, nil, nil, nil, nil, nil
	timed, grouped := false, false
	for i := range buckets {
		timed = timed || !math.IsNaN(buckets[i].Wall)
		grouped = grouped || buckets[i].N > 1
	}
	for i := range buckets {
		b := &buckets[i]
		s.Steps = append(s.Steps, api.Number(b.To))
		s.Values = append(s.Values, api.Number(b.Last))
		if timed {
			s.Wall = append(s.Wall, api.Number(b.Wall))
		}
		if grouped {
			s.Min, s.Max, s.Mean = append(s.Min, api.Number(b.Min)), append(s.Max, api.Number(b.Max)), append(s.Mean, api.Number(b.Mean()))
		}
		if smoothed {
			s.Smooth = append(s.Smooth, api.Number(b.Smooth))
		}
	}
}

// partOfSeries is the inverse of draw, for a series that is joined with another.
func partOfSeries(s *api.MetricSeries) metrics.Part {
	p := metrics.Part{N: int64(s.Count), Buckets: make([]metrics.Bucket, len(s.Steps))}
	each := uint32(1) // number of values per point
	if s.Min != nil && len(s.Steps) > 0 {
		each = max(2, uint32(s.Count/uint64(len(s.Steps))))
	}
	at := func(list []api.Number, i int) float64 {
		if i < len(list) {
			return float64(list[i])
		}
		return math.NaN()
	}
	first, span := float64(s.FirstStep), float64(s.LastStep-s.FirstStep)
	for i := range s.Steps {
		b := metrics.Bucket{From: at(s.Steps, i), To: at(s.Steps, i), Wall: at(s.Wall, i), Last: at(s.Values, i), N: each, Smooth: at(s.Smooth, i), End: int64(i + 1)}
		b.Min, b.Max, b.Sum = b.Last, b.Last, b.Last
		if s.Min != nil {
			b.Min, b.Max, b.Sum = at(s.Min, i), at(s.Max, i), at(s.Mean, i)*float64(each)
		}
		if span > 0 && each > 1 {
			b.End = int64(math.Round((b.To - first) / span * float64(p.N)))
		}
		if !math.IsNaN(b.Min) && !math.IsInf(b.Min, 0) {
			b.Finite = each
		}
		p.Buckets[i] = b
	}
	return p
}

// Limits for a single request.
const (
	MaxPoints = 20_000
)
