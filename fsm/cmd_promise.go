package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Promise keeps machines for one waiting experiment, however the order of its priority changes afterwards. The state has one at most. It
// ends when the experiment stops waiting, or when somebody moves others past it.
type Promise struct {
	Experiment uint64   `json:"experiment"`
	Nodes      []string `json:"nodes"` // IDs
	// By is when other work has to be off the slots that are kept.
	By time.Time `json:"by"`
	// Overdue says that it got the promise for having waited longest, and not for being first in the queue.
	Overdue bool `json:"overdue,omitempty"`
}

// Kind implements Command.
func (*Promise) Kind() string { return "promise" }

func (*Promise) since() int { return VersionOfScheduling }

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

// Promise gives the one that stands, nil for none.
func (v View) Promise() *Promise { return v.meta.Promise }

// OverdueAt is when an experiment last got a promise for having waited longest.
func (v View) OverdueAt() time.Time { return v.meta.OverdueAt }

// passPromise ends the promise of an experiment if a move leaves it behind one that was moved, or moves it back.
func (t *tx) passPromise(l *line, at int) {
	promised := func(e *Experiment) bool { return t.meta.Promise != nil && e.ID == t.meta.Promise.Experiment }
	if slices.ContainsFunc(l.rest[at:], promised) && at <= l.aheadLast || slices.ContainsFunc(l.moved, promised) && at > l.aheadFirst {
		t.meta.Promise = nil
	}
}
