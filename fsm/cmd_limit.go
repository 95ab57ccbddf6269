package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfLimits is from when on people and projects have limits.
const VersionOfLimits = 6

// Unlimited is a limit that allows any amount.
const Unlimited = -1

// Subject is whom a limit is for: one person, or one project with all who work in it. With neither it is each person who has no limit of their own.
type Subject struct {
	User    string `json:"user,omitempty"`
	Project string `json:"project,omitempty"`
}

func (s Subject) compare(o Subject) int {
	return cmp.Or(strings.Compare(s.User, o.User), strings.Compare(s.Project, o.Project))
}

// Limit is what a subject may use at once. For a person, what is not set is as for each person; else it is not limited.
type Limit struct {
	Subject
	GPUs *int64 `json:"gpus,omitempty"`
	// Waiting is how many of their experiments may wait, the held ones included.
	Waiting *int64 `json:"waiting,omitempty"`
	Disk    *int64 `json:"disk,omitempty"` // bytes
	// Urgent says whether a person who is no administrator may give experiments the priority urgent, and move them past those of others.
	Urgent *bool `json:"urgent,omitempty"`
}

func (l *Limit) empty() bool {
	return l.GPUs == nil && l.Waiting == nil && l.Disk == nil && l.Urgent == nil
}

// The fields of a limit, as SetLimit.Unset names them.
const (
	LimitGPUs    = "gpus"
	LimitWaiting = "waiting"
	LimitDisk    = "disk"
	LimitUrgent  = "urgent"
)

// LimitFields lists the fields of a limit.
func LimitFields() []string { return []string{LimitGPUs, LimitWaiting, LimitDisk, LimitUrgent} }

// SetLimit changes the limit of a subject; what is neither set nor named in Unset stays as it is. A limit of which nothing is set is removed.
type SetLimit struct {
	Limit Limit    `json:"limit"`
	Unset []string `json:"unset,omitempty"`
}

// Kind implements Command.
func (*SetLimit) Kind() string { return "limit" }

func (*SetLimit) since() int { return VersionOfLimits }

func (c *SetLimit) apply(t *tx) Result {
	if c.Limit.User != "" && c.Limit.Project != "" {
		return refuse(Invalid, message.New("state.limit_of_two"))
	}
	if c.Limit.Project != "" && c.Limit.Urgent != nil {
		return refuse(Invalid, message.New("state.limit_urgent_project"))
	}
	l, old := Limit{Subject: c.Limit.Subject}, t.limits.get(c.Limit.Subject)
	if old != nil {
		l = *old
	}
	for _, f := range []struct{ field, to *(*int64) }{{&l.GPUs, &c.Limit.GPUs}, {&l.Waiting, &c.Limit.Waiting}, {&l.Disk, &c.Limit.Disk}} {
		if *f.to == nil {
			continue
		}
		if **f.to < Unlimited {
			return refuse(Invalid, message.New("state.limit_negative"))
		}
		*f.field = *f.to
	}
	if c.Limit.Urgent != nil {
		l.Urgent = c.Limit.Urgent
	}
	for _, name := range c.Unset {
		switch name {
		case LimitGPUs:
			l.GPUs = nil
		case LimitWaiting:
			l.Waiting = nil
		case LimitDisk:
			l.Disk = nil
		case LimitUrgent:
			l.Urgent = nil
		default:
			return refuse(Invalid, message.New("state.limit_unknown", "limit", name))
		}
	}
	switch {
	case !l.empty():
		t.put(&l)
	case old == nil:
		return refuse(NotFound, message.New("state.limit_not_found"))
	default:
		t.drop(old)
	}
	return ok()
}

// Bound is a limit in force.
type Bound struct {
	Most int64 // or Unlimited
	// Of is whose limit it is: for a person their own, or that of each person.
	Of Subject
}

// Allows says whether so much is within the limit.
func (b Bound) Allows(amount int64) bool { return b.Most == Unlimited || amount <= b.Most }

// Limits are the limits in force for a person or a project.
type Limits struct {
	GPUs, Waiting, Disk Bound
	// Urgent is the right that Limit.Urgent is about. Administrators have it without; a project never does.
	Urgent bool
}

// LimitsOf gives the limits in force for a person or a project, or with neither those of a person who has none of their own.
func (v View) LimitsOf(s Subject) Limits {
	in := Limits{GPUs: Bound{Most: Unlimited}, Waiting: Bound{Most: Unlimited}, Disk: Bound{Most: Unlimited}}
	if s.Project == "" {
		in.Urgent = v.meta.FoundedAs < VersionOfLimits // older clusters let everybody, until somebody says otherwise
		in.heed(v.limits.get(Subject{}))
	}
	if s != (Subject{}) {
		in.heed(v.limits.get(s))
	}
	return in
}

func (in *Limits) heed(l *Limit) {
	if l == nil {
		return
	}
	for _, f := range []struct {
		bound *Bound
		most  *int64
	}{{&in.GPUs, l.GPUs}, {&in.Waiting, l.Waiting}, {&in.Disk, l.Disk}} {
		if f.most != nil {
			*f.bound = Bound{Most: *f.most, Of: l.Subject}
		}
	}
	if l.Urgent != nil {
		in.Urgent = *l.Urgent
	}
}

// Limits walks all limits that were set: first that of each person, then by project, then by person.
func (v View) Limits() iter.Seq[*Limit] { return values(v.limits.all()) }

// Limit gives what was set for a subject, nil for nothing.
func (v View) Limit(s Subject) *Limit { return v.limits.get(s) }

// Whose names the limit: "the limit for each person", "ana's limit", "project vision's limit".
func (s Subject) Whose() message.Message {
	switch {
	case s.Project != "":
		return message.New("state.limit_of_project", "project", s.Project)
	case s.User != "":
		return message.New("state.limit_of_person", "user", s.User)
	}
	return message.New("state.limit_of_each")
}
