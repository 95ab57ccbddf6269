package curves

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// ReadSeries returns the requested series of a run whose files are on this machine.
func ReadSeries(run *metrics.Run, q MetricsRequest) (Curves, error) {
	var out Curves
	var all []metrics.Series
	if q.History {
		h, err := run.History()
		if err != nil {
			return Curves{}, fmt.Errorf("read series: %w", err)
		}
		all = h.Series
		out.Attempts = h.Attempts
		if h.Printed {
			out.AddNote(message.New("metrics.files_lack_earlier"))
		}
		for _, warning := range h.Warnings {
			out.AddNote(warning)
		}
	} else {
		all = run.Series()
	}
	names := make([]string, len(all))
	for i := range all {
		if all[i].File != SystemFile {
			names[i] = all[i].Key
		}
	}
	splits := metricname.Splits(names)
	for _, of := range q.Rows {
		row, err := readRow(run, all, splits, of)
		if row != nil && err == nil && q.Peaks {
			row.Peaks, err = run.Peaks(all, of.Metric, of.Goal)
		}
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
		if (s.File == SystemFile) != q.System || (len(q.Keys) > 0 && !slices.Contains(q.Keys, s.Key)) {
			continue
		}
		one := SumSeries(&s)
		one.Split = fsm.Split(splits[i])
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
	if !q.System {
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
		Key: s.Key, File: s.File, Count: uint64(s.All.N), Gaps: uint64(s.Gaps), InEpochs: !s.Stepped,
		BestSoFar: s.BestSoFar, Partial: s.Partial,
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
	s.Steps = nil
	s.Values = nil
	s.Wall = nil
	s.Min = nil
	s.Max = nil
	s.Mean = nil
	s.Smooth = nil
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
			s.Min = append(s.Min, api.Number(b.Min))
			s.Max = append(s.Max, api.Number(b.Max))
			s.Mean = append(s.Mean, api.Number(b.Mean()))
		}
		if smoothed {
			s.Smooth = append(s.Smooth, api.Number(b.Smooth))
		}
	}
}

// Limits for a single request.
const (
	MaxPoints = 20_000
)
