package fsm

import "github.com/deveronica/cvlab/fsm/message"

// IdleLoad is the utilization, in percent, up to which a GPU counts as idle.
const IdleLoad = 2

// ReportLoad reports the GPU utilization of a node's running attempts. A node sends one
// infrequently for all its attempts; the final figures come with Finish.
type ReportLoad struct {
	Node string        `json:"node"`
	Runs []AttemptLoad `json:"runs"`
}

// AttemptLoad is the cumulative load of one attempt since its start.
type AttemptLoad struct {
	Token Token `json:"token"`
	GPULoad
}

// Kind implements Command.
func (*ReportLoad) Kind() string { return "load" }

// apply accepts the loads of attempts that are running on the node. It rejects the command if there
// are none.
func (c *ReportLoad) apply(t *tx) Result {
	if len(c.Runs) == 0 || len(c.Runs) > maxMeasured {
		return refuse(Invalid, message.New("state.too_many_results", "most", maxMeasured))
	}
	taken := false
	refused := Result{}
	for _, r := range c.Runs {
		a, no := t.attemptOf(r.Token, c.Node)
		switch {
		case a == nil:
			refused = no
		case !a.On(c.Node).Open():
			refused = refuse(Conflict, message.New("state.attempt_ended", "attempt", a.Token))
		default:
			a.noteLoad(c.Node, r.GPULoad)
			t.putAttempt(a)
			taken = true
		}
	}
	if !taken {
		return refused
	}
	return ok()
}

// noteLoad records a node's measurements for its part. The values never decrease, because a
// restarted node may know less than it reported earlier.
func (a *Attempt) noteLoad(node string, now GPULoad) {
	known := &a.Load
	if len(a.Gang) > 0 {
		known = &a.On(node).Load
	}
	known.Measured, known.Idle = max(known.Measured, now.Measured), max(known.Idle, now.Idle)
	known.Memory = max(known.Memory, now.Memory)
}
