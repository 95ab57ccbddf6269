package results

import (
	"math"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

func TestSearchWaitsForAValidationMetric(t *testing.T) {
	loss := api.MetricSeries{Key: "loss", Count: 4}
	nan := api.Number(math.NaN())
	for name, c := range map[string]struct {
		other    api.MetricSeries
		fraction float64
		want     string
	}{
		"validation has run":      {api.MetricSeries{Key: "val_acc", Count: 4, Gaps: 3}, 0.2, "val_acc"},
		"validation is still NaN": {api.MetricSeries{Key: "val_acc", Count: 4, Gaps: 4, Last: nan, Least: nan, Most: nan}, 0.2, ""},
		"no validation yet":       {api.MetricSeries{Key: "lr", Count: 4}, 0.2, ""},
		"a test may still follow": {api.MetricSeries{Key: "lr", Count: 4}, 0.6, ""},
		"no split at all":         {api.MetricSeries{Key: "psnr", Count: 4}, 0.6, "psnr"},
		"no change yet":           {api.MetricSeries{Key: "val_acc", Count: 4, LastStep: 4}, 0.6, ""},
	} {
		b := &fsm.Batch{Spec: fsm.Spec{Project: "p", Search: &fsm.Search{}}}
		s, _ := settled(fsm.New().View(), b, []api.MetricSeries{loss, c.other}, printed.Progress{Epoch: 4, Epochs: 20, Fraction: c.fraction}, false)
		if s.Metric != c.want {
			t.Errorf("%s: the search uses %q, want %q", name, s.Metric, c.want)
		}
	}
}

// While a goal is a former name, new trials must rank by the same metric as the earlier ones.
func TestFormerGoalFindsItsMetricUntilItIsMigrated(t *testing.T) {
	f := fixture.EmptyReplica(t)
	f.Must(&fsm.Found{Version: fsm.Floor, Cluster: "c", Name: "lab", Node: fixture.Machine(fixture.NodeA, "a")})
	f.Must(&fsm.SetProject{Name: "p", Metric: new("acc"), Goal: new(fsm.Max)})
	f.Must(&fsm.Import{
		Node: fixture.NodeA, Origin: "o", Spec: fsm.Spec{Project: "p"}, StartedAt: simulationStart, EndedAt: simulationStart, Class: fsm.ClassCompleted,
		Results: &fsm.Results{Metrics: []fsm.Metric{{Name: "top1_acc", Former: []string{"acc"}}}},
	})
	all := []api.MetricSeries{{Key: "top1_acc", Count: 4}, {Key: "val_f1", Count: 3}}
	b := &fsm.Batch{Spec: fsm.Spec{Project: "p", Search: &fsm.Search{}}}
	if s, values := settled(f.View(), b, all, printed.Progress{}, true); s.Metric != "acc" || values != 4 {
		t.Errorf("the search uses %q, with %d values", s.Metric, values)
	}
}

func TestOneNaNDoesNotStopATrial(t *testing.T) {
	for since, want := range map[api.Number]bool{10: false, 8: true} {
		all := []api.MetricSeries{{Key: "val_acc", LastStep: 10}, {Key: "loss", Last: api.Number(math.NaN()), LastStep: 10, Diverged: &since}}
		if got := lossDiverged(all); got != want {
			t.Errorf("NaN from step %v to 10: diverged is %v", since, got)
		}
	}
}
