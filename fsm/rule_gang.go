package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxGang is the greatest number of machines of one attempt.
const MaxGang = 64

// Slot is what one machine gives to an attempt.
type Slot struct {
	Node string   `json:"node"`           // ID
	GPUs []string `json:"gpus,omitempty"` // UUIDs; none means one of the node's CPU slots
}

// Part is what one machine does of an attempt: all of it, or one rank of a gang.
type Part struct {
	Slot
	// BootID is of the node when it said Start, and StartedAt is when. A part of a gang is only ready then: it is launched
	// when the attempt is started, which is when all parts are ready.
	BootID    string          `json:"boot_id,omitempty"`
	StartedAt time.Time       `json:"started_at,omitzero"`
	EndedAt   time.Time       `json:"ended_at,omitzero"`
	ExitCode  *int            `json:"exit_code,omitempty"`
	Class     Class           `json:"class,omitempty"` // empty while it is open
	Message   message.Message `json:"message,omitzero"`
	// Follows says that it failed because another part had gone.
	Follows bool    `json:"follows,omitempty"`
	Load    GPULoad `json:"load,omitzero"` // as Attempt.Load
	// DiskBytes is how much its files take on its machine.
	DiskBytes uint64 `json:"disk_bytes,omitempty"`
	DiskFinal bool   `json:"disk_final,omitempty"` // as Attempt.DiskFinal
	// Usage is as in Attempt.
	Usage *ResourceUsage `json:"usage,omitempty"`
}

// Open says whether the part holds its GPUs or CPU slot.
func (p *Part) Open() bool { return p.Class == "" }

// State is where the part stands; AttemptStarted means for a part of a gang that it is ready.
func (p *Part) State() AttemptState {
	switch {
	case !p.Open():
		return AttemptEnded
	case p.StartedAt.IsZero():
		return AttemptAssigned
	}
	return AttemptStarted
}

// Parts gives what each machine does of the attempt, in the order of ranks; at least one. Never change them.
func (a *Attempt) Parts() []Part {
	if len(a.Gang) > 0 {
		return a.Gang
	}
	return []Part{{
		Slot: Slot{Node: a.Node, GPUs: a.GPUs}, BootID: a.BootID, StartedAt: a.StartedAt, EndedAt: a.EndedAt,
		ExitCode: a.ExitCode, Class: a.Class, Message: a.Message, Load: a.Load, DiskBytes: a.DiskBytes, DiskFinal: a.DiskFinal, Usage: a.Usage,
	}}
}

// Rank gives the rank of a node in the attempt, from 0; -1 when it has no part in it.
func (a *Attempt) Rank(node string) int {
	return slices.IndexFunc(a.Parts(), func(p Part) bool { return p.Node == node })
}

// On gives the part of a node, nil when it has none. Never change it.
func (a *Attempt) On(node string) *Part {
	if i := a.Rank(node); i >= 0 {
		return &a.Parts()[i]
	}
	return nil
}

// MayLaunch says whether a node may launch its part in this boot: the attempt is started, so all parts are ready, and
// this one was made ready in this boot.
func (a *Attempt) MayLaunch(node, boot string) bool {
	p := a.On(node)
	return a.State == AttemptStarted && p != nil && p.Open() && p.BootID == boot
}

// Stop says why what runs of the experiment's attempt is to be stopped, and the class its nodes report of what they have
// stopped; both are empty while it is to go on. What had ended by itself before is reported as it ended.
func (e *Experiment) Stop(a *Attempt) (why message.Message, as Class) {
	switch {
	case e.Token != a.Token || !a.Open():
		return message.Message{}, ""
	case e.Cancelling:
		return e.Message, ClassCancelled
	case !a.Preempting.IsZero():
		return a.Preempting, a.stoppedAs()
	case a.StoppedBy != "":
		return a.broken(), ClassCancelled
	}
	return message.Message{}, ""
}

// broken says why the rest of a gang is stopped.
func (a *Attempt) broken() message.Message {
	return message.New("state.rank_ended", "rank", a.Rank(a.StoppedBy), "class", message.Word(a.On(a.StoppedBy).Class))
}

// clone gives a copy to change; what it shares with the record is never changed.
func (a *Attempt) clone() *Attempt {
	c := *a
	c.Gang = slices.Clone(a.Gang)
	return &c
}

// ByRank gives the attempt as its machine of that rank sees it: as if that part were all of it. Who reads output or files needs
// to know no more. The rank must be one of Parts.
func (a *Attempt) ByRank(rank int) *Attempt {
	if len(a.Gang) == 0 {
		return a
	}
	c, p := *a, &a.Gang[rank]
	c.Gang, c.StoppedBy = nil, ""
	c.Node, c.GPUs, c.BootID, c.EndedAt, c.ExitCode, c.Class, c.Message = p.Node, p.GPUs, p.BootID, p.EndedAt, p.ExitCode, p.Class, p.Message
	c.Load, c.Usage = p.Load, p.Usage
	if !p.Open() {
		c.State = AttemptEnded
	}
	return &c
}

// Blamed is the part that decided how the attempt ended: the only one, or the one on whose account its gang was stopped. Never
// change it.
func (a *Attempt) Blamed() *Part {
	if p := a.On(a.StoppedBy); p != nil {
		return p
	}
	return &a.Parts()[0]
}

// ending is how a part, or an attempt, ended.
type ending struct {
	at      time.Time // zero for now
	class   Class
	exit    *int
	message message.Message
	follows bool // as Part.Follows
}

// outcome is how a gang has ended all of whose parts have: as the part that is blamed, or as it was ordered to.
func (a *Attempt) outcome() ending {
	p := a.Blamed()
	switch failed := func(p Part) bool { return p.Class != ClassCompleted }; {
	case !slices.ContainsFunc(a.Gang, failed):
		p = &a.Gang[0]
	case !a.Preempting.IsZero():
		return ending{class: a.stoppedAs(), message: a.Preempting}
	}
	return ending{class: p.Class, exit: p.ExitCode, message: p.Message}
}

// closePart ends one node's part of an open attempt. The attempt ends with its last part (rule L12); one that is not
// started ends with its first, since nothing of it runs anywhere.
func (t *tx) closePart(a *Attempt, node string, how ending) {
	t.noteOutage(a, how)
	if len(a.Gang) == 0 {
		a.ExitCode, a.EndedAt = how.exit, how.at
		t.closeAttempt(a, how.class, how.message)
		return
	}
	t.endPart(a, a.On(node), how)
	if a.blames(how.class, how.follows) {
		a.StoppedBy = node
	}
	if a.State == AttemptAssigned {
		t.endParts(a, ending{class: ClassCancelled, message: a.broken()})
	}
	if slices.ContainsFunc(a.Gang, func(p Part) bool { return p.Open() }) {
		t.putAttempt(a)
		t.putExperiment(t.experiment(a.Experiment)) // who follows the experiment learns of it
		return
	}
	all := a.outcome()
	if all.class == ClassCompleted && t.meta.version() >= Version17 {
		all.message = a.withWarning(all.message)
	}
	a.ExitCode = all.exit
	a.EndedAt = slices.MaxFunc(a.Gang, func(x, y Part) int { return x.EndedAt.Compare(y.EndedAt) }).EndedAt
	t.closeAttempt(a, all.class, all.message)
}

// blames says whether a part that ends so decides how its gang ends: the first that fails does, unless it was ordered to
// stop before. A machine or card that fails is never the consequence of a part that crashed elsewhere, but such a crash is
// mostly the consequence of it and reported long before; so infrastructure is blamed even later.
func (a *Attempt) blames(class Class, follows bool) bool {
	switch {
	case class == ClassCompleted || !a.Preempting.IsZero():
		return false
	case a.StoppedBy == "":
		return true
	case a.On(a.StoppedBy).Follows && !follows && class != ClassCancelled:
		return true // it was heard later, and is what the first one followed from
	}
	// Likewise, other ranks may crash before the one that is stopped for a stall has exited.
	return (class.Infrastructure() || class == ClassStalled) && !a.On(a.StoppedBy).Class.Infrastructure()
}

// endPart ends an open part of a gang and frees what it held.
func (t *tx) endPart(a *Attempt, p *Part, how ending) {
	p.EndedAt, p.Class, p.ExitCode, p.Message, p.Follows = cmp.Or(how.at, t.now), how.class, how.exit, how.message, how.follows
	t.free(a.Token, p.GPUs)
}

// endParts ends all parts of a gang that are open.
func (t *tx) endParts(a *Attempt, how ending) {
	for i := range a.Gang {
		if p := &a.Gang[i]; p.Open() {
			t.endPart(a, p, how)
		}
	}
}
