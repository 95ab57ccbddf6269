package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Bounds and default of Scheduling.MinSlice.
const (
	ShortestSlice   = time.Second
	DefaultMinSlice = 30 * time.Minute
	LongestSlice    = 7 * 24 * time.Hour
)

const (
	// pausesPerDoubling is the number of pauses after which an experiment's slice doubles. Every
	// pause adds an attempt, so their number must grow more slowly than the run time.
	pausesPerDoubling = 32
	// blindPausesPerDoubling applies instead until the program has been seen to resume. A program
	// that starts over without cvlab noticing thus still gets a slice in which it can finish.
	blindPausesPerDoubling = 8
	// maxResumeCredit bounds the part of a paused attempt that does not count against the time
	// limit. It makes up for restarting the program, which its owner did not plan for.
	maxResumeCredit = 5 * time.Minute
	// pausePatience is the least time after which a pause request counts as ignored.
	pausePatience = time.Hour
)

// PauseRequest asks an attempt to stop after its next checkpoint.
type PauseRequest struct {
	// For is the pending experiment that needs the attempt's slots.
	For uint64 `json:"for"`
	// At is the time of the request, and Made its position in the log. Neither changes when the
	// request is passed to another experiment.
	At   time.Time `json:"at"`
	Made Token     `json:"made"`
	// Ready lists the nodes that have sent ConfirmPause. Stopping is set once all have, and the
	// request can then no longer be withdrawn.
	Ready    []string `json:"ready,omitempty"`
	Stopping bool     `json:"stopping,omitempty"`
}

// Committed reports whether the attempt is being stopped. p may be nil.
func (p *PauseRequest) Committed() bool { return p != nil && p.Stopping }

// Paused describes the pause of an experiment.
type Paused struct {
	Since time.Time `json:"since"`
	// For is the experiment that it made room for, or 0 if the request had been withdrawn.
	For uint64 `json:"for,omitempty"`
}

// IsPaused reports whether an experiment is waiting to continue after a pause.
func (e *Experiment) IsPaused() bool { return e.Paused != nil && e.Status == Pending }

// FollowsPause reports whether the last attempt that ran before a was paused.
func (v View) FollowsPause(a *Attempt) bool {
	for old := v.Attempt(a.Previous); old != nil; old = v.Attempt(old.Previous) {
		if !old.StartedAt.IsZero() {
			return old.Class == ClassPaused
		}
	}
	return false
}

// Slice returns how long an attempt of e runs before the planner may ask it to pause.
func (v View) Slice(e *Experiment) time.Duration {
	slice := time.Duration(v.Scheduling().MinSlice)
	if e.Pauses < blindPausesPerDoubling {
		return slice
	}
	every := blindPausesPerDoubling
	if v.verdictOn(e) == VerdictResumed {
		every = pausesPerDoubling
	}
	for n := e.Pauses / every; n > 0 && slice < longestRun; n-- {
		slice *= 2
	}
	return slice
}

// Pausable reports whether RequestPause accepts an attempt: time-slicing is on, and the attempt is
// resumable, has started on all its machines, is not being stopped, and could start again.
func (v View) Pausable(a *Attempt) bool {
	if !v.Scheduling().TimeSlicing || a.State != AttemptStarted {
		return false
	}
	e := v.Experiment(a.Experiment)
	_, stops := e.Stop(a)
	return stops == "" && v.Resumable(e).OK() && (v.Version() < Version18 || v.BlockedByData(e).IsZero())
}

// PausesFor reports whether the priorities allow pausing attempt a of e for an experiment with
// priority waiting.
func (e *Experiment) PausesFor(a *Attempt, waiting Priority) bool {
	return a.Borrowed || e.Standing() <= waiting
}

// ignoresPause reports whether an attempt has published no checkpoint for long after a request.
func (v View) ignoresPause(a *Attempt, now time.Time) bool {
	patience := max(pausePatience, time.Duration(v.Scheduling().MinSlice))
	return a.Pause != nil && !a.Pause.Committed() && now.Sub(a.Pause.At) >= patience
}

// Reclaimable reports whether Preempt accepts an attempt for any pending experiment, because the
// attempt borrowed its GPUs and a pause cannot get them back.
func (v View) Reclaimable(a *Attempt, now time.Time) bool {
	if !a.Borrowed {
		return false
	}
	return !v.meta.Scheduling.TimeSlicing || !v.Resumable(v.Experiment(a.Experiment)).OK() || v.ignoresPause(a, now)
}

// LimitLeft returns the time limit of the experiment's current or next attempt, given the limit of
// its spec. Paused attempts share one limit with the attempt that continues them. 0 means no limit.
func (e *Experiment) LimitLeft(limit Duration) Duration { return limitLeft(limit, e.Spent) }

// LimitLeft is like Experiment.LimitLeft.
func (a *Attempt) LimitLeft(limit Duration) Duration { return limitLeft(limit, a.Spent) }

func limitLeft(limit, spent Duration) Duration {
	if limit == 0 || spent == 0 {
		return limit
	}
	return max(Duration(time.Second), limit-spent)
}

// Service returns the run time that an open attempt and all earlier ones have attained.
func (a *Attempt) Service(now time.Time) time.Duration { return time.Duration(a.Served) + a.Age(now) }

// RequestPause asks a running attempt to stop after its next checkpoint, in favor of a pending
// experiment. For an attempt that has been asked already, it changes only that experiment.
type RequestPause struct {
	Token      Token  `json:"token"`
	Experiment uint64 `json:"experiment"`
}

// Kind implements Command.
func (*RequestPause) Kind() string { return "request-pause" }

func (c *RequestPause) apply(t *tx) Result {
	v := t.view()
	old := v.Attempt(c.Token)
	waiting := v.Experiment(c.Experiment)
	switch {
	case old == nil:
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	case waiting == nil:
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Experiment))
	case waiting.Status != Pending:
		return refuse(Conflict, message.New("state.experiment_is", "experiment", waiting.ID, "status", message.Word(waiting.Status)))
	case !v.Pausable(old) || !v.Experiment(old.Experiment).PausesFor(old, waiting.Priority):
		return refuse(Conflict, message.New("state.not_pausable", "experiment", old.Experiment))
	}
	a := old.clone()
	a.Pause = &PauseRequest{For: waiting.ID, At: t.now, Made: t.position()}
	if old.Pause != nil {
		a.Pause.At = old.Pause.At
		a.Pause.Made = old.Pause.Made
		a.Pause.Ready = old.Pause.Ready
	}
	t.putOpenAttempt(a)
	return ok()
}

// WithdrawPause withdraws a pause request that has not been committed.
type WithdrawPause struct {
	Token Token `json:"token"`
}

// Kind implements Command.
func (*WithdrawPause) Kind() string { return "withdraw-pause" }

func (c *WithdrawPause) apply(t *tx) Result {
	old := t.view().Attempt(c.Token)
	switch {
	case old == nil:
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	case !old.Open() || old.Pause.Committed():
		return refuse(Conflict, message.New("state.attempt_ended", "attempt", old.Token))
	case old.Pause == nil:
		return ok() // a duplicate
	}
	a := old.clone()
	t.dropRequest(a)
	t.putOpenAttempt(a)
	return ok()
}

// ConfirmPause reports that a machine has a complete checkpoint of an attempt that was asked to
// pause. Once all its machines have confirmed, the pause is committed, and Experiment.Stop tells
// them to stop it. If the command is rejected, the attempt keeps running.
type ConfirmPause struct {
	Token Token  `json:"token"`
	Node  string `json:"node"`
}

// Kind implements Command.
func (*ConfirmPause) Kind() string { return "confirm-pause" }

func (c *ConfirmPause) apply(t *tx) Result {
	v := t.view()
	a, refused := t.attemptOf(c.Token, c.Node)
	switch {
	case a == nil:
		return refused
	case a.Pause.Committed():
		return ok() // a duplicate
	case a.Pause == nil || !v.Pausable(a) || v.Experiment(a.Pause.For).Status != Pending || v.servedByAnother(a):
		return refuse(Conflict, message.New("state.pause_not_requested", "attempt", a.Token))
	}
	request := *a.Pause
	a.Pause = &request
	if !slices.Contains(request.Ready, c.Node) {
		request.Ready = append(slices.Clone(request.Ready), c.Node)
	}
	if slices.ContainsFunc(a.Parts(), func(p Part) bool { return p.Open() && !slices.Contains(request.Ready, p.Node) }) {
		t.putOpenAttempt(a)
		return ok()
	}
	request.Stopping = true
	t.preemptAttempt(a, a.Node, v.pausedFor(request.For))
	return ok()
}

// servedByAnother reports whether another pause already frees the single GPU for which a is asked
// to pause. Several runs may be asked, and runs that started together save at the same moment.
func (v View) servedByAnother(a *Attempt) bool {
	spec := v.Spec(v.Experiment(a.Pause.For))
	if d := spec.Device; d.Count > 1 || d.Nodes > 1 || len(d.Indexes) > 1 {
		return false
	}
	for other := range v.Open("") {
		// Runs on one machine may have to pause together, to free a shared GPU, cores or memory.
		together := other.Node == a.Node && (other.Share > 0 || !spec.Resources().IsZero())
		if other.Pause.Committed() && other.Pause.For == a.Pause.For && !together {
			return true
		}
	}
	return false
}

// pausedFor returns the reason of a pause in favor of an experiment, which may be 0.
func (v View) pausedFor(id uint64) message.Message {
	if e := v.Experiment(id); e != nil {
		return message.New("state.paused_for", "experiment", e.ID, "user", e.User)
	}
	return message.New("state.paused")
}

// putOpenAttempt stores an open attempt and notifies the watchers of its experiment.
func (t *tx) putOpenAttempt(a *Attempt) {
	t.putAttempt(a)
	t.putExperiment(t.experiment(a.Experiment))
}
