package fsm

import (
	"iter"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxReaders is the maximum number of readers of a project.
const MaxReaders = 500

// Privacy specifies who may read a project. Administrators always may, and every user may read
// their own runs.
type Privacy struct {
	Private bool     `json:"private,omitempty"`
	Readers []string `json:"readers,omitempty"` // sorted
	// Owner is the reader who may change the readers. It is empty if only administrators may.
	Owner string `json:"owner,omitempty"`
	// FormerOwner is the owner who was removed, until the project is transferred.
	FormerOwner string `json:"former_owner,omitempty"`
	// Alias numbers the projects that have ever been private. It never changes, so that usage
	// counters keep their labels.
	Alias int `json:"alias,omitempty"`
}

func (p *Project) readBy(user string) bool {
	return p == nil || !p.Private || slices.Contains(p.Readers, user)
}

// SetReaders makes a project private and changes its readers, or makes it public. It adds and
// removes individual names, so that concurrent changes do not overwrite each other.
type SetReaders struct {
	Project string   `json:"project"`
	Public  bool     `json:"public,omitempty"`
	Add     []string `json:"add,omitempty"`
	Remove  []string `json:"remove,omitempty"`
	// Admin is set if the caller is an administrator. Roles belong to tokens, so only the proposer
	// knows this.
	Admin bool `json:"admin,omitempty"`
}

// Kind implements Command.
func (*SetReaders) Kind() string { return "readers" }

func (c *SetReaders) apply(t *tx) Result {
	if c.Project == "" {
		return refuse(Invalid, message.New("state.project_without_name"))
	}
	if c.Project == SharedProject {
		return refuse(Invalid, message.New("state.default_project_public", "project", SharedProject))
	}
	p := Project{Name: c.Project}
	if old := t.view().Project(c.Project); old != nil {
		p = *old
	}
	if !c.Admin {
		if why := t.notOwner(&p); !why.IsZero() {
			return refuse(Forbidden, why)
		}
		if !p.Private {
			p.Owner = t.by
			p.Readers = []string{t.by}
		}
	}
	p.Private = true
	p.changeReaders(c.Add, c.Remove)
	switch {
	case c.Public:
		p.Privacy = Privacy{Alias: p.Alias}
	case len(p.Readers) > MaxReaders || slices.Contains(p.Readers, ""):
		return refuse(Invalid, message.New("state.readers_invalid", "most", MaxReaders))
	case !c.Admin && p.Owner == "":
		return refuse(Conflict, message.New("state.owner_stays_reader"))
	case p.Alias == 0:
		for _, other := range t.projects.all() {
			p.Alias = max(p.Alias, other.Alias)
		}
		p.Alias++
	}
	t.put(&p)
	t.touchRuns(p.Name)
	t.dropUnreadableEvents()
	return ok()
}

// touchRuns marks a project's runs as changed after their visibility has changed, because event
// streams and blocking reads rely on the index of the last change.
func (t *tx) touchRuns(project string) {
	for _, e := range slices.Collect(t.view().Experiments()) {
		if e.Project == project {
			t.putExperiment(t.experiment(e.ID))
		}
	}
}

func (p *Privacy) changeReaders(add, remove []string) {
	p.Readers = slices.Sorted(slices.Values(Retag(p.Readers, add, remove)))
	if !slices.Contains(p.Readers, p.Owner) {
		p.Owner = ""
	}
}

// notOwner returns the reason why the calling member may not change a project's readers. A member
// controls a public project only while no other user has anything in it.
func (t *tx) notOwner(p *Project) message.Message {
	if p.Private {
		if p.Owner == "" || p.Owner != t.by {
			return message.New("state.readers_not_owner", "project", p.Name)
		}
		return message.Message{}
	}
	for e := range t.view().Experiments() {
		if e.Project == p.Name && e.User != t.by {
			return message.New("state.project_shared", "project", p.Name, "user", e.User)
		}
	}
	for s := range t.view().SecretsOf("", p.Name) {
		if s.By != t.by {
			return message.New("state.project_shared", "project", p.Name, "user", s.By)
		}
	}
	return message.Message{}
}

func (c *SetReaders) describe(v View) message.Message {
	switch p := v.Project(c.Project); {
	case !p.Private:
		return message.New("state.audit_public", "project", p.Name)
	case len(p.Readers) == 0:
		return message.New("state.audit_private", "project", p.Name)
	default:
		return message.New("state.audit_readers", "project", p.Name, "readers", p.Readers)
	}
}

// PrivateProjects iterates over the private projects that this view may read, in name order.
func (v View) PrivateProjects() iter.Seq[*Project] {
	return func(yield func(*Project) bool) {
		for _, p := range v.projects.all() {
			if p.Private && !v.HidesProject(p.Name) && !yield(p) {
				return
			}
		}
	}
}

// dropReader removes a removed user from the readers of all projects, because subscriptions work
// without a token and another user may get the name.
func (t *tx) dropReader(user string) {
	for _, old := range slices.Collect(t.view().PrivateProjects()) {
		if old.readBy(user) {
			p := *old
			if p.Owner == user && t.meta.version() >= Version18 {
				p.FormerOwner = user
			}
			p.changeReaders(nil, []string{user})
			t.put(&p)
		}
	}
}

// mayNotify reports whether a user may be notified about an experiment.
func (t *tx) mayNotify(user string, e *Experiment) bool {
	if e == nil || e.User == user || t.view().Project(e.Project).readBy(user) {
		return true
	}
	for a := range t.view().AllAccess() {
		isOfUser := (a.Kind == AccessUser || a.Kind == AccessSession) && a.User == user
		if isOfUser && a.Role == Admin && !t.expired(a) {
			return true
		}
	}
	return false
}

// dropUnreadableEvents filters unsent notifications after a user has lost access, because their
// text is rendered when they are sent, up to a day later.
func (t *tx) dropUnreadableEvents() {
	for _, old := range slices.Collect(t.view().Notifications()) {
		if old.Subscription == "" {
			continue // the address comes from the runs' own configs
		}
		n := old.clone()
		n.Happened = slices.DeleteFunc(n.Happened, func(h Happening) bool { return !t.mayNotify(n.User, t.view().Experiment(h.Experiment)) })
		switch len(n.Happened) {
		case len(old.Happened):
		case 0:
			t.drop(old)
		default:
			t.put(n)
		}
	}
}
