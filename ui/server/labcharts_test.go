package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

type chartsOf struct{ l *lab }

func (f chartsOf) Reindex(_ context.Context, node string) (api.Reindexed, error) {
	if node == nodeB {
		return api.Reindexed{}, errors.New("dial: refused")
	}
	return api.Reindexed{Runs: 3, Series: 12, Changed: 1}, nil
}

func (f chartsOf) History(_ context.Context, node string, hours int) (api.History, error) {
	if node == nodeB {
		return api.History{}, errors.New("dial: refused")
	}
	return api.History{Times: []api.Number{api.Number(hours)}, GPUs: []api.GPUHistory{{UUID: gpuA, Utilization: []api.Number{50}}}}, nil
}

// Metrics reads from the map. Attempts on nodeB are unreachable.
func (f chartsOf) Metrics(_ context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	f.l.mu.Lock()
	defer f.l.mu.Unlock()
	if q.Attempt.Node == nodeB {
		return curves.Curves{}, errors.New("dial: refused")
	}
	all, found := f.l.series[q.Attempt.Token]
	if !found {
		return curves.Curves{}, fmt.Errorf("read metrics: %w", fs.ErrNotExist)
	}
	var list []api.MetricSeries
	for _, s := range all {
		if len(q.Keys) == 0 || slices.Contains(q.Keys, s.Key) {
			s.Values = s.Values[:min(len(s.Values), q.Points)]
			list = append(list, s)
		}
	}
	return curves.Curves{Series: list}, nil
}

// Progress reports that experiment 1 is half done.
func (f chartsOf) Progress(_ context.Context, ids []uint64) map[uint64]api.Progress {
	if id := f.l.stalled; slices.Contains(ids, id) {
		return map[uint64]api.Progress{id: {Stall: &api.Stall{Sentence: "no progress"}}}
	}
	if slices.Contains(ids, 1) {
		return map[uint64]api.Progress{1: {Epoch: 5, Epochs: 10, Fraction: 0.5}}
	}
	return nil
}
