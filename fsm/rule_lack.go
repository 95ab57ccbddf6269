package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Lack records a machine on which an experiment could not start because a prerequisite is missing,
// such as its Python environment or a container runtime.
type Lack struct {
	Node   string          `json:"node"`
	At     time.Time       `json:"at"`
	Reason message.Message `json:"reason,omitzero"`
}

// requeueElsewhere requeues an experiment whose machine lacks a prerequisite. This uses no retry
// budget, since no work was done.
func (t *tx) requeueElsewhere(e *Experiment, a *Attempt) {
	t.lacks(e, a.Node, a.Message)
	e.Status = Pending
}

// lacks records why an experiment could not start on a machine.
func (t *tx) lacks(e *Experiment, node string, why message.Message) {
	e.Lacks = slices.DeleteFunc(slices.Clone(e.Lacks), func(l Lack) bool { return l.Node == node })
	e.Lacks = append(e.Lacks, Lack{Node: node, At: t.now, Reason: t.stored(why)})
}
