package fsm

import "github.com/deveronica/cvlab/fsm/message"

// IdleLoad is up to how many per cent of load a GPU counts as idle.
const IdleLoad = 2

// ReportLoad tells how busy the GPUs of a node's attempts were, while these run. A node sends one for all of them, seldom; the last figures
// come with Finish.
type ReportLoad struct {
	Node string        `json:"node"`
	Runs []AttemptLoad `json:"runs"`
}

// AttemptLoad is the part of one attempt, since it began.
type AttemptLoad struct {
	Token Token `json:"token"`
	GPULoad
}

// Kind implements Command.
func (*ReportLoad) Kind() string { return "load" }

func (*ReportLoad) since() int { return VersionOfUsage }

// apply takes what belongs to attempts that run there; it refuses when nothing does.
func (c *ReportLoad) apply(t *tx) Result {
	if len(c.Runs) == 0 || len(c.Runs) > maxMeasured {
		return refuse(Invalid, message.New("state.too_many_results", "most", maxMeasured))
	}
	taken, refused := false, Result{}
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

// noteLoad notes what a node has measured of its part. It only grows: a node that has restarted may know less than it has told.
func (a *Attempt) noteLoad(node string, now GPULoad) {
	known := &a.Load
	if len(a.Gang) > 0 {
		known = &a.On(node).Load
	}
	known.Measured, known.Idle = max(known.Measured, now.Measured), max(known.Idle, now.Idle)
	known.Memory = max(known.Memory, now.Memory)
}
