package fsm

import "github.com/deveronica/cvlab/fsm/message"

// maxFaults is how often an experiment is requeued because of a fault of its machine. Such faults
// are recognized by a program's output, so without a bound a program could run forever.
const maxFaults = 5

// afterFault requeues an experiment whose machine caused its attempt to fail, without using a
// retry. The scheduler avoids that machine for a while, as if it lacked a prerequisite. After
// a mismatch, the strike specifies what to avoid, which may be only some of the machine's GPUs.
func (t *tx) afterFault(e *Experiment, a *Attempt) {
	// A mismatch is forgotten after a day, so a long run may meet it again after each interruption.
	if before := t.view().Attempt(a.Previous); a.Mismatch && before != nil && !before.Mismatch && !before.Fault && !before.endedSoon() {
		e.Faults = 0
	}
	if e.Faults >= maxFaults {
		e.Message = message.New("exit.too_many_faults", "reason", a.Message, "count", e.Faults+1, "experiment", e.ID)
		t.end(e, Failed)
		return
	}
	e.Faults++
	e.Status = Pending
	e.AvoidNode = ""
	if a.Class != ClassUserError {
		e.AvoidNode = a.Blamed().Node
		t.lacks(e, e.AvoidNode, a.Message)
	}
}
