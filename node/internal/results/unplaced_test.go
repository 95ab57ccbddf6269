package results

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/pick"
)

// unplaced returns a program whose values have no position of their own.
func unplaced(hooks bool) program {
	p := peaksEarly(hooks)
	p.Counter = "rows"
	return p
}

func TestTheFirstBatchesPrecedeTheFirstEpochThatIsNamed(t *testing.T) {
	m := newMachine(t)
	p := unplaced(true)
	p.Batches = 3
	p.EpochLast = "alone"
	p.Greets = "Beginning training from epoch NEXT"
	for _, kills := range [][]int{nil, {14}} {
		e := m.train(p, kills)
		if got := m.report(e, false).Curves["train_loss"]; !strings.HasPrefix(got, "[0 0 0 1 1 1 2 2 2 3 ") {
			t.Errorf("killed after %v lines: %s", kills, got)
		}
		if row := e.Results.Rows[0]; len(row.Values) != 2 {
			t.Errorf("killed after %v lines, the best step lacks the loss: %+v", kills, row)
		}
	}
}

func TestTheBestStepHasTheLossOfItsOwnLine(t *testing.T) {
	m := newMachine(t)
	p := unplaced(false)
	p.Batches = 3
	p.Loss = "early"
	p.Saving = "Epoch SAVED train_loss=0.7 val_acc=0.95"
	if got := curves.Stored(m.train(p, nil), "val_acc", fsm.Max); got == nil || got.Values["train_loss"] != 0.7 {
		t.Errorf("%+v", got)
	}
}

func TestOccasionalEpochsAreNoPositions(t *testing.T) {
	saves, reduces := unplaced(false), unplaced(false)
	saves.Saving = "Snapshot of epoch SAVED"
	saves.SaveEvery = 2
	saves.Base = 0
	reduces.Reduces = []int{3, 5}
	for _, p := range []program{saves, reduces} {
		for _, p.Loss = range []string{"", "never"} {
			m := newMachine(t)
			silent := p
			silent.Saving = ""
			silent.Reduces = nil
			want := m.report(m.train(silent, nil), true)
			for _, kills := range [][]int{nil, {10}, {10, 10}, {18}} {
				if diff := cmp.Diff(want, m.report(m.train(p, kills), true), cmp.AllowUnexported(report{})); diff != "" {
					t.Errorf("%+v, killed after %v lines:\n%s", p, kills, diff)
				}
			}
		}
	}
}

// Without positions, losses and hooks, only its time shows that a score is that of the load.
func TestAScoreThatComesTooSoonIsNotNew(t *testing.T) {
	m := newMachine(t)
	p := unplaced(false)
	p.Loss = "never"
	p.Announces = "Loaded last.pt, val_acc 0.95"
	want := m.report(m.train(p, nil), true)
	for _, kill := range []int{10, 14, 18} {
		if diff := cmp.Diff(want, m.report(m.train(p, []int{kill}), true), cmp.AllowUnexported(report{})); diff != "" {
			t.Errorf("killed after %d lines:\n%s", kill, diff)
		}
	}
}

// After its peak, the score is closer to the first one than to that of the save.
func TestAFallingScoreProvesNoStartOver(t *testing.T) {
	m := newMachine(t)
	p := unplaced(false)
	p.Loss = "never"
	if got := m.report(m.train(p, []int{10}), true); got.Result != 0.9 || got.BestHas != 0.9 {
		t.Errorf("resumed: %+v", got)
	}
	p.NeverLoads, p.Noisy = true, true
	if got := m.report(m.train(p, []int{14}), false); got.Curves["val_acc"] != "[1 2 3 4 5 6]" {
		t.Errorf("started over: %+v", got)
	}
}

func TestTheScoreOfALoadReplacesAnInterruptedEvaluation(t *testing.T) {
	for _, hooks := range []bool{false, true} {
		m := newMachine(t)
		p := unplaced(hooks)
		p.SavesFirst = true
		p.DiesEvaluating = 3
		p.Announces = "Loaded last.pt, val_acc SCORE"
		if got := m.report(m.train(p, []int{1000}), true).Curves["val_acc"]; !strings.HasSuffix(got, "[0.5 0.9 0.6 0.6 0.7 0.6]") {
			t.Errorf("hooks %v: %s", hooks, got)
		}
	}
}

// The program may test averaged weights under the same name, and that may be its best score.
func TestAFinalTestIsNoScoreOfTheLoad(t *testing.T) {
	m := newMachine(t)
	p := unplaced(true)
	p.Ends = "val_acc: 0.95"
	p.DiesTesting = true
	if e := m.train(p, []int{1000}); e.Attempts != 2 || e.Results.Find("val_acc").Max != 0.95 {
		t.Errorf("%d attempts: %+v", e.Attempts, e.Results)
	}
}

// A score that precedes its epoch's line has the number of the epoch before, whose file lacks it.
func TestTimesOutrankTheNumberInAName(t *testing.T) {
	for _, hooks := range []bool{false, true} {
		m := newMachine(t)
		p := unplaced(hooks)
		p.EpochLast = "loss"
		p.Numbered = true
		p.NoBest = true
		p.SaveEvery = 2
		p.scores = []float64{0.5, 0.6, 0.9, 0.6, 0.7, 0.6}
		e := m.train(p, nil)
		picker := pick.Picker{View: m.View(), Charts: m.charts, Files: m.gate.ForUser("ana", false)}
		if name, _, why, err := picker.Best(t.Context(), e, &api.Ranking{Metric: "val_acc", Goal: "max"}); err == nil {
			t.Errorf("hooks %v: the best epoch was not saved, but got %s: %v", hooks, name, why)
		}
	}
}
