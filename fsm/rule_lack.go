package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfLacks is from when on a machine can say that it lacks what an experiment needs.
const VersionOfLacks = 3

// Lack is a machine on which an experiment could not start, since something is not there: its Python environment, a container runtime.
type Lack struct {
	Node   string          `json:"node"`
	At     time.Time       `json:"at"`
	Reason message.Message `json:"reason,omitzero"`
}

// goElsewhere takes an experiment back from a machine that lacks what it needs. It spends no budget: nothing has run.
func (t *tx) goElsewhere(e *Experiment, a *Attempt) {
	t.lacks(e, a.Node, a.Message)
	e.Status = Pending
}

// lacks notes why an experiment could not start on a machine.
func (t *tx) lacks(e *Experiment, node string, why message.Message) {
	e.Lacks = slices.DeleteFunc(slices.Clone(e.Lacks), func(l Lack) bool { return l.Node == node })
	e.Lacks = append(e.Lacks, Lack{Node: node, At: t.now, Reason: t.stored(why)})
}
