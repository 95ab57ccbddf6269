package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Values of Spec.OnStall. The empty string means StallReport.
const (
	StallReport  = "report"
	StallRestart = "restart"
)

// ReportStall notifies the owner of a running attempt, once per stall, that it makes no progress.
type ReportStall struct {
	Token Token `json:"token"`
	// Quiet is the time since its last progress. It is a duration because machines' clocks differ.
	Quiet Duration `json:"quiet"`
	// LongestPause is its longest earlier pause.
	LongestPause Duration `json:"longest_pause,omitempty"`
}

// Kind implements Command.
func (*ReportStall) Kind() string { return "stall" }

func (c *ReportStall) apply(t *tx) Result {
	old := t.view().Attempt(c.Token)
	switch {
	case old == nil || !old.Open():
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	case old.State != AttemptStarted:
		return refuse(Conflict, message.New("state.attempt_not_started", "attempt", c.Token))
	}
	age := t.now.Sub(old.StartedAt)
	quiet := max(0, c.Quiet)
	if old.StallReported > 0 && age-time.Duration(quiet) <= time.Duration(old.StallReported) {
		return ok() // no progress since the last report, so this is the same stall
	}
	a := old.clone()
	a.StallReported = Duration(max(1, age))
	t.putAttempt(a)
	h := Happening{Event: EventStalled, Experiment: a.Experiment, Attempt: a.Token, Node: a.Node, At: t.now, Quiet: quiet, LongestPause: max(0, c.LongestPause)}
	for _, to := range t.owners(a, EventStalled) {
		t.notifyEvent(to, h)
	}
	return ok()
}

const (
	// maxStallsInRow is how often an experiment is restarted from the same checkpoint.
	maxStallsInRow = 3
	// maxStalls bounds its restarts in total, since a program may save a checkpoint in every
	// attempt without making progress.
	maxStalls = 20
)

// restartsAfterStall reports whether an experiment whose attempt has just ended is requeued because
// that attempt stalled. This uses no retry.
func (t *tx) restartsAfterStall(e *Experiment, a *Attempt) bool {
	if a.Class != ClassStalled || (t.meta.version() >= Version18 && t.view().Spec(e).OnStall != StallRestart) {
		return false
	}
	if e.StallsInRow >= maxStallsInRow || e.Stalls >= maxStalls {
		e.Message = message.New("state.too_many_stalls", "reason", a.Message, "count", e.Stalls, "experiment", e.ID)
		return false
	}
	e.Stalls++
	e.StallsInRow++
	return true
}
