package fsm

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
)

// This file alone decides what users see of projects and datasets that they may not read. Redacted
// records are built from an allowlist of fields, so a new field is hidden until it is added here.

// hiddenName replaces the name of a hidden experiment.
const hiddenName = "(private)"

// restriction specifies which projects a view hides from one user.
type restriction struct {
	user    string
	aliases map[string]string // by name, for each project that the user may not read
	notice  message.Message
}

// For returns the view of a user who is not an administrator. It still contains other users' runs
// in projects that the user may not read, since they hold GPUs and queue positions, but they are
// marked Hidden and have no content.
func (v View) For(user string) View {
	v = v.ForReader(user)
	for p := range v.PrivateProjects() {
		if p.readBy(user) {
			continue
		}
		if v.restriction == nil {
			v.restriction = &restriction{user: user, aliases: map[string]string{}, notice: message.New("state.private_run")}
		}
		v.restriction.aliases[p.Name] = p.AliasName()
	}
	return v
}

// ForReader is like For, but hides no project. It is for a user whose access to the runs in question
// is already decided.
func (v View) ForReader(user string) View {
	v = v.whole()
	v.viewer = user
	return v
}

func (v View) whole() View { return View{tables: v.tables, index: v.index, positions: v.positions} }

// AliasName returns the name under which non-readers see a private project.
func (p *Privacy) AliasName() string { return "(private " + strconv.Itoa(p.Alias) + ")" }

// Restricted reports whether the view hides any project.
func (v View) Restricted() bool { return v.restriction != nil }

// HidesProject reports whether the view's user may not read a project.
func (v View) HidesProject(name string) bool {
	return v.Restricted() && v.restriction.aliases[name] != ""
}

func (v View) hides(user, project string) bool {
	return v.HidesProject(project) && user != v.restriction.user
}

// Hides reports whether the content of an experiment is hidden.
func (v View) Hides(experiment uint64) bool {
	if !v.Restricted() {
		return false
	}
	e := v.experiments.get(experiment)
	return e != nil && v.hides(e.User, e.Project)
}

// redactEnd returns the message of another user's run without the names of a dataset's files, and
// without keys. Runs before Version20 have stored their last line of output with them.
func (v View) redactEnd(experiment uint64, m message.Message) message.Message {
	if v.viewer == "" || m.IsZero() || v.experiments.get(experiment).User == v.viewer {
		return m
	}
	m = m.Rewrite(func(m message.Message) message.Message {
		if disclosures.Of(m) == quotesDataset {
			return m.Recode("layer.written", "dataset")
		}
		return m
	})
	if keys := (credential.Mask{}).WithKeys(); keys.Contains(m.AppendJSON(nil)) {
		return message.Plain(keys.Text(m.String()))
	}
	return m
}

func (v View) redactExperiment(e *Experiment) *Experiment {
	if e == nil {
		return nil
	}
	if !v.hides(e.User, e.Project) {
		if m := v.redactEnd(e.ID, e.Message); m != e.Message {
			e = new(*e)
			e.Message = m
		}
		return e
	}
	shown := &Experiment{
		Hidden: true, Name: hiddenName, Project: v.restriction.aliases[e.Project], Message: v.restriction.notice,
		ID: e.ID, Batch: e.Batch, Ordinal: e.Ordinal, User: e.User, Status: e.Status, Class: e.Class, Priority: e.Priority, Place: e.Place,
		Attempts: e.Attempts, Token: e.Token, Cancelling: e.Cancelling, DiskBytes: e.DiskBytes,
		Paused: e.Paused, Pauses: e.Pauses, AssignedAs: e.AssignedAs, Staging: e.Staging, ImportedAttempt: e.ImportedAttempt,
		CreatedAt: e.CreatedAt, QueuedAt: e.QueuedAt, StartedAt: e.StartedAt, EndedAt: e.EndedAt, EndIndex: e.EndIndex, ModifyIndex: e.ModifyIndex,
	}
	if e.Origin != "" {
		shown.Origin = hiddenName // imported runs do not count as usage
	}
	return shown
}

func (v View) redactExperiments(all iter.Seq[*Experiment]) iter.Seq[*Experiment] {
	if v.viewer == "" && !v.Restricted() {
		return all
	}
	return func(yield func(*Experiment) bool) {
		all(func(e *Experiment) bool { return yield(v.redactExperiment(e)) })
	}
}

func (v View) redactBatch(b *Batch) *Batch {
	if b == nil || !v.Hides(b.ID) {
		return b
	}
	return &Batch{ID: b.ID, Count: b.Count, Extensions: b.Extensions, User: b.User, Spec: Spec{
		Project: v.Experiment(b.ID).Project, Priority: b.Spec.Priority, Device: b.Spec.Device, CPUs: b.Spec.CPUs, Memory: b.Spec.Memory,
		After: b.Spec.After, AfterAny: b.Spec.AfterAny, AfterFailure: b.Spec.AfterFailure,
	}}
}

func (v View) redactAttempt(a *Attempt) *Attempt {
	if a == nil {
		return nil
	}
	if !v.Hides(a.Experiment) {
		if m := v.redactEnd(a.Experiment, a.Message); m != a.Message {
			a = new(*a)
			a.Message = m
		}
		return a
	}
	shown := &Attempt{
		Token: a.Token, Experiment: a.Experiment, Number: a.Number, Previous: a.Previous, Node: a.Node, GPUs: a.GPUs, State: a.State, Class: a.Class,
		StoppedBy: a.StoppedBy, Lease: a.Lease, Lacks: a.Lacks, Waited: a.Waited, Load: a.Load, DiskBytes: a.DiskBytes, Backfill: a.Backfill, Share: a.Share,
		Pause: a.Pause, Borrowed: a.Borrowed, Overtook: a.Overtook,
		AssignedAt: a.AssignedAt, StartedAt: a.StartedAt, EndedAt: a.EndedAt, EndIndex: a.EndIndex,
	}
	for _, p := range a.Gang {
		shown.Gang = append(shown.Gang, Part{Slot: p.Slot, StartedAt: p.StartedAt, EndedAt: p.EndedAt, Class: p.Class, Follows: p.Follows, Load: p.Load})
	}
	return shown
}

// redactProject keeps only the fields that affect a former reader's own runs.
func (v View) redactProject(p *Project) *Project {
	if p == nil || !v.HidesProject(p.Name) {
		return p
	}
	return &Project{Name: p.Name, Keeping: p.Keeping, Private: true, Alias: p.Alias}
}

// redactDataset returns nil for a dataset that the viewer may not use, and otherwise omits the
// private projects that it is shared with.
func (v View) redactDataset(d *Dataset) *Dataset {
	switch {
	case d == nil || v.viewer == "" || d.Owner == v.viewer:
		return d
	case !v.MayUseDataset(v.viewer, d):
		return nil
	case slices.ContainsFunc(d.Projects, v.HidesProject):
		d = d.clone()
		d.Projects = slices.DeleteFunc(d.Projects, v.HidesProject)
	}
	return d
}

// TreeName returns the name of a tree's dataset or the path of its environment, or "" if the viewer
// may not see it.
func (v View) TreeName(t *Tree) string {
	if list := v.DatasetsOf(t.ID); len(list) > 0 {
		return list[0].String()
	}
	if v.viewer == "" || v.viewer == t.User() {
		return t.Path
	}
	return ""
}

// hidesDatasetIn reports whether an audit message names a dataset that the viewer cannot see.
func (v View) hidesDatasetIn(m message.Message) bool {
	if v.viewer == "" || !datasetAudits.Of(m) {
		return false
	}
	name := m.Text("dataset")
	i := strings.LastIndexByte(name, '/')
	return i < 0 || (name[:i] != v.viewer && v.Dataset(DatasetName{Owner: name[:i], Name: name[i+1:]}) == nil)
}

func (v View) redactUsage(k UsageKey) UsageKey {
	if v.hides(k.User, k.Project) {
		k.Project = v.restriction.aliases[k.Project]
	}
	return k
}

func (v View) redactShares(s Shares) Shares {
	for p := range v.whole().PrivateProjects() {
		if share := s.Projects[p.Name]; share != nil && v.HidesProject(p.Name) {
			delete(s.Projects, p.Name)
			s.Projects[p.AliasName()] = share
		}
	}
	return s
}

func (v View) redactQueue(queue []*Queued) []*Queued {
	for i := 0; v.Restricted() && i < len(queue); i++ {
		q := queue[i]
		q.Experiment = v.redactExperiment(q.Experiment)
		q.Submission = v.redactBatch(q.Submission)
	}
	return queue
}

// disclosure is what a message quotes from a run or a dataset that may be hidden.
type disclosure int

const (
	quotesPath disclosure = iota + 1
	quotesOutput
	quotesProgram
	quotesDataset
)

var disclosures = message.Causes[disclosure]{
	"state.checkpoint_path_outside": quotesPath,
	"plan.fault_saying":             quotesOutput,
	"plan.fault_of_program":         quotesProgram,
	"layer.discarded":               quotesDataset,
	"layer.moved":                   quotesDataset,
	"layer.not_removed":             quotesDataset,
}

func (v View) redactAudited(a *Audited) *Audited {
	if v.hidesDatasetIn(a.Sentence) {
		shown := *a
		shown.Sentence = message.New("state.audit_dataset_hidden")
		return &shown
	}
	if !v.Restricted() {
		return a
	}
	shown := *a
	alias := ""
	shown.Sentence = a.Sentence.Rewrite(func(m message.Message) message.Message {
		if project := m.Text("project"); v.HidesProject(project) {
			alias = v.restriction.aliases[project]
		}
		if disclosures.Of(m) == quotesPath {
			return message.New("state.checkpoint_path_outside", "path", "…")
		}
		return m
	})
	if a.Sentence.IsPlain() { // state version 1 stored English sentences
		_, project, _ := strings.Cut(a.Sentence.String(), " project ")
		alias = v.restriction.aliases[project]
	}
	if alias != "" {
		shown.Sentence = message.New("state.audit_hidden", "project", alias)
	}
	return &shown
}

// Redact removes from a planner message any data that may come from a hidden run: the program and
// the output that marked a machine as faulty. The message does not identify the run that they
// belong to.
func (v View) Redact(m message.Message) message.Message {
	if !v.Restricted() {
		return m
	}
	return m.Rewrite(func(m message.Message) message.Message {
		switch disclosures.Of(m) {
		case quotesOutput:
			return m.Recode("plan.fault", "experiments")
		case quotesProgram:
			return message.New("state.one_program")
		}
		return m
	})
}
