package fsm

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Finish reports how an attempt ended on a node. The first report counts; repeats are ignored.
type Finish struct {
	Token    Token           `json:"token"`
	Node     string          `json:"node"`
	Class    Class           `json:"class"`
	ExitCode *int            `json:"exit_code,omitempty"` // nil when the process left none; 128+n for signal n
	Message  message.Message `json:"message,omitzero"`    // one sentence
	// Ran is how long its process lived, by its machine's clock; 0 if nobody knows. The report may come much later.
	Ran time.Duration `json:"ran,omitempty"`
	// Results are its last ones, with the end of the output if it failed. What does not keep to the limits is left out: an
	// attempt must be able to end.
	Results *Results `json:"results,omitempty"`
	// Follows says that a part of a gang failed because another one had gone: a lost connection is nobody's reason.
	Follows bool `json:"follows,omitempty" since:"3"`
	// Lacks says that it could not start because the machine lacks something: another one is to take it.
	Lacks bool `json:"lacks,omitempty" since:"3"`
	// Fault reports that the machine caused the failure, so that another one should run it.
	Fault bool `json:"fault,omitempty" since:"17"`
	// Mismatch reports that the error of ClassUserError shows that the environment does not suit the
	// machine.
	Mismatch Mismatch `json:"mismatch,omitempty" since:"18"`
	// Missing is the absolute path that the error names, if the machine does not have it.
	Missing string `json:"missing,omitempty" since:"19"`
	// Load is what was measured of its GPUs there; nil if nothing was.
	Load *GPULoad `json:"load,omitempty" since:"6"`
	// Refused reports that the program stopped, without progress, because its output already exists.
	Refused bool `json:"refused,omitempty" since:"17"`
	// Written lists the datasets and copies that it has changed.
	Written []Written `json:"written,omitempty" since:"20"`
	// Usage is what it used of the machine's cores, memory and disks; nil if nothing was measured.
	Usage *ResourceUsage `json:"usage,omitempty" since:"17"`
}

// Kind implements Command.
func (*Finish) Kind() string { return "finish" }

func (c *Finish) apply(t *tx) Result {
	if !t.knows(c.Class) {
		return refuse(Invalid, message.New("state.class_unknown", "class", c.Class))
	}
	a, refused := t.attemptOf(c.Token, c.Node)
	if a == nil {
		return refused
	}
	p := a.On(c.Node)
	switch {
	case !p.Open() && a.endsAs(p.Class) != a.endsAs(c.Class) && a.Rejected.IsZero():
		return refuse(Conflict, message.New("state.attempt_ended_as", "attempt", a.Token, "class", message.Word(p.Class)))
	case !p.Open():
		return ok() // repeated
	case len(a.Gang) > 0 && a.State == AttemptAssigned && c.Class == ClassCompleted:
		return refuse(Conflict, message.New("state.attempt_not_started", "attempt", a.Token))
	}
	if c.Results != nil && c.Results.malformed().IsZero() && a.Rank(c.Node) == 0 {
		t.tell(a, c.Results)
	}
	a.Lacks = c.Lacks && len(a.Gang) == 0
	a.Refused = a.Refused || c.Refused
	a.Fault = a.Fault || c.Fault
	if validTreePath(c.Missing) {
		a.Missing = c.Missing
	}
	if c.Mismatch != "" && c.Class == ClassUserError {
		t.strikeMismatch(a, c.Node, c.Mismatch)
	}
	if c.Load != nil {
		a.noteLoad(c.Node, *c.Load)
	}
	a.noteUsage(c.Node, c.Usage)
	a.noteWritten(c.Written)
	t.closePart(a, c.Node, ending{at: t.endOf(a, c.Ran), class: c.Class, exit: c.ExitCode, message: c.Message, follows: c.Follows})
	return ok()
}

// endOf is when an attempt ended that ran so long. Machines' clocks may differ, so none of them is asked for the time.
func (t *tx) endOf(a *Attempt, ran time.Duration) time.Time {
	if at := a.StartedAt.Add(ran); !a.StartedAt.IsZero() && ran > 0 && at.Before(t.now) {
		return at
	}
	return t.now
}

// The infrastructure's retry budget of one experiment, and its back-off: 10 s, 20 s, 40 s … up to 10 min, so that a
// broken node does not burn the budget of every experiment within a minute.
const (
	maxLosses    = 10
	firstBackoff = 10 * time.Second
	maxBackoff   = 10 * time.Minute
)

// closeAttempt ends an open attempt, frees what it held, and moves its experiment on.
func (t *tx) closeAttempt(a *Attempt, class Class, why message.Message) {
	if !a.Rejected.IsZero() && (class == ClassCompleted || class == ClassUserError) {
		class = ClassPreempted // neither a result nor a failure of the user's command
	}
	t.endAttempt(a, a.endsAs(class), why)
	e := t.experiment(a.Experiment)
	if e.Token == a.Token {
		t.countService(e, a)
		t.updateStrikes(e, a, t.view().Spec(e))
		t.afterAttempt(e, a, t.view().Spec(e))
		if e.Status.Ended() {
			e.EndedAt = a.EndedAt
		}
		t.afterData(e, a)
		t.putExperiment(e)
	}
}

// endAttempt ends an open attempt and frees what it held.
func (t *tx) endAttempt(a *Attempt, class Class, why message.Message) {
	if len(a.Gang) == 0 {
		t.free(a.Token, a.GPUs)
	}
	t.endParts(a, ending{class: class, message: why})
	a.State, a.EndedAt, a.Class, a.Message = AttemptEnded, cmp.Or(a.EndedAt, t.now), class, why
	a.EndIndex, a.Outlook = t.endIndex(), nil
	if class != ClassCompleted && t.meta.version() >= Version19 {
		a.Extent = t.view().reportedExtent(a)
	}
	if class == ClassCompleted || t.meta.version() < Version17 {
		a.Pace = nil // otherwise it forecasts the attempt that continues this one
	}
	t.putAttempt(a)
	t.tally(a)
	if t.meta.version() >= Version7 {
		t.learn(a)
		if class == ClassPreempted || class == ClassPaused {
			t.meta.PreemptedAt = t.now
		}
	}
}

// afterAttempt decides what becomes of the experiment whose newest attempt just ended.
func (t *tx) afterAttempt(e *Experiment, a *Attempt, spec *Spec) {
	e.ExitCode, e.Class = a.ExitCode, a.Class
	node := a.Blamed().Node
	if t.madeProgress(e, a) {
		e.Losses, e.Downed, e.StallsInRow = 0, nil, 0
	}
	if !e.Cancelling || a.Class == ClassCompleted {
		e.Message = a.Message // else the reason of the cancel stays; the attempt keeps how it ended
	}
	switch {
	case t.view().findsTooMuch(a) && !e.Cancelling:
		e.Class, e.Message = ClassUserError, message.New("terminal.unlisted_many", "count", maxUnlisted)
		t.end(e, Failed)
	case !a.Rejected.IsZero() && !e.Cancelling && a.Class != ClassCancelled:
		e.Status, e.AvoidNode, e.Message = Pending, "", a.Rejected
	case a.Class == ClassCompleted:
		e.Message = completionMessage(e.Results, a)
		t.end(e, Completed)
	case a.Class == ClassCancelled || e.Cancelling:
		e.Class = ClassCancelled
		t.end(e, Cancelled)
	case a.Class == ClassPaused:
		t.afterPause(e, a)
	case a.Lacks:
		t.requeueElsewhere(e, a)
	case spec.Interactive && !a.StartedAt.IsZero():
		t.end(e, Failed)
	case a.Fault && (a.Class == ClassGPUFault || a.Class == ClassStartFailed), a.Mismatch && a.Class == ClassUserError:
		t.afterFault(e, a)
	case a.Class == ClassPreempted && (!a.Preempting.IsZero() || t.meta.version() >= Version4 && !a.endedSoon()):
		e.Status, e.AvoidNode = Pending, node // it was asked for, or its machine went down in order: that spends nothing
	case t.view().getsCleanStart(a), t.moreMemory(e, a, spec), t.restartsAfterStall(e, a):
		e.Status = Pending
	case a.Class == ClassNeighbor && e.Losses < maxLosses:
		t.afterNeighbor(e, node)
	case t.blameForLoss(e, a):
		e.Status, e.Message = Held, blamedMessage(t.view(), e)
	case a.Class.Infrastructure() && e.Losses < maxLosses:
		e.Losses++
		e.Status, e.AvoidNode = Pending, node
		e.NotBefore = t.now.Add(backoff(e.Losses))
	case !a.Class.Infrastructure() && e.Failures < spec.Retries:
		e.Failures++
		e.Status = Pending
		if t.meta.version() >= Version3 {
			e.AvoidNode = node // the machine may be the cause
			if a.endedSoon() {
				e.NotBefore = t.now // and most likely is, so another one is worth some minutes of waiting
			}
		}
	default:
		t.end(e, Failed)
	}
}

func (t *tx) end(e *Experiment, s Status) {
	e.Status, e.EndedAt, e.Cancelling = s, t.now, false
	e.EndIndex = t.endIndex()
}

func (t *tx) endIndex() uint64 {
	if t.meta.version() < Version6 {
		return 0
	}
	return t.index
}

func backoff(losses int) time.Duration {
	d := firstBackoff
	for range losses - 1 {
		d = min(2*d, maxBackoff)
	}
	return d
}
