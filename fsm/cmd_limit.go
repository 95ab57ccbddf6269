package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Unlimited is a limit that allows any amount.
const Unlimited = -1

// Subject identifies the target of a limit: one user, or one project across all its users. The zero
// value means each user who has no limit of their own.
type Subject struct {
	User    string `json:"user,omitempty"`
	Project string `json:"project,omitempty"`
}

func (s Subject) compare(o Subject) int {
	return cmp.Or(strings.Compare(s.User, o.User), strings.Compare(s.Project, o.Project))
}

// Limit specifies the resources that a subject may use at one time. A user's unset fields fall back
// to the default for each user. Other unset fields are unlimited.
type Limit struct {
	Subject
	GPUs *int64 `json:"gpus,omitempty"`
	// Waiting is the maximum number of queued experiments, including held ones.
	Waiting *int64 `json:"waiting,omitempty"`
	Disk    *int64 `json:"disk,omitempty"` // bytes
	// Urgent specifies whether a user who is not an administrator may set the priority urgent and
	// move experiments past those of other users.
	Urgent *bool `json:"urgent,omitempty"`
	// High specifies whether a user who is not an administrator may set the priority high.
	High *bool `json:"high,omitempty" since:"17"`
}

func (l *Limit) empty() bool {
	return l.GPUs == nil && l.Waiting == nil && l.Disk == nil && l.Urgent == nil && l.High == nil
}

// Names of a limit's fields, as used in SetLimit.Unset.
const (
	LimitGPUs    = "gpus"
	LimitWaiting = "waiting"
	LimitDisk    = "disk"
	LimitUrgent  = "urgent"
	LimitHigh    = "high"
)

// LimitFields lists the fields of a limit.
func LimitFields() []string {
	return []string{LimitGPUs, LimitWaiting, LimitDisk, LimitUrgent, LimitHigh}
}

// SetLimit changes a subject's limit. Fields that are neither set nor listed in Unset are left
// unchanged. A limit with no fields set is removed.
type SetLimit struct {
	Limit Limit    `json:"limit"`
	Unset []string `json:"unset,omitempty"`
}

// Kind implements Command.
func (*SetLimit) Kind() string { return "limit" }

func (c *SetLimit) apply(t *tx) Result {
	if c.Limit.User != "" && c.Limit.Project != "" {
		return refuse(Invalid, message.New("state.limit_of_two"))
	}
	if c.Limit.Project != "" && c.Limit.Urgent != nil {
		return refuse(Invalid, message.New("state.limit_urgent_project"))
	}
	if c.Limit.Project != "" && c.Limit.High != nil {
		return refuse(Invalid, message.New("state.limit_high_project"))
	}
	l := Limit{Subject: c.Limit.Subject}
	old := t.limits.get(c.Limit.Subject)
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
	l.High = cmp.Or(c.Limit.High, l.High)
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
		case LimitHigh:
			if t.meta.version() < Version17 { // as on the nodes that have not been upgraded
				return refuse(Invalid, message.New("state.limit_unknown", "limit", name))
			}
			l.High = nil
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

// Bound is an effective limit.
type Bound struct {
	Most int64 // or Unlimited
	// Of is the subject that the limit was set for: for a user, either that user or the default for
	// each user.
	Of Subject
}

// Allows reports whether amount is within the limit.
func (b Bound) Allows(amount int64) bool { return b.Most == Unlimited || amount <= b.Most }

// Limits holds the effective limits of a user or project.
type Limits struct {
	GPUs, Waiting, Disk Bound
	// Urgent is the permission described at Limit.Urgent. Administrators have it regardless, and a
	// project never has it.
	Urgent bool
	// High is the permission described at Limit.High. Users have it by default.
	High bool
}

// LimitsOf returns the effective limits of a user or project. For the zero Subject it returns those
// of a user without their own limits.
func (v View) LimitsOf(s Subject) Limits {
	in := Limits{GPUs: Bound{Most: Unlimited}, Waiting: Bound{Most: Unlimited}, Disk: Bound{Most: Unlimited}}
	if s.Project == "" {
		// Older clusters allow it for all users by default.
		in.Urgent = v.meta.FoundedAs < Version6
		in.High = true
		in.override(v.limits.get(Subject{}))
	}
	if s != (Subject{}) {
		in.override(v.limits.get(s))
	}
	return in
}

func (in *Limits) override(l *Limit) {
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
	if l.High != nil {
		in.High = *l.High
	}
}

// Limits iterates over all configured limits: first the default for each user, then by project,
// then by user.
func (v View) Limits() iter.Seq[*Limit] { return values(v.limits.all()) }

// Limit returns the limit configured for a subject, or nil if there is none.
func (v View) Limit(s Subject) *Limit { return v.limits.get(s) }

// Whose returns the name of the subject's limit for use in messages, such as "ana's limit" or
// "project vision's limit".
func (s Subject) Whose() message.Message {
	switch {
	case s.Project != "":
		return message.New("state.limit_of_project", "project", s.Project)
	case s.User != "":
		return message.New("state.limit_of_person", "user", s.User)
	}
	return message.New("state.limit_of_each")
}
