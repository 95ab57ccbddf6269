//go:build integration

package main

import (
	"encoding/json"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// frameworkVerdict is the best step according to the framework that trained a run.
type frameworkVerdict struct {
	Metric, Checkpoint string
	Value, Step, Epoch float64
	Row                map[string]float64
	// Values are those of the goal in each epoch.
	Values []float64
}

func verdictOf(t *testing.T, c *client.Client, id uint64) (v frameworkVerdict) {
	t.Helper()
	file, _, err := c.OpenFile(t.Context(), client.FilesQuery{ID: id}, "code/verdict", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := json.NewDecoder(file).Decode(&v); err != nil {
		t.Fatal(err)
	}
	return v
}

// TestLibrariesAgreeOnTheBest runs sweeps in which the training loss, the test loss and the
// last value each favor another run or step than the validation loss does. Nobody names a goal.
func TestLibrariesAgreeOnTheBest(t *testing.T) {
	environment := needs.Frameworks(t)
	l := newLab(t, 2, "--cpu-slots", "1")
	m := l.machines[0]
	near := func(got api.Number, want float64) bool { return math.Abs(float64(got)-want) <= 1e-6*max(1, want) }
	for _, script := range []string{"with_lightning.py", "with_trainer.py"} {
		t.Run(script, func(t *testing.T) {
			id := m.added(t, "--gpus", "0", "--project", script, "--code", "testdata/best", "--python", environment,
				"--env", "OMP_NUM_THREADS=1", "--set", "lr=[0.001, 0.012, 0.1]", "--", "python", script, "{lr}")
			sweep, err := strconv.ParseUint(id, 10, 64)
			l.must(err)
			for run := sweep; run < sweep+3; run++ {
				if out, errs, code := m.cvlabWithin(10*time.Minute, "logs", "--follow", strconv.FormatUint(run, 10)); code != 0 {
					t.Fatalf("exit code %d\n%s%s", code, out, errs)
				}
			}
			table, err := m.client().SweepResults(t.Context(), sweep, 10)
			l.must(err)
			if len(table.Runs) != 3 || table.Runs[0].ID != sweep+1 {
				t.Fatalf("want the second of three runs first: %+v", table)
			}
			previous := 0.0
			for i, run := range table.Runs {
				want := verdictOf(t, m.client(), run.ID)
				got := run.Result
				if want.Value < previous {
					t.Errorf("run %d has rank %d, but the framework found it better than the one before", run.ID, i+1)
				}
				previous = want.Value
				if got == nil || got.Ranking.Metric != want.Metric || got.Ranking.Goal != "min" || got.Partial ||
					!near(got.Value, want.Value) || !near(got.Step, want.Step) || !near(got.Epoch, want.Epoch) {
					t.Fatalf("run %d: result %+v, want %+v", run.ID, got, want)
				}
				for name, value := range want.Row {
					if !near(got.Values[name], value) {
						t.Errorf("run %d: %s at the best step is %v, want %v: %+v", run.ID, name, got.Values[name], value, got)
					}
				}
				if p := l.get(m, run.ID).Progress; p == nil || p.Fraction != 1 {
					t.Errorf("run %d: progress %+v, want 100 %%", run.ID, p)
				}
			}
			checkpoint := verdictOf(t, m.client(), sweep+1).Checkpoint
			m.expect(t, 0, []string{"run", "--follow", "--gpus", "0", "--file", "model=sweep:" + id + ":best", "--", "test", "-e", "model"}, checkpoint)
		})
	}
}
