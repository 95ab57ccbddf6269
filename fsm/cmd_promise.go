package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Promise reserves machines for one pending experiment, regardless of later changes to the order
// within its priority. The state has at most one. It is dropped when the experiment is no longer
// pending, or when a user moves others past it.
type Promise struct {
	Experiment uint64   `json:"experiment"`
	Nodes      []string `json:"nodes"` // IDs
	// By is the time by which other work must have left the reserved slots.
	By time.Time `json:"by"`
	// Overdue is set if the experiment got the promise for having waited longest, not for being
	// first in the queue.
	Overdue bool `json:"overdue,omitempty"`
}

// Kind implements Command.
func (*Promise) Kind() string { return "promise" }

func (c *Promise) apply(t *tx) Result {
	e := t.view().Experiment(c.Experiment)
	switch {
	case e == nil:
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Experiment))
	case e.Status != Pending:
		return refuse(Conflict, message.New("state.experiment_is", "experiment", e.ID, "status", message.Word(e.Status)))
	}
	promise := *c
	promise.By = c.By.UTC()
	t.meta.Promise = &promise
	if c.Overdue {
		t.meta.OverdueAt = t.now
	}
	return ok()
}

// Promise returns the current promise, or nil if there is none.
func (v View) Promise() *Promise { return v.meta.Promise }

// OverdueAt returns the time at which an experiment last got a promise for having waited longest.
func (v View) OverdueAt() time.Time { return v.meta.OverdueAt }

// dropPassedPromise drops the promise if a move puts another experiment ahead of the promised one,
// or moves the promised one back.
func (t *tx) dropPassedPromise(l *line, at int) {
	promised := func(e *Experiment) bool { return t.meta.Promise != nil && e.ID == t.meta.Promise.Experiment }
	if (slices.ContainsFunc(l.rest[at:], promised) && at <= l.aheadLast) || (slices.ContainsFunc(l.moved, promised) && at > l.aheadFirst) {
		t.meta.Promise = nil
	}
}
