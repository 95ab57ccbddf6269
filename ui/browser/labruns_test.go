//go:build full

package browser

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

type chartsOf struct{ l *lab }

func (c chartsOf) Metrics(_ context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	c.l.Lock()
	defer c.l.Unlock()
	if run := c.l.runs[q.Attempt.Token]; run != nil {
		return curves.ReadSeries(run, q)
	}
	all, found := c.l.series[q.Attempt.Token]
	if !found {
		return curves.Curves{}, fmt.Errorf("read metrics: %w", fs.ErrNotExist)
	}
	var out []api.MetricSeries
	for _, s := range all {
		if q.Training > 0 {
			if s.Training != q.Training {
				continue
			}
			s.Key = strings.TrimPrefix(s.Key, fmt.Sprintf("#%d/", s.Training))
			s.Training = 0
		}
		if (len(q.Keys) == 0 || slices.Contains(q.Keys, s.Key)) && (s.File == curves.SystemFile) == q.System {
			if q.Points == 0 {
				s.Steps = nil
				s.Values = nil
				s.Wall = nil
				s.Min = nil
				s.Max = nil
				s.Mean = nil
			}
			out = append(out, s)
		}
	}
	return curves.Curves{Series: out}, nil
}

// History returns 240 samples over the given hours. The newest matches the machine's current
// health.
func (c chartsOf) History(_ context.Context, node string, hours int) (api.History, error) {
	c.l.Lock()
	defer c.l.Unlock()
	h := api.History{}
	const points = 240
	now := time.Now().Unix()
	for i := range points {
		h.Times = append(h.Times, api.Number(now-int64((points-1-i)*hours*3600/points)))
		h.CPU, h.Memory = append(h.CPU, api.Number(20+i%7)), append(h.Memory, 8<<30)
	}
	for _, g := range c.l.devices[node].GPUs {
		x := api.GPUHistory{UUID: g.UUID, Index: g.Index, Name: g.Name}
		for i := range points {
			wave := math.Sin(float64(i)/3+float64(g.Index))*0.08 + 0.04*math.Sin(float64(i)*1.9)
			x.Utilization = append(x.Utilization, api.Number(min(100, g.Utilization*(0.92+wave))))
			x.MemoryUsed = append(x.MemoryUsed, api.Number(g.MemoryUsed))
			x.Temperature = append(x.Temperature, api.Number(g.Temperature*(0.97+wave/4)))
			x.Power = append(x.Power, api.Number(g.Power*(0.93+wave)))
		}
		h.GPUs = append(h.GPUs, x)
	}
	return h, nil
}

func (c chartsOf) Reindex(context.Context, string) (api.Reindexed, error) {
	return api.Reindexed{}, nil
}

func (c chartsOf) Progress(_ context.Context, ids []uint64) map[uint64]api.Progress {
	c.l.Lock()
	defer c.l.Unlock()
	out := map[uint64]api.Progress{}
	for _, id := range ids {
		if p, found := c.l.progress[id]; found {
			out[id] = p
		}
	}
	return out
}

// curve returns a series that decreases from one value to another.
func curve(key string, points int, from, to float64) api.MetricSeries {
	s := api.MetricSeries{Key: key, File: "metrics.csv", Count: uint64(points)}
	for i := range points {
		x := float64(i) / float64(max(points-1, 1))
		v := to + (from-to)*math.Exp(-4*x) + (from-to)*0.02*math.Sin(float64(i)*1.7)
		s.Steps, s.Values = append(s.Steps, api.Number(i)), append(s.Values, api.Number(v))
	}
	s.Last = s.Values[points-1]
	s.LastStep = s.Steps[points-1]
	return s
}

// Follow reads from the map and waits by polling, as a node does.
func (f runsOf) Follow(ctx context.Context, run runs.Ref, _ string, q runs.Part) (runs.Chunk, error) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for until := time.Now().Add(5 * time.Second); ; {
		open := f.l.state.View().Attempt(run.Token).Open()
		f.l.Lock()
		out := f.l.output[run.Token]
		f.l.Unlock()
		size := int64(len(out))
		from := q.From
		if from < 0 {
			from = max(0, size+from)
		}
		from = min(from, size)
		data := out[from:min(size, from+int64(min(q.Most, 1<<20)))]
		if !q.Wait || len(data) > 0 || !open || time.Now().After(until) {
			return runs.Chunk{Data: slices.Clone(data), From: from, Next: from + int64(len(data)), Size: size, Ended: !open}, nil
		}
		select {
		case <-ctx.Done():
			return runs.Chunk{}, ctx.Err()
		case <-tick.C:
		}
	}
}
