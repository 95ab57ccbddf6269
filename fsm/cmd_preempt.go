package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Backfill says why an attempt was let onto slots that were kept for another experiment.
type Backfill string

// The reasons; empty means that its slots were kept for nobody.
const (
	BackfillLimit     Backfill = "limit"     // its time limit ends in time
	BackfillForecast  Backfill = "forecast"  // it is expected to end in time
	BackfillStoppable Backfill = "stoppable" // it is preempted when the slots are needed
)

// Stoppable says whether an experiment may be preempted wherever it runs.
func (v View) Stoppable(e *Experiment, s *Spec) bool {
	return (s.Preemptible || e.Priority == Low) && !v.Protected(e, s)
}

// Protected says whether an experiment is never preempted: it is older than preemption, or a person works in it.
func (v View) Protected(e *Experiment, s *Spec) bool {
	return v.Version() < VersionOfScheduling || e.ID <= v.meta.Protected || s.Interactive
}

// YieldsTo says whether an experiment that runs, and got its slots in this way, may be preempted for one that waits.
func (v View) YieldsTo(e *Experiment, s *Spec, backfill Backfill, waiting Priority) bool {
	if backfill == BackfillStoppable && e.Priority <= waiting {
		return true
	}
	return waiting == Urgent && e.Priority < Urgent && (v.Stoppable(e, s) || backfill != "" && !v.Protected(e, s))
}

// Evicts says whether a reservation preempts an attempt when it is due. What ran there before the reservation was made goes on, unless it
// could be preempted anyway.
func (v View) Evicts(r *Reservation, a *Attempt) bool {
	e := v.Experiment(a.Experiment)
	s := v.Spec(e)
	if r.IsFor(e.User) || v.Protected(e, s) || !slices.ContainsFunc(r.Nodes, func(node string) bool { return a.On(node) != nil }) {
		return false
	}
	return r.Made.Less(a.Token) || a.Backfill != "" || v.Stoppable(e, s)
}

// PreemptedAt is when a preempted attempt last ended.
func (v View) PreemptedAt() time.Time { return v.meta.PreemptedAt }

// Preempt has an attempt stopped after a checkpoint, for a waiting experiment or for a reservation. Its experiment goes back to the queue.
type Preempt struct {
	Token       Token  `json:"token"`
	Experiment  uint64 `json:"experiment,omitempty"`
	Reservation uint64 `json:"reservation,omitempty"`
}

// Kind implements Command.
func (*Preempt) Kind() string { return "preempt" }

func (*Preempt) since() int { return VersionOfScheduling }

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
	case waiting != nil && waiting.Status == Pending && v.YieldsTo(e, v.Spec(e), a.Backfill, waiting.Priority):
		t.preemptAttempt(a, a.Node, message.New("state.preempted_for", "experiment", waiting.ID, "user", waiting.User))
	case r != nil && v.Evicts(r, a):
		t.preemptAttempt(a, a.Node, message.New("state.preempted_by_reservation", "reservation", r.Name()))
	default:
		return refuse(Conflict, message.New("state.not_preemptible", "experiment", e.ID))
	}
	return ok()
}

// preemptAttempt takes back an attempt that has not started, and has one stopped that has: a gang on all its nodes.
func (t *tx) preemptAttempt(old *Attempt, node string, why message.Message) {
	a := old.clone()
	a.Preempting = why
	if len(a.Gang) > 0 {
		a.StoppedBy = node
	}
	if a.State == AttemptAssigned {
		t.closeAttempt(a, ClassPreempted, why)
		return
	}
	t.putAttempt(a)
	t.putExperiment(t.experiment(a.Experiment)) // who follows the experiment learns of it
}
