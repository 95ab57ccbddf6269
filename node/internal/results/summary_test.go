package results

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

func TestSummaryKeepsGoalsAndLosses(t *testing.T) {
	nan := api.Number(math.NaN())
	all := []api.MetricSeries{
		{Key: "train/total_loss", Count: 2, Diverged: new(api.Number(2))},
		{Key: "sparsity", Count: 2},
		{Key: "val_f1", Count: 2, Gaps: 2, Last: nan, Least: nan, Most: nan},
	}
	for i := range 30 {
		all = append(all, api.MetricSeries{Key: fmt.Sprint("val_acc_", i), Count: 2})
	}
	set := []curves.Goal{{Metric: "Sparsity", Goal: fsm.Max}}
	r, goals := summary(all, printed.Progress{}, set)
	names := r.Names()
	if len(names) != fsm.MaxMetrics || !slices.Contains(names, "sparsity") || slices.Contains(names, "val_f1") || r.DivergedLoss() == nil {
		t.Errorf("stored %q", names)
	}
	if len(goals) != 2 || goals[0].Metric != "sparsity" || !slices.Contains(names, goals[1].Metric) {
		t.Errorf("goals %v", goals)
	}
}

func TestStoredMetricsGiveTheSameGuess(t *testing.T) {
	all := []api.MetricSeries{
		{Key: "val_iou", Count: 5, LastStep: 5}, // constant
		{Key: "accuracy", Count: 5, Most: 1}, {Key: "training_accuracy", Count: 5, Most: 1},
	}
	for i := range 30 {
		all = append(all, api.MetricSeries{Key: fmt.Sprint("test_acc_", i), Count: 5, Most: 1})
	}
	r, _ := summary(all, printed.Progress{}, nil)
	if got, want := fsm.GuessRanking(r), fsm.GuessRanking(unabridged(all)); got != want || got.Metric != "accuracy" {
		t.Errorf("the stored metrics give %+v, and all give %+v", got, want)
	}
}

func TestGuessOfPrintedSeries(t *testing.T) {
	series := func(key string, count uint64) api.MetricSeries {
		return api.MetricSeries{Key: key, File: api.OutputFile, Count: count, InEpochs: true, LastStep: 9, Most: 1}
	}
	classes := []api.MetricSeries{series("loss", 10), series("val_IoU_a", 10), series("val_IoU_b", 10)}
	for i := range 17 {
		classes = append(classes, series(fmt.Sprint("val_loss_", i), 10), series(fmt.Sprint("val_IoU_someclass", i), 10))
	}
	for name, c := range map[string]struct {
		all      []api.MetricSeries
		metric   string
		fallback bool
	}{
		"per epoch":                  {[]api.MetricSeries{series("loss", 10), series("acc", 10)}, "acc", false},
		"per batch":                  {[]api.MetricSeries{series("loss", 90), series("acc", 90)}, "acc", true},
		"per batch, and evaluations": {[]api.MetricSeries{series("loss", 90), series("acc", 90), series("mae", 10)}, "mae", false},
		"more classes than fit":      {classes, "val_loss_0", false},
	} {
		r, _ := summary(c.all, printed.Progress{}, nil)
		if got := fsm.GuessRanking(r); got.Metric != c.metric || got.Fallback != c.fallback {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// If the best value is only known from the state, so is its row.
func TestRecallKeepsRowsWithTheirValues(t *testing.T) {
	results := func(best, loss fsm.Real) *fsm.Results {
		return &fsm.Results{
			Metrics: []fsm.Metric{{Name: "acc", Max: best}, {Name: "loss"}},
			Rows:    []fsm.Row{{Metric: "acc", Goal: fsm.Max, Step: best, Values: []fsm.Real{best, loss}}},
		}
	}
	for name, c := range map[string]struct {
		earlier *fsm.Results
		want    []fsm.Row
	}{
		"worse":          {results(4, 1), results(5, 2).Rows},
		"equal":          {results(5, 1), results(5, 1).Rows},
		"better, no row": {&fsm.Results{Metrics: results(6, 1).Metrics}, []fsm.Row{}},
	} {
		r := results(5, 2)
		recall(r, c.earlier)
		if diff := cmp.Diff(c.want, r.Rows); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
