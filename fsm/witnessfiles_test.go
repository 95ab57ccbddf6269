package fsm_test

import (
	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/deveronica/cvlab/fsm"
)

// The witness's checks of files.

// deleted checks that only ended experiments lose their files, and none that a queued or running
// experiment depends on.
func (w *witness) deleted(v fsm.View, r fsm.Result) {
	for _, id := range r.Experiments {
		e := v.Experiment(id)
		if !e.Status.Ended() || e.FilesDeleted == nil || e.DiskBytes != 0 || len(v.Checkpoints(id)) > 0 {
			w.failf("the files of %+v were deleted", e)
		}
		for a := range v.Attempts(id) {
			if !a.FilesDeleted || a.Open() {
				w.failf("the files of experiment %d were deleted, and this attempt is %+v", id, a)
			}
		}
		for other := range v.Experiments() {
			for _, after := range v.Spec(other).After {
				if after == id && !other.Status.Ended() {
					w.failf("the files of experiment %d were deleted, and %d is %s", id, other.ID, other.Status)
				}
			}
		}
	}
	w.measured(v, r.Experiments)
}

// measured allows ended experiments to change in their file information and in nothing else.
func (w *witness) measured(v fsm.View, ids []uint64) {
	for _, id := range ids {
		e := v.Experiment(id)
		if before, known := w.ended[id]; known {
			if diff := gocmp.Diff(before, *e, cmpopts.IgnoreFields(fsm.Experiment{}, "DiskBytes", "FilesDeleted", "ModifyIndex")); diff != "" {
				w.failf("I7: experiment %d had ended and changed:\n%s", id, diff)
			}
			w.ended[id] = *e
		}
		sum := uint64(0)
		for a := range v.Attempts(id) {
			sum += a.DiskBytes
			w.remeasured(a)
		}
		if sum != e.DiskBytes {
			w.failf("experiment %d has %d bytes, its attempts %d", id, e.DiskBytes, sum)
		}
	}
}

func (w *witness) remeasured(a *fsm.Attempt) {
	size := cmpopts.IgnoreFields(fsm.Part{}, "DiskBytes", "DiskFinal")
	if before := w.attempts[a.Token]; before != nil {
		if diff := gocmp.Diff(before, a, size, cmpopts.IgnoreFields(fsm.Attempt{}, "DiskBytes", "DiskFinal", "FilesDeleted")); diff != "" {
			w.failf("I11: attempt %s had ended and changed:\n%s", a.Token, diff)
		}
		c := *a
		w.attempts[a.Token] = &c
	}
	for _, p := range a.Parts() {
		if before, ended := w.parts[a.Token][p.Node]; ended {
			if diff := gocmp.Diff(before, p, size); diff != "" {
				w.failf("I11: %+v had ended and changed:\n%s", p, diff)
			}
			w.parts[a.Token][p.Node] = p
		}
	}
}
