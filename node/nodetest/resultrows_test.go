//go:build full

package nodetest_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// The state has the row of the guessed goal, and every node exports a long series completely.
func TestResultRowsAndExportOnAllNodes(t *testing.T) {
	t.Parallel()
	l, lab := twoMachines(t)
	id := l.submit("ana", `printf 'step,val_acc,val_f1\n1,5,3\n2,7,1\n3,6,2\n' > val.csv; (echo step,load; seq 25000 | sed 's/.*/&,&/') > load.csv`, api.AddRequest{GPUs: new(0)})
	l.WaitStatus(id, fsm.Completed)
	e := l.View().Experiment(id)
	if len(e.Results.Rows) != 1 {
		t.Fatalf("stored rows: %+v", e.Results.Rows)
	}
	want := map[string]map[string]float64{"val_acc": {"val_acc": 7, "val_f1": 1}, "val_f1": {"val_acc": 5, "val_f1": 3}}
	row := curves.Expand(&e.Results.Rows[0], e.Results.Metrics)
	if diff := cmp.Diff(want[row.Metric], row.Values); diff != "" {
		t.Errorf("stored row (-want +got):\n%s", diff)
	}
	for _, n := range lab.Nodes {
		c := n.Client()
		n.WaitStatus(id, fsm.Completed)
		m, err := c.Metrics(t.Context(), id, 0, 100, "load")
		if err != nil || len(m.Series) != 1 {
			t.Fatal(m, err)
		}
		s := &m.Series[0]
		if err := c.CompleteSeries(t.Context(), id, 0, s); err != nil || len(s.Values) != 25000 || !slices.Equal(s.Steps, s.Values) {
			t.Errorf("exported %d values, %v", len(s.Values), err)
		}
	}
}

func TestShippedLogGivesNoResult(t *testing.T) {
	t.Parallel()
	l, _ := twoMachines(t)
	code := ship(t, l.Client(), "", map[string]string{"log.csv": "epoch,val_acc\n1,0.980\n2,0.990\n"})
	for _, script := range []string{
		`printf '1,0.5\n2,0.6\n' >> log.csv`,
		`printf 'epoch,val_acc\n1,0.98\n2,0.99\n3,0.5\n4,0.6\n' > log.csv`,
	} {
		added, err := l.Client().Add(t.Context(), api.AddRequest{Command: []string{"sh", "-c", script}, Code: code, GPUs: new(0)})
		if err != nil {
			t.Fatal(err)
		}
		if got := l.WaitStatus(added.Experiments[0].ID, fsm.Completed).Metrics["val_acc"]; got.Min != 0.5 || got.Max != 0.6 {
			t.Errorf("%s: %+v", script, got)
		}
	}
}
