package fsm

import (
	"slices"
	"time"
)

// This file has the rules of time-slicing that other commands apply: the terms on which an attempt
// gets its slots, how it ends as paused, and how long the checkpoint of a pause is kept.

// fixTerms records the terms on which e gets attempt a. Later edits of e cannot improve them.
func (t *tx) fixTerms(e *Experiment, a *Attempt) {
	if t.meta.version() < Version17 {
		return
	}
	v := t.view()
	resumable := v.Resumable(e)
	slicing := t.meta.Scheduling.TimeSlicing
	e.AssignedAs = new(e.Priority)
	// An owner who never asked for pauses, and has borrowed nothing, can still opt out at once.
	e.StaysResumable = a.Borrowed || (slicing && resumable == ResumableDeclared)
	a.Served = e.Served
	a.Spent = e.Spent
	a.High = e.Priority >= High
	a.Discounted = slicing && resumable.OK()
	a.Proven = a.Discounted && v.verdictOn(e) == VerdictResumed
}

// dropTerms clears the fields that do not apply to e's status.
func (e *Experiment) dropTerms() {
	if e.Status != Running {
		e.AssignedAs = nil
		e.StaysResumable = false
	}
	if e.Status.Ended() {
		e.Paused = nil
		e.Spent = 0
	}
}

// beginSlicing exempts the experiments of older versions from pauses, and fixes the priority of
// those that are running.
func (t *tx) beginSlicing() {
	t.meta.Unsliced = t.meta.Experiments
	for _, old := range slices.Collect(t.view().ByStatus(Running)) {
		e := *old
		e.AssignedAs = new(e.Priority)
		t.put(&e) // not a user change, so it keeps its ModifyIndex
	}
}

// reviewPauses drops the pause requests that are no longer allowed, and the discounts of attempts
// that are no longer resumable.
func (t *tx) reviewPauses() {
	for _, old := range slices.Collect(t.view().Open("")) {
		if old.Pause.Committed() || (old.Pause == nil && !old.Discounted) {
			continue
		}
		resumable := t.view().Resumable(t.view().Experiment(old.Experiment)).OK()
		if resumable && (old.Pause == nil || t.meta.Scheduling.TimeSlicing) {
			continue
		}
		a := old.clone()
		a.Discounted = a.Discounted && resumable
		t.dropRequest(a)
		t.putOpenAttempt(a)
	}
}

// dropRequest withdraws a's pause request, unless it has none or the pause is committed.
func (t *tx) dropRequest(a *Attempt) {
	if a.Pause == nil || a.Pause.Committed() {
		return
	}
	a.Discounted = a.Discounted && !t.view().ignoresPause(a, t.now)
	a.Pause = nil
	a.PauseWithdrawnAt = t.now
}

// endsAs returns the class of an attempt that its machine reports as ended with class c. A program
// may save and exit by itself when it is asked for a checkpoint, even just after the request was
// withdrawn.
func (a *Attempt) endsAs(c Class) Class {
	switch {
	case c != ClassPaused && c != ClassPreempted:
		return c
	case !a.Preempting.IsZero():
		return a.stoppedAs()
	case a.Pause != nil || (c == ClassPaused && !a.PauseWithdrawnAt.IsZero()):
		return ClassPaused
	}
	return ClassPreempted
}

// pausedFor returns the experiment for which an attempt was asked to pause, or 0.
func (a *Attempt) pausedFor() uint64 {
	if a.Pause == nil {
		return 0
	}
	return a.Pause.For
}

// ran returns the run time of an attempt, up to now if it is open.
func (a *Attempt) ran(now time.Time) time.Duration {
	switch {
	case a.StartedAt.IsZero():
		return 0
	case !a.Open():
		now = a.EndedAt
	}
	return min(longestRun, max(0, now.Sub(a.StartedAt)))
}

// countService adds an attempt that has just ended to the totals of its experiment.
func (t *tx) countService(e *Experiment, a *Attempt) {
	if t.meta.version() < Version17 || a.StartedAt.IsZero() {
		return
	}
	ran := a.ran(t.now)
	e.Served += Duration(ran)
	if a.Class == ClassPaused {
		e.Spent += Duration(ran - min(maxResumeCredit, ran/10))
	} else {
		e.Spent = 0
	}
	if a.Class == ClassCompleted {
		t.releaseCheckpoints(e.ID, func(*Checkpoint) bool { return true })
	}
}

// afterPause requeues a paused experiment, and keeps its newest checkpoint.
func (t *tx) afterPause(e *Experiment, a *Attempt) {
	e.Status = Pending
	e.AvoidNode = ""
	e.Message = t.view().pausedFor(a.pausedFor())
	e.Paused = &Paused{Since: t.now, For: a.pausedFor()}
	e.Pauses++

	known := t.view().Checkpoints(e.ID)
	if len(known) == 0 {
		return
	}
	// Of the earlier pauses that it has not passed, only the oldest is kept: if the program starts
	// over unnoticed, all later checkpoints are from after the loss.
	var oldest *Checkpoint
	for _, k := range known {
		if k.Kept {
			oldest = k
		}
	}
	t.releaseCheckpoints(e.ID, func(k *Checkpoint) bool { return k != oldest })
	newest := *known[0]
	newest.Kept = true
	t.put(&newest)
}

// releaseCheckpoints clears Kept on the checkpoints of an experiment for which release returns
// true.
func (t *tx) releaseCheckpoints(experiment uint64, release func(*Checkpoint) bool) {
	for _, old := range t.view().Checkpoints(experiment) {
		if old.Kept && release(old) {
			k := *old
			k.Kept = false
			t.put(&k)
		}
	}
}

// releasePassed releases the kept checkpoints that the newest checkpoint of e has passed.
func (t *tx) releasePassed(e *Experiment) {
	v := t.view()
	t.releaseCheckpoints(e.ID, func(k *Checkpoint) bool { return v.passed(v.Checkpoints(e.ID)[0], k) })
}

// passed reports whether checkpoint newer holds more work than k. It does if the program was seen
// to resume on the way from k, or has since run for as long as it took to reach k.
func (v View) passed(newer, k *Checkpoint) bool {
	var since time.Duration
	resumed, restarted := false, false
	for a := v.Attempt(newer.Token); a != nil && k.Token.Less(a.Token) && !restarted; a = v.Attempt(a.Previous) {
		if a.StartedAt.IsZero() {
			continue
		}
		since += min(a.ran(newer.At), max(0, newer.At.Sub(a.StartedAt)))
		resumed = resumed || a.Verdict == VerdictResumed
		restarted = a.Verdict == VerdictStartedOver || !a.Continues()
	}
	paused := v.Attempt(k.Token)
	return (resumed && !restarted) || since > time.Duration(paused.Served)+paused.ran(newer.At)
}
