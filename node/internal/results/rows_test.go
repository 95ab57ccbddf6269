package results

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// attempts runs an experiment whose attempts write the given files, each resuming from the last.
func attempts(t *testing.T, files ...map[string]string) (*machine, *fsm.Experiment) {
	t.Helper()
	m := newMachine(t)
	id := m.submit()
	var resumed *fsm.Resumed
	for _, written := range files {
		a := m.start(id, resumed)
		for name, text := range written {
			m.write(a, name, strings.ReplaceAll(text, " ", "\n")+"\n")
		}
		m.publish(a, 1, time.Time{})
		m.interrupt(a)
		resumed = &fsm.Resumed{Token: a.Token, Seq: 1}
	}
	return m, m.View().Experiment(id)
}

func TestRowsHoldTheValuesOfTheBestStep(t *testing.T) {
	type files = map[string]string
	for name, c := range map[string]struct {
		attempts []files
		want     string
	}{
		"the first of equal values": {
			[]files{{"a.csv": "step,val_acc,test_acc 1,5,1 2,7,2 3,7,3"}},
			"step 2: test_acc=2 val_acc=7",
		},
		"no value of another evaluation": {
			[]files{{"a.csv": "step,val_acc,test_acc 10,5,1 20,7,nan 30,6,3"}},
			"step 20: val_acc=7",
		},
		"a loss at its own interval": {
			[]files{{"a.csv": "step,loss,val_acc 50,9, 60,,5 100,8, 120,,7 150,7, 180,,6"}},
			"step 120: loss=8 val_acc=7",
		},
		"no loss since the previous evaluation": {
			[]files{{"a.csv": "step,loss,val_acc 50,9, 60,,5 120,,7 150,7, 180,,6"}},
			"step 120: val_acc=7",
		},
		"a step for each call": {
			[]files{{"a.csv": "step,loss,val_acc,test_acc 0,9,, 1,,5, 2,,,1 3,8,, 4,,7, 5,,,2 6,7,, 7,,6, 8,,,3"}},
			"step 4: loss=8 test_acc=2 val_acc=7",
		},
		"an evaluation before training": {
			[]files{{"a.csv": "step,loss,val_acc 0,,1 1,9, 2,,7 3,8, 4,,6"}},
			"step 2: loss=9 val_acc=7",
		},
		"batches in one file and epochs in another": {
			[]files{{"a.csv": "epoch,step,loss 1,1,9 1,2,8 2,3,7 2,4,6 3,5,5 3,6,4", "b.csv": "epoch,val_acc 1,5 2,7 3,6"}},
			"step 2 epoch 2: loss=6 val_acc=7",
		},
		"axes that cannot be matched": {
			[]files{{"a.csv": "step,loss 1,9 2,8 500,7", "b.csv": "epoch,val_acc 1,5 2,7 3,6"}},
			"step 2 epoch 2: val_acc=7",
		},
		"an evaluation repeated after training": {
			[]files{{"a.csv": "step,val_acc,val_f1 10,5,1 20,7,2 20,5,1"}},
			"step 20: val_acc=7 val_f1=2",
		},
		"a final test": {
			[]files{{"a.csv": "step,val_acc,test_acc 9,7, 19,6, 20,,4"}},
			"step 9: test_acc=4(final) val_acc=7",
		},
		"a test before training": {
			[]files{{"a.csv": "step,val_acc,test_acc 0,,4 9,7, 19,6,"}},
			"step 9: val_acc=7",
		},
		"in an earlier attempt": {
			[]files{{"a.csv": "step,loss,val_acc 1,9,5 2,8,7 3,7,6 4,1,9"}, {"a.csv": "step,loss,val_acc,test_acc 4,6,7, 5,5,6,4"}},
			"step 2: loss=8 test_acc=4(final) val_acc=7",
		},
		"after a placeholder at step 0": {
			[]files{{"a.csv": "step,params,loss,val_acc 0,3,, 1,,9,5 2,,8,7 3,,7,6"}, {"a.csv": "step,params,loss,val_acc 0,3,, 4,,6,"}},
			"step 2: loss=8 val_acc=7",
		},
	} {
		m, e := attempts(t, c.attempts...)
		row := new(curves.Rows).Fill(t.Context(), m.charts, m.View(), []*fsm.Experiment{e}, "val_acc", fsm.Max)[e]
		if row == nil {
			t.Errorf("%s: no row", name)
			continue
		}
		got := fmt.Sprint("step ", row.Step)
		if !math.IsNaN(row.Epoch) {
			got += fmt.Sprint(" epoch ", row.Epoch)
		}
		got += ":"
		for _, key := range slices.Sorted(maps.Keys(row.Values)) {
			if key == "epoch" || key == "params" {
				continue
			}
			if got += fmt.Sprintf(" %s=%v", key, row.Values[key]); slices.Contains(row.Final, key) {
				got += "(final)"
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// Pages hold every value of a resumed run, and may be requested under an earlier name.
func TestPagesOfValues(t *testing.T) {
	m, e := attempts(t, map[string]string{"a.csv": "step,val/acc 1,1 2,2 2,3 3,0"}, map[string]string{"a.csv": "step,val/acc 3,4 4,5"})
	var got []api.Number
	for offset := int64(0); offset < 8; offset += 2 {
		q := curves.MetricsRequest{Attempt: m.View().Attempt(e.Token), Keys: []string{"acc"}, From: math.Inf(-1), To: math.Inf(1), Points: 2, Offset: &offset}
		page, err := curves.Joined(t.Context(), m.charts, q)
		if err != nil || len(page.Series) != 1 {
			t.Fatal(page, err)
		}
		s := page.Series[0]
		if s.Key != "acc" || s.Name != "val/acc" || s.Split != fsm.SplitValidation || s.Count != 5 || s.Min != nil {
			t.Errorf("offset %d: %+v", offset, s)
		}
		got = append(got, s.Values...)
	}
	if !slices.Equal(got, []api.Number{1, 2, 3, 4, 5}) {
		t.Errorf("got %v", got)
	}
}

func TestAFormerNameLastsUntilTheRaise(t *testing.T) {
	m := newMachineAt(t, fsm.Floor)
	a := m.start(m.submit(), nil)
	m.write(a, "a.csv", "step,G_loss\n1,5\n2,3\n3,4\n")
	stored := fsm.Results{Metrics: []fsm.Metric{{Name: "G_loss", Former: []string{"loss.1"}}}}
	m.commit(&fsm.Measure{Node: fixture.NodeA, Runs: []fsm.Measured{{Token: a.Token, Results: stored}}})

	if got := m.charts.Final(t.Context(), a.Token, fsm.ClassCompleted).Renamed("loss.1"); got == nil || got.Name != "G_loss" {
		t.Errorf("in the new results, loss.1 stands for %+v, want G_loss", got)
	}
	// This is the row by which :best selects a checkpoint.
	goal := curves.GoalOf(m.View().Experiment(a.Experiment), "loss.1", fsm.Min)
	row, _, err := curves.ComputeRow(t.Context(), m.charts, curves.Everything(a), goal)
	if err != nil || row == nil || row.Step != 2 {
		t.Errorf("the row of loss.1 is %+v, %v, want step 2", row, err)
	}
}
