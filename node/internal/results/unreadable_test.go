package results

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/present"
)

// peaksEarly returns a program that is best in its first attempt, and then overwrites best.pt.
func peaksEarly(hooks bool) program {
	return program{
		Format: "printed", Counter: "epochs", Epochs: 6, Base: 1, Batches: 1, EvalEvery: 1, SaveEvery: 1,
		ForgetsBest: true, Hooks: hooks, scores: []float64{0.5, 0.9, 0.6, 0.6, 0.7, 0.6},
	}
}

// afterPeak is an odd number of lines, so that the attempt reports no results.
var afterPeak = []int{15}

// best returns the attempt of a run's best checkpoint, and whether the choice comes with a warning.
func (m *machine) best(id uint64) (attempt int, warns bool, err error) {
	picker := pick.Picker{View: m.View(), Charts: m.charts, Files: m.gate.ForUser("ana", false)}
	_, attempt, why, err := picker.Best(m.t.Context(), m.View().Experiment(id), &api.Ranking{Metric: "val_acc", Goal: "max"})
	warns = slices.ContainsFunc(why, func(x message.Message) bool { return x.Code() == "pick.files_missing" })
	return attempt, warns, err
}

func (m *machine) wantResult(id uint64, want float64, doubt string) {
	m.t.Helper()
	fixture.Must(m.t, m.charts.rereadOutdated(m.t.Context(), m.View(), nil))
	e := m.View().Experiment(id)
	got := curves.Stored(e, "val_acc", fsm.Max).Values["val_acc"]
	sentence := present.New(m.View()).Restart(e).Sentence
	for _, text := range []string{"may change", "no longer exist"} {
		if got != want || strings.Contains(sentence, text) != (text == doubt) {
			m.t.Fatalf("the result is %v, want %v and the doubt %q: %s", got, want, doubt, sentence)
		}
	}
}

func TestResultAndBestWaitForAnUnreachableAttempt(t *testing.T) {
	for _, hooks := range []bool{true, false} {
		m := newMachine(t)
		m.dirs.failing[1] = io.ErrClosedPipe
		id := m.train(peaksEarly(hooks), afterPeak).ID
		m.wantResult(id, 0.7, "may change")
		if _, _, err := m.best(id); err == nil {
			t.Error("a checkpoint was chosen without the values of attempt 1")
		}

		clear(m.dirs.failing)
		if attempt, warns, err := m.best(id); attempt != 1 || warns || err != nil {
			t.Errorf("after the return: attempt %d, warning %t, %v", attempt, warns, err)
		}
		m.wantResult(id, 0.9, "")

		// The values are now known, but the checkpoint is still that attempt's.
		m.dirs.failing[1] = io.ErrClosedPipe
		if _, _, err := m.best(id); err == nil {
			t.Error("a checkpoint was chosen without the files of attempt 1")
		}
		m.dirs.failing[1] = runs.ErrLost
		if _, warns, err := m.best(id); !warns || err != nil {
			t.Errorf("after the loss: warning %t, %v", warns, err)
		}
	}
}

func TestResultAndBestNameALostAttempt(t *testing.T) {
	for _, duringTheRun := range []error{runs.ErrLost, io.ErrClosedPipe} {
		m := newMachine(t)
		m.dirs.failing[1] = duringTheRun
		id := m.train(peaksEarly(true), afterPeak).ID
		m.dirs.failing[1] = runs.ErrLost
		if _, warns, err := m.best(id); !warns || err != nil {
			t.Errorf("warning %t, %v", warns, err)
		}
		m.wantResult(id, 0.7, "no longer exist")
	}
}

func TestAStartOverNeedsNoEarlierAttempt(t *testing.T) {
	m := newMachine(t)
	p := peaksEarly(true)
	m.dirs.failing[1] = io.ErrClosedPipe
	p.NeverLoads = true
	id := m.train(p, afterPeak).ID
	m.wantResult(id, 0.9, "")
	if attempt, warns, err := m.best(id); attempt != 0 || warns || err != nil {
		t.Errorf("attempt %d, warning %t, %v", attempt, warns, err)
	}
}
