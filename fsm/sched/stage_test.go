package sched_test

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// wrote reports the size of a running experiment's files.
func (w *world) wrote(id, size uint64) {
	a := w.current(id)
	w.do(&fsm.ReportSizes{Node: a.Node, Runs: []fsm.RunSize{{Token: a.Token, Bytes: size}}})
}

// retryWith fails a running experiment that has written size bytes, and retries it.
func (w *world) retryWith(id, size uint64) {
	w.wrote(id, size)
	w.end(id, fsm.ClassUserError)
	w.do(&fsm.Retry{Experiments: []uint64{id}})
	w.settle()
}

// staged reports a complete copy. The state rejects it unless that machine was asked.
func (w *world) staged(id uint64, node string) {
	w.t.Helper()
	w.do(&fsm.Stage{Token: w.current(id).Token, Nodes: []string{node}, Done: true})
	w.settle()
}

func TestWhatIsNotStaged(t *testing.T) {
	clean := gpus(1)
	clean.Resume = fsm.ResumeClean
	for name, c := range map[string]struct {
		spec fsm.Spec
		size uint64
	}{"small": {gpus(1), fsm.MinStaged - 1}, "clean": {clean, gib}, "CPU": {gang(1, 0), gib}} {
		t.Run(name, func(t *testing.T) {
			w := trainingLab(t, 1, 1)
			w.retryWith(w.add("ana", c.spec), c.size)
			w.wantRunning(1)
		})
	}
}

func TestARunKeepsItsTurnWhileItsFilesAreStaged(t *testing.T) {
	w := trainingLab(t, 2)
	first := gpus(2)
	first.Priority = fsm.High
	w.retryWith(w.add("ana", first), 20*gib)
	w.add("bob", gpus(2), gpus(1), limited(1, time.Minute))
	w.wantRunning(4) // it ends before the copy
	w.end(4, fsm.ClassCompleted)
	w.staged(1, "gpu1")
	w.wantRunning(1)
	if s := w.state.View().Experiment(1).Staging; s != nil {
		t.Errorf("a running experiment has the staging %+v", s)
	}
}

func TestStagingPrefersTheMachineWithTheFiles(t *testing.T) {
	w := trainingLab(t, 1, 1)
	w.add("ana", gpus(1), gpus(1))
	w.end(1, fsm.ClassCompleted)
	w.retryWith(2, 4*gib)
	w.wantRunning()
	why := sched.Why(w.input(), 2)
	if got, want := why.Sentence.String(), "Copying the files of attempt 1 to gpu2 (4 GiB)"; got != want || why.Start.IsZero() {
		t.Errorf("reason = %q and %q, want %q", got, why.Start, want)
	}
	w.staged(2, "gpu2")
	w.wantRunning(2)
}

func TestAGangWaitsForTheCopiesOfAllRanks(t *testing.T) {
	w := trainingLab(t, 1, 1, 1)
	w.add("ana", gpus(1), gang(2, 1))
	w.end(1, fsm.ClassCompleted)
	w.retryWith(2, 4*gib)
	if got, want := sched.Why(w.input(), 2).Sentence.String(), "Copying the files of attempt 1 to gpu2, gpu3 (4 GiB)"; got != want {
		t.Errorf("reason = %q, want %q", got, want)
	}
	for _, node := range []string{"gpu3", "gpu3", "gpu2"} {
		w.wantRunning()
		w.staged(2, node)
	}
	w.wantRunning(2)
}

func TestStagingNeverBlocksARun(t *testing.T) {
	t.Run("no report", func(t *testing.T) {
		w := trainingLab(t, 1)
		w.retryWith(w.add("ana", gpus(1)), gib)
		w.wantRunning()
		w.wait(w.plan().Wake)
		w.wantRunning(1)
	})
	t.Run("machines fail", func(t *testing.T) {
		w := trainingLab(t, 1, 1, 1, 1)
		w.retryWith(w.add("ana", gpus(1)), gib)
		for range 3 {
			w.wantRunning()
			delete(w.health, w.state.View().Experiment(1).Staging.Nodes[0])
			w.settle()
		}
		w.wantRunning(1)
	})
}

func TestAPausedRunIsStagedWhileItWaits(t *testing.T) {
	w := trainingLab(t, 1, 1)
	w.add("ana", gpus(1), resumable(gpus(1)), gpus(1))
	w.wait(slice)
	w.wrote(2, gib)
	w.pause(2)
	w.wantRunning(1, 3)
	w.staged(2, "gpu2")
	w.end(3, fsm.ClassCompleted)
	w.settle()
	w.wantRunning(1, 2)
}

func TestNoRunIsPausedBeforeTheFilesAreStaged(t *testing.T) {
	w := trainingLab(t, 1)
	high := gpus(1)
	high.Priority = fsm.High
	w.wrote(w.add("ana", high), gib)
	w.end(1, fsm.ClassUserError)
	w.add("bob", resumable(gpus(1)))
	w.wait(slice)
	w.do(&fsm.Retry{Experiments: []uint64{1}})
	w.add("eve", gpus(1))
	w.wantAsked(nil)
	w.staged(1, "gpu1")
	w.wantAsked(map[uint64]uint64{2: 1})
	w.pause(2)
	w.wantRunning(1)
}
