package fsm

import "github.com/deveronica/cvlab/fsm/message"

// maxFaults is how often an experiment is requeued because of a fault of its machine. Such faults
// are recognized by a program's output, so without a bound a program could run forever.
const maxFaults = 5

// afterFault requeues an experiment whose machine caused its attempt to fail, without using a
// retry. The scheduler avoids that machine for a while, as if it lacked a prerequisite.
func (t *tx) afterFault(e *Experiment, a *Attempt) {
	if e.Faults >= maxFaults {
		e.Message = message.New("exit.too_many_faults", "reason", a.Message, "count", e.Faults+1, "experiment", e.ID)
		t.end(e, Failed)
		return
	}
	node := a.Blamed().Node
	e.Faults++
	e.Status, e.AvoidNode = Pending, node
	t.lacks(e, node, a.Message)
}
