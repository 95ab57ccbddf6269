package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Backfill specifies why an attempt was allowed onto slots that were reserved for another
// experiment.
type Backfill string

// Values of Backfill. Empty means that the slots were not reserved.
const (
	BackfillLimit     Backfill = "limit"     // its time limit expires in time
	BackfillForecast  Backfill = "forecast"  // it is expected to finish in time
	BackfillStoppable Backfill = "stoppable" // it is preempted when the slots are needed
	BackfillPausable  Backfill = "pausable"  // it is paused when the slots are needed, and is Borrowed
)

// Standing returns the priority that protects an experiment from preemption and pauses. Raising the
// priority of a running experiment does not protect the attempt that it has.
func (e *Experiment) Standing() Priority {
	if e.AssignedAs != nil {
		return min(e.Priority, *e.AssignedAs)
	}
	return e.Priority
}

// Stoppable reports whether an experiment may be preempted wherever it runs.
func (v View) Stoppable(e *Experiment, s *Spec) bool {
	return (s.Preemptible || e.Standing() == Low) && !v.Protected(e, s)
}

// Protected reports whether an experiment is never preempted, because it predates preemption
// support or is interactive.
func (v View) Protected(e *Experiment, s *Spec) bool {
	return v.Version() < Version7 || e.ID <= v.meta.Protected || s.Interactive
}

// YieldsTo reports whether a running experiment that got its slots with the given backfill may be
// preempted for a pending one with priority waiting.
func (v View) YieldsTo(e *Experiment, s *Spec, backfill Backfill, waiting Priority) bool {
	if backfill == BackfillStoppable && e.Standing() <= waiting {
		return true
	}
	isOutranked := waiting == Urgent && e.Standing() < Urgent
	return isOutranked && (v.Stoppable(e, s) || (backfill != "" && !v.Protected(e, s)))
}

// Evicts reports whether a reservation preempts an attempt when it is due. An attempt that predates
// the reservation continues, unless it is preemptible anyway.
func (v View) Evicts(r *Reservation, a *Attempt) bool {
	e := v.Experiment(a.Experiment)
	s := v.Spec(e)
	if r.IsFor(e.User) || v.Protected(e, s) || !slices.ContainsFunc(r.Nodes, func(node string) bool { return a.On(node) != nil }) {
		return false
	}
	return r.Made.Less(a.Token) || a.Backfill != "" || v.Stoppable(e, s)
}

// PreemptedAt is when a preempted or paused attempt last ended.
func (v View) PreemptedAt() time.Time { return v.meta.PreemptedAt }

// Preempt stops an attempt after a checkpoint, in favor of a pending experiment or a reservation.
// The attempt's experiment is requeued.
type Preempt struct {
	Token       Token  `json:"token"`
	Experiment  uint64 `json:"experiment,omitempty"`
	Reservation uint64 `json:"reservation,omitempty"`
}

// Kind implements Command.
func (*Preempt) Kind() string { return "preempt" }

func (c *Preempt) apply(t *tx) Result {
	v := t.view()
	a := v.Attempt(c.Token)
	if a == nil {
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	}
	e := v.Experiment(a.Experiment)
	if _, stops := e.Stop(a); stops != "" || !a.Open() {
		return refuse(Conflict, message.New("state.attempt_ended", "attempt", a.Token))
	}
	switch waiting, r := v.Experiment(c.Experiment), v.Reservation(c.Reservation); {
	case waiting != nil && waiting.Status == Pending && (v.YieldsTo(e, v.Spec(e), a.Backfill, waiting.Priority) || v.Reclaimable(a, t.now)):
		t.preemptAttempt(a, a.Node, message.New("state.preempted_for", "experiment", waiting.ID, "user", waiting.User))
	case r != nil && v.Evicts(r, a):
		t.preemptAttempt(a, a.Node, message.New("state.preempted_by_reservation", "reservation", r.Name()))
	default:
		return refuse(Conflict, message.New("state.not_preemptible", "experiment", e.ID))
	}
	return ok()
}

// stoppedAs returns the class of an attempt that is stopped because of Preempting.
func (a *Attempt) stoppedAs() Class {
	if a.Pause.Committed() {
		return ClassPaused
	}
	return ClassPreempted
}

// preemptAttempt withdraws an attempt that has not started, or requests a started one to stop. A
// gang is stopped on all its nodes.
func (t *tx) preemptAttempt(old *Attempt, node string, why message.Message) {
	a := old.clone()
	a.Preempting = why
	t.dropRequest(a)
	if len(a.Gang) > 0 {
		a.StoppedBy = node
	}
	if a.State == AttemptAssigned {
		t.closeAttempt(a, ClassPreempted, why)
		return
	}
	t.putOpenAttempt(a)
}
