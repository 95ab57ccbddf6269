package results

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestReindexKeepsNames(t *testing.T) {
	all := []api.MetricSeries{
		{Key: "G_loss", Former: []string{"loss.1"}, Count: 2, Last: 1, Least: 1, Most: 2},
		{Key: "fold0/dice", File: "fold0/a.csv", Count: 1, Last: 3, Least: 3, Most: 3},
		{Key: "eval/AP", Count: 2, Last: 5, Least: 4, Most: 5},
		{Key: "train/acc", Count: 2, Last: 7, Least: 6, Most: 7},
		{Key: "val/acc", Count: 2, Last: 9, Least: 9, Most: 9},
	}
	known := &fsm.Results{Metrics: []fsm.Metric{
		{Name: "loss.1", Last: 1, Min: 1, Max: 2},
		{Name: "fold0/a.csv:dice", Last: 3, Min: 3, Max: 3},
		{Name: "eval/copypaste", Last: 5, Min: 4, Max: 5},
		{Name: "acc", Last: 7, Min: 6, Max: 7},
		{Name: "momentum", Last: 9, Min: 9, Max: 9},
	}}
	got, _ := summary(all, printed.Progress{}, fsm.Newest, nil)
	want := []api.Rename{
		{From: "loss.1", To: "G_loss", Runs: 1},
		{From: "fold0/a.csv:dice", To: "fold0/dice", Runs: 1},
		{From: "eval/copypaste", To: "eval/AP", Runs: 1},
		{From: "acc", To: "train/acc", Runs: 1},
		{From: "momentum", Runs: 1},
	}
	if diff := cmp.Diff(want, keepNames(got, known, all, fsm.Newest)); diff != "" {
		t.Errorf("renames (-want +got):\n%s", diff)
	}
	for _, r := range want[:3] {
		if m := got.Renamed(r.From); m == nil || m.Name != r.To {
			t.Errorf("%s is now %+v, want %s", r.From, m, r.To)
		}
	}
	if m := got.Renamed("acc"); m != nil {
		t.Errorf("acc is %s in lists, but val/acc in charts", m.Name)
	}

	again, _ := summary(all, printed.Progress{}, fsm.Newest, nil)
	if renames := keepNames(again, got, all, fsm.Newest); renames != nil || !again.Equal(got) {
		t.Errorf("a second reindex gives %+v and %+v", renames, again)
	}
	older, _ := summary(all, printed.Progress{}, fsm.Version18, nil)
	keepNames(older, known, all, fsm.Version18)
	if slices.ContainsFunc(older.Metrics, func(m fsm.Metric) bool { return m.Former != nil }) {
		t.Errorf("an older cluster gets %+v", older)
	}
}
