package fsm_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
)

// slicing draws a command of time-slicing.
func (d draws) slicing() fsm.Command {
	token, node := d.attempt()
	switch d.pick("slicing", 9) {
	case 0, 1:
		return &fsm.RequestPause{Token: token, Experiment: d.id()}
	case 2:
		return &fsm.ConfirmPause{Token: token, Node: node}
	case 3:
		return &fsm.Finish{Token: token, Node: node, Class: fsm.ClassPaused}
	case 4:
		return &fsm.WithdrawPause{Token: token}
	case 5:
		return &fsm.ReportResume{Token: token, Node: node, Verdict: rapid.SampledFrom([]fsm.Verdict{fsm.VerdictResumed, fsm.VerdictStartedOver, ""}).Draw(d.T, "verdict")}
	case 6:
		return &fsm.Annotate{Experiments: d.ids(), Resumable: rapid.SampledFrom([]fsm.ResumableChoice{fsm.ResumableYes, fsm.ResumableNo, fsm.ResumableAuto}).Draw(d.T, "resumable")}
	case 7:
		return &fsm.ForgetResume{Experiment: d.id()}
	}
	return &fsm.SetScheduling{TimeSlicing: new(d.pick("on", 3) > 0)}
}

// nextSlice returns the command that takes an experiment on machine a to its next pause or start.
func (d draws) nextSlice(id, waiting uint64) fsm.Command {
	e := d.view.Experiment(id)
	switch a := d.view.Attempt(e.Token); {
	case e.Status.Ended():
		return &fsm.Retry{Experiments: []uint64{id}}
	case e.Status != fsm.Running:
		return &fsm.Assign{Experiment: id, Node: "a", GPUs: []string{"a-0"}, Borrowed: d.pick("borrowed", 4) == 3}
	case a.State == fsm.AttemptAssigned:
		start := &fsm.Start{Token: a.Token, Node: a.Node, BootID: "b1"}
		if !a.Previous.IsZero() {
			start.Restored = &fsm.Restored{Token: a.Previous}
		}
		return start
	case a.Pause == nil:
		return &fsm.RequestPause{Token: a.Token, Experiment: waiting}
	case a.Pause.Committed():
		return &fsm.Finish{Token: a.Token, Node: a.Node, Class: fsm.ClassPaused}
	case d.pick("saves", 2) == 0:
		return &fsm.Publish{Token: a.Token, Node: a.Node, Seq: d.view.Index(), Path: "last.pt", Files: 1, Digest: digestOf("last")}
	default:
		return &fsm.ConfirmPause{Token: a.Token, Node: a.Node}
	}
}

// Chance alone seldom completes a pause, so these logs pause one experiment again and again, and
// interrupt that with arbitrary commands.
func TestRandomPauses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := foundedAs(t, fsm.Newest)
		w := newWitness(t)
		id, waiting := l.submitWith(declared), l.submitWith(undeclared)
		for range 60 {
			l.now = l.now.Add(time.Duration(rapid.IntRange(0, 40).Draw(t, "minutes")) * time.Minute)
			d := draws{t, l.state.View()}
			e := fsm.Entry{By: "ana", Command: d.nextSlice(id, waiting)}
			switch d.pick("interruption", 8) {
			case 5, 6:
				e.Command = d.slicing()
			case 7:
				e.Command = d.command()
			}
			r := l.apply(e)
			w.saw(l.state.View(), e, r)
		}
		l.compare(restored(t, snapshot(t, l.state)))
	})
}

// pauses checks I25 and I26.
func (w *witness) pauses(v fsm.View, e *fsm.Experiment) {
	var served time.Duration
	var lastRan *fsm.Attempt
	pauses := 0
	for a := range v.Attempts(e.ID) {
		isAsked := a.Open() && a.Pause != nil && !a.Pause.Committed()
		if isAsked && (!v.Scheduling().TimeSlicing || !v.Resumable(e).OK()) {
			w.failf("I25: %+v is asked to pause, and is %s", a, v.Resumable(e))
		}
		if a.Class == fsm.ClassPaused {
			if pauses++; a.StartedAt.IsZero() || (a.Pause == nil && a.PauseWithdrawnAt.IsZero()) {
				w.failf("I25: %+v was paused without a request", a)
			}
		}
		if !a.StartedAt.IsZero() {
			if lastRan = a; !a.Open() {
				served += a.EndedAt.Sub(a.StartedAt)
			}
		}
	}
	mayBePaused := !e.Status.Ended() && lastRan != nil && lastRan.Class == fsm.ClassPaused
	if (e.Paused != nil && !mayBePaused) || e.Pauses > pauses {
		w.failf("I26: %+v counts as paused after %+v", e, lastRan)
	}
	if e.Spent > e.Served || time.Duration(e.Served) > served || (e.Spent > 0 && e.Pauses == 0) {
		w.failf("I26: %+v ran for %v", e, served)
	}
	if e.AssignedAs != nil != (e.Status == fsm.Running && v.Version() >= fsm.Version17) {
		w.failf("experiment %d is %s and was assigned as %v", e.ID, e.Status, e.AssignedAs)
	}
	kept := slices.DeleteFunc(v.Checkpoints(e.ID), func(k *fsm.Checkpoint) bool { return !k.Kept })
	if len(kept) > 2 || (e.Paused != nil && len(kept) == 0 && len(v.Checkpoints(e.ID)) > 0) {
		w.failf("I26: %d checkpoints of %+v are kept", len(kept), e)
	}
}

// resumeRecordChanged accepts the changes that a verdict makes to an experiment that has ended.
func (w *witness) resumeRecordChanged(v fsm.View, id uint64) {
	if e, known := w.ended[id]; known {
		e.Discount = v.Experiment(id).Discount
		e.ModifyIndex = v.Experiment(id).ModifyIndex
		w.ended[id] = e
	}
}
