package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Cancel ends experiments: waiting ones at once, running ones as soon as their node has stopped them.
type Cancel struct {
	Experiments []uint64 `json:"experiments"`
	// Reason is told to people; empty means that a person asked.
	Reason message.Message `json:"reason,omitzero"`
}

// Kind implements Command.
func (*Cancel) Kind() string { return "cancel" }

func (c *Cancel) apply(t *tx) Result {
	return t.each(c.Experiments, func(e *Experiment) message.Message {
		if e.Status.Ended() {
			return message.New("state.experiment_already", "experiment", e.ID, "status", message.Word(e.Status))
		}
		reason := c.Reason
		if reason.IsZero() {
			reason = CancelledBy(t.by)
		}
		if a := t.view().Attempt(e.Token); a != nil && a.State == AttemptStarted {
			e.Cancelling, e.Message = true, reason
			t.putExperiment(e)
			return message.Message{}
		}
		t.cancelUnstarted(e, reason)
		return message.Message{}
	})
}

// CancelledBy returns the reason for a cancellation that a user has not explained.
func CancelledBy(user string) message.Message {
	return message.New("state.cancelled_by", "user", user)
}

// CancelCause says why an experiment was cancelled.
type CancelCause int

// Values of CancelCause.
const (
	CancelOther      CancelCause = iota // by another user, or by cvlab for a reason not listed here
	CancelByOwner                       // without an explanation
	CancelInOwnWords                    // with plain text, which is taken to be the owner's
	CancelDependency                    // a dependency ended with the wrong outcome
	CancelBySearch                      // a trial was stopped early
)

// cancelCauses affects apply, so its entries must never change.
var cancelCauses = message.Causes[CancelCause]{
	"plan.dependency_failed":    CancelDependency,
	"plan.dependency_cancelled": CancelDependency,
	"search.stopped":            CancelBySearch,
}

// CancelCauseOf decodes the message of a cancelled experiment that belongs to owner.
func CancelCauseOf(reason message.Message, owner string) CancelCause {
	if reason.IsPlain() {
		return CancelInOwnWords
	}
	if cause := cancelCauses.Of(reason); cause != CancelOther {
		return cause
	}
	if reason == CancelledBy(owner) {
		return CancelByOwner
	}
	return CancelOther
}

// KnownToOwner reports whether the owner needs no notice of such a cancellation.
func (c CancelCause) KnownToOwner() bool { return c == CancelByOwner || c == CancelInOwnWords }

// CancelCause returns the cause of a cancelled or cancelling experiment.
func (e *Experiment) CancelCause() CancelCause { return CancelCauseOf(e.Message, e.User) }

// cancelUnstarted ends an experiment of which nothing can be running: no Start was applied, and none can be any more.
func (t *tx) cancelUnstarted(e *Experiment, reason message.Message) {
	if a := t.view().Attempt(e.Token); a != nil && a.Open() {
		t.closeAttempt(a.clone(), ClassCancelled, reason)
		return
	}
	e.Class, e.Message = ClassCancelled, reason
	t.end(e, Cancelled)
	t.putExperiment(e)
}

// Hold keeps waiting experiments from starting until they are released.
type Hold struct {
	Experiments []uint64        `json:"experiments"`
	Reason      message.Message `json:"reason,omitzero"`
}

// Kind implements Command.
func (*Hold) Kind() string { return "hold" }

func (c *Hold) apply(t *tx) Result {
	return t.each(c.Experiments, func(e *Experiment) message.Message {
		if e.Status != Pending {
			return message.New("state.cannot_hold", "experiment", e.ID, "status", message.Word(e.Status))
		}
		e.Status, e.Message = Held, cmp.Or(c.Reason, message.New("state.held_by", "user", t.by))
		t.putExperiment(e)
		return message.Message{}
	})
}

// Release lets held experiments wait for their turn again.
type Release struct {
	Experiments []uint64 `json:"experiments"`
}

// Kind implements Command.
func (*Release) Kind() string { return "release" }

func (c *Release) apply(t *tx) Result {
	return t.each(c.Experiments, func(e *Experiment) message.Message {
		if e.Status != Held {
			return message.New("state.not_held", "experiment", e.ID, "status", message.Word(e.Status))
		}
		if why := t.view().lostInBackup(e); !why.IsZero() {
			return why
		}
		e.Status, e.Message, e.NotBefore = Pending, message.Message{}, time.Time{}
		e.Downed = nil
		t.storeExperiment(e) // an administrator may release a removed user's experiment
		return message.Message{}
	})
}

// Retry sends failed or cancelled experiments back to the queue with fresh retry budgets; old attempts stay. What was cancelled only because
// it was to start after them comes back, too; the message of the result names it.
type Retry struct {
	Experiments []uint64 `json:"experiments"`
	// Hold brings them back held, for that Reason, as Hold would: so a cancel of what was held is undone.
	Hold   bool            `json:"hold,omitempty"`
	Reason message.Message `json:"reason,omitzero"`
	// Resume overrides the resume option of the experiments, unless it is empty.
	Resume string `json:"resume,omitempty" since:"17"`
	// TimeLimit replaces their time limit; 0 removes it.
	TimeLimit *Duration `json:"time_limit,omitempty" since:"17"`
	// OnResume replaces their on_resume option, unless it is empty.
	OnResume string `json:"on_resume,omitempty" since:"18"`
	// Needs replaces the resources of the experiments, by ID.
	Needs map[uint64]Needs `json:"needs,omitempty" since:"18"`
	// Datasets changes their data. It also applies to pending and held ones, which keep their status.
	Datasets []DatasetChoice `json:"datasets,omitempty" since:"18"`
}

// Kind implements Command.
func (*Retry) Kind() string { return "retry" }

func (c *Retry) apply(t *tx) Result {
	r := t.each(c.Experiments, func(e *Experiment) message.Message {
		waits := len(c.Datasets) > 0 && (e.Status == Pending || e.Status == Held)
		if e.Status != Failed && e.Status != Cancelled && !waits {
			return message.New("state.cannot_retry", "experiment", e.ID, "status", message.Word(e.Status))
		}
		if needs, changed := c.Needs[e.ID]; changed {
			e.Needs = &needs
			if _, why := (&Submit{Spec: *t.view().Spec(e)}).count(); !why.IsZero() {
				return why
			}
		}
		for _, choice := range c.Datasets {
			if why := t.chooseDataset(e, choice); !why.IsZero() {
				return why
			}
		}
		t.renewData(e)
		if why := t.view().BlockedByData(e); !why.IsZero() && !waits && t.meta.version() >= Version18 {
			return why
		}
		if why := cmp.Or(t.view().lostInBackup(e), t.view().cannotRunAgain(e.User, e.ID, t.view().Spec(e))); !why.IsZero() {
			return why
		}
		if c.TimeLimit != nil {
			if why := t.setTimeLimit(e, *c.TimeLimit, false); !why.IsZero() {
				return why
			}
		}
		if !waits {
			e.sendBack()
		}
		e.Resume, e.OnResume = cmp.Or(c.Resume, e.Resume), cmp.Or(c.OnResume, e.OnResume)
		if c.Hold {
			e.Status, e.Message = Held, cmp.Or(c.Reason, message.New("state.held_by", "user", t.by))
		}
		t.putExperiment(e)
		return message.Message{}
	})
	if t.meta.version() < Version3 {
		return r
	}
	back := t.requeueDependents(r.Experiments)
	if over := t.requeueOverLimit(slices.Concat(r.Experiments, back)); !over.IsZero() {
		return refuse(Conflict, over)
	}
	if len(back) > 0 {
		said := requeuedMessage(back)
		if !r.Message.IsZero() {
			said = message.All([]message.Message{r.Message, said})
		}
		r.Message = said
	}
	return r
}

// sendBack makes an experiment wait as if it were new; its attempts stay.
func (e *Experiment) sendBack() {
	e.Status, e.Message, e.Class, e.ExitCode = Pending, message.Message{}, "", nil
	e.Failures, e.Losses, e.Downed, e.NotBefore, e.AvoidNode, e.Excused, e.Lacks = 0, 0, nil, time.Time{}, "", false, nil
	e.Faults, e.Stalls, e.StallsInRow = 0, 0, 0
	e.LeastMemory = 0 // the larger GPUs may be gone
	e.StartedAt, e.EndedAt = time.Time{}, time.Time{}
}

// Annotate changes what people may change of experiments at any time; nil means unchanged.
type Annotate struct {
	Experiments []uint64  `json:"experiments"`
	Priority    *Priority `json:"priority,omitempty"`
	Name        *string   `json:"name,omitempty"`
	Tags        *[]string `json:"tags,omitempty"`
	Notes       *string   `json:"notes,omitempty"`
	// Places come with a Priority that they had before, and put them back to where they stood in it: what Order was, for each of
	// Experiments. None leaves them where their numbers put them.
	Places []int64 `json:"places,omitempty"`
	// AddTags and RemoveTags change single tags, so that two people who do it at once lose none of them.
	AddTags    []string `json:"add_tags,omitempty" since:"6"`
	RemoveTags []string `json:"remove_tags,omitempty" since:"6"`
	// Seen is the EditTag of the only experiment as it was read: nothing is changed if it has another one now. Empty changes it in any case.
	Seen string `json:"seen,omitempty" since:"6"`
	// TimeLimit replaces their time limit; 0 removes it. Overrule, which is for administrators,
	// extends a running attempt even into time that was promised to others.
	TimeLimit *Duration `json:"time_limit,omitempty" since:"17"`
	Overrule  bool      `json:"overrule,omitempty" since:"17"`
	// Resumable changes their resumable option, unless it is empty.
	Resumable ResumableChoice `json:"resumable,omitempty" since:"17"`
	// OnResume replaces their on_resume option, unless it is empty.
	OnResume string `json:"on_resume,omitempty" since:"18"`
	// Project moves them to another project, unless it is empty. Admin is as in SetReaders.
	Project string `json:"project,omitempty" since:"19"`
	Admin   bool   `json:"admin,omitempty" since:"19"`
}

// maxPlace is how far from 0 a place may be that somebody names: numbers in JSON are exact up to here, and there is room beyond.
const maxPlace = 1 << 53

// Kind implements Command.
func (*Annotate) Kind() string { return "annotate" }

func (c *Annotate) apply(t *tx) Result {
	if len(c.Places) > 0 && (c.Priority == nil || len(c.Places) != len(c.Experiments)) {
		return refuse(Invalid, message.New("state.order_without_priority"))
	}
	places := make(map[uint64]int64, len(c.Places))
	for i, at := range c.Places {
		if at < -maxPlace || at > maxPlace {
			return refuse(Invalid, message.New("state.order_unknown", "order", at))
		}
		places[c.Experiments[i]] = at
	}
	if c.Seen != "" {
		if len(c.Experiments) != 1 {
			return refuse(Invalid, message.New("state.seen_of_many"))
		}
		if e := t.experiment(c.Experiments[0]); e != nil {
			if r, is := outdated(c.Seen, e.EditTag()); is {
				return r
			}
		}
	}
	if c.Project != "" && !t.mayRead(c.Project, c.Admin) {
		return refuse(Forbidden, message.New("api.project_private", "project", c.Project))
	}
	ids, immovable := t.checkMove(c)
	r := t.each(ids, func(e *Experiment) message.Message {
		if why := immovable[e.Batch]; !why.IsZero() {
			return why
		}
		if c.TimeLimit != nil {
			if why := t.setTimeLimit(e, *c.TimeLimit, c.Overrule); !why.IsZero() {
				return why
			}
		}
		e.OnResume = cmp.Or(c.OnResume, e.OnResume)
		if c.Resumable != "" {
			if why := t.setResumable(e, c.Resumable); !why.IsZero() {
				return why
			}
		}
		if c.Priority != nil {
			if e.Priority != *c.Priority {
				e.Place = places[e.ID] // it stood somewhere among others
				e.Moved = t.movedBack(e)
			}
			e.Priority = *c.Priority
		}
		if c.Name != nil {
			e.Name = *c.Name
		}
		if c.Tags != nil {
			if t.meta.version() >= Version6 && slices.Contains(e.Tags, KeepTag) && !slices.Contains(*c.Tags, KeepTag) {
				e.UntaggedAt = t.now
			}
			e.Tags = *c.Tags
		}
		if len(c.AddTags)+len(c.RemoveTags) > 0 {
			if e.Tags = Retag(e.Tags, c.AddTags, c.RemoveTags); len(e.Tags) > MaxTags {
				return message.New("state.too_many_tags", "experiment", e.ID, "limit", MaxTags)
			}
		}
		if c.Notes != nil {
			e.Notes = *c.Notes
		}
		t.putExperiment(e)
		if c.TimeLimit != nil {
			t.reindexAttempt(e)
		}
		return message.Message{}
	})
	if c.Project != "" && r.Code == OK {
		t.moveToProject(r.Experiments, c.Project)
	}
	if c.Resumable != "" || c.OnResume != "" {
		t.reviewPauses()
	}
	return r
}

// each changes many experiments; do answers why one cannot be changed. The result is OK when at least one was changed
// and its message names the others; when none was, nothing has changed and the result is the first refusal.
func (t *tx) each(ids []uint64, do func(*Experiment) message.Message) Result {
	if len(ids) == 0 {
		return refuse(Invalid, message.New("state.no_experiment_named"))
	}
	r := Result{}
	var others []message.Message
	for _, id := range ids {
		e := t.experiment(id)
		var why message.Message
		code := Conflict
		if e == nil {
			why, code = message.New("state.experiment_not_found", "experiment", id), NotFound
		} else {
			why = do(e)
		}
		if why.IsZero() {
			r.Experiments = append(r.Experiments, id)
			continue
		}
		others = append(others, why)
		if r.Code == "" {
			r.Code = code
		}
	}
	if len(r.Experiments) > 0 {
		r.Code = OK
	}
	r.Message = message.All(others[:min(len(others), maxNamed)])
	if n := len(others) - maxNamed; n > 0 {
		r.Message = message.New("state.and_more", "messages", r.Message, "more", n)
	}
	return r
}

// maxNamed is how many refusals one answer names, so that a bulk action on thousands stays readable.
const maxNamed = 5
