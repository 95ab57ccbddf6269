package fsm

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Keep is the retention period of run files, counted from the run's end: a duration in
// time.Duration's format, KeepForever, or "" for the default. A project defaults to the cluster's
// setting, and the cluster to forever.
type Keep string

const (
	// KeepForever retains files until a user deletes them.
	KeepForever Keep = "forever"
	// KeepTag marks runs whose files are retained regardless of their project's retention period.
	KeepTag = "keep"
	// KeepNotice is the minimum time that files are retained after they lose their protection,
	// because a retention period or tag changed or another run became the best. It leaves users
	// time to tag the runs that they want to keep.
	KeepNotice = 7 * 24 * time.Hour
	// MinKeep is the shortest retention period.
	MinKeep = 24 * time.Hour
)

// Time returns the retention period as a duration, or 0 for forever.
func (k Keep) Time() time.Duration {
	d, err := time.ParseDuration(string(k))
	if err != nil {
		return 0
	}
	return d
}

func (k Keep) malformed() message.Message {
	if k == "" || k == KeepForever || k.Time() >= MinKeep {
		return message.Message{}
	}
	return message.New("state.keep_invalid", "keep", string(k))
}

// Keeping is a retention period and the time at which it took effect.
type Keeping struct {
	Keep Keep `json:"keep,omitempty"`
	// KeepSince is also updated when the metric that determines the best run changes.
	KeepSince time.Time `json:"keep_since,omitzero"`
}

// SetKeep changes the retention period of projects that have none of their own.
type SetKeep struct {
	Keep Keep `json:"keep"`
}

// Kind implements Command.
func (*SetKeep) Kind() string { return "keep" }

func (c *SetKeep) apply(t *tx) Result {
	if why := c.Keep.malformed(); !why.IsZero() {
		return refuse(Invalid, why)
	}
	if c.Keep != t.meta.Keep {
		t.meta.Keeping = Keeping{c.Keep, t.now}
		t.meta.KeepIndex = t.index
	}
	return ok()
}

// resetKeepSince resets a project's KeepSince if its retention period or one of its goals has
// changed.
func (t *tx) resetKeepSince(p *Project, old *Project) {
	if old == nil {
		old = &Project{}
	}
	sameGoal := func(a, b Scoring) bool { return a.Metric == b.Metric && a.Goal == b.Goal }
	sameGoals := sameGoal(old.Scoring(), p.Scoring()) && maps.EqualFunc(old.Own, p.Own, sameGoal)
	if t.meta.version() < Version6 || (old.Keep == p.Keep && sameGoals) {
		return
	}
	p.KeepSince = t.now
	t.meta.KeepIndex = t.index
}

// beginRanking restarts the notice period of projects with a goal, since another of their runs may
// now be the best.
func (t *tx) beginRanking() {
	for _, old := range t.projects.all() {
		if p := *old; p.Metric != "" {
			p.KeepSince = t.now
			t.meta.KeepIndex = t.index
			t.put(&p)
		}
	}
}

// noteLostMetrics restarts the notice period of a project if one of its finished runs was read again
// and has lost a metric. That may have been the goal, which protected the run as the best one.
func (t *tx) noteLostMetrics(e *Experiment, old *Results) {
	project := t.view().Project(e.Project)
	if project == nil || !e.Status.Ended() {
		return
	}
	names := slices.Concat(e.Results.Names(), e.Results.formerNames())
	isLost := func(name string) bool { return !slices.Contains(names, name) }
	hasGoal := project.Metric != "" || len(project.Own) > 0
	if hasGoal && slices.ContainsFunc(slices.Concat(old.Names(), old.formerNames()), isLost) {
		p := *project
		p.KeepSince = t.now
		t.meta.KeepIndex = t.index
		t.put(&p)
	}
}

// DefaultKeep returns the retention period of projects that have none of their own.
func (v View) DefaultKeep() Keep { return cmp.Or(v.meta.Keep, KeepForever) }

// Kept is the reason why a run's files are exempt from its project's retention period.
type Kept string

// Values of Kept.
const (
	KeptByTag    Kept = "tag"
	KeptAsBest   Kept = "best"
	KeptImported Kept = "imported"
	// KeptContinued applies while a continuation of the run has files, or has not ended.
	KeptContinued Kept = "continued"
)

// Expiries computes when the retention period of run files expires. It is tied to one view and is
// not safe for concurrent use.
type Expiries struct {
	view   View
	scopes map[Scope]*projectExpiry
	// continuations is by original. It is nil until it is needed.
	continuations map[uint64][]*Experiment
}

// Expiries returns an Expiries for this view.
func (v View) Expiries() *Expiries {
	return &Expiries{view: v.whole(), scopes: map[Scope]*projectExpiry{}}
}

// projectExpiry holds the retention data of a project, or of a user's scope in it.
type projectExpiry struct {
	keep  time.Duration // 0 means forever
	since time.Time
	best  uint64 // the best run that has files; 0 for none
	// surpassed records when each former best run was surpassed.
	surpassed map[uint64]time.Time
}

// Of returns the time at which a run's files will be deleted, or zero for never. If the files are
// exempt from the project's retention period, it also returns the reason.
func (x *Expiries) Of(e *Experiment) (time.Time, Kept) {
	if !e.HasFiles() || e.Hidden {
		return time.Time{}, ""
	}
	p := x.scope(Scope{Project: e.Project})
	own := x.scope(x.view.ScopeOf(e))
	switch {
	case p.keep == 0:
		return time.Time{}, ""
	case slices.Contains(e.Tags, KeepTag):
		return time.Time{}, KeptByTag
	case e.Origin != "": // it may have ended years before it was imported
		return time.Time{}, KeptImported
	case e.ID == p.best || e.ID == own.best:
		return time.Time{}, KeptAsBest
	}
	notices := []time.Time{p.since, p.surpassed[e.ID], own.surpassed[e.ID], e.UntaggedAt, e.ArrivedAt}
	for _, later := range x.continuationsOf(e) {
		if later.needsOriginal() {
			return time.Time{}, KeptContinued
		}
		if later.FilesDeleted != nil {
			notices = append(notices, later.FilesDeleted.At)
		}
	}
	at := e.retainedSince().Add(p.keep)
	for _, notice := range notices {
		if least := notice.Add(KeepNotice); !notice.IsZero() && least.After(at) {
			at = least
		}
	}
	return at, ""
}

// retainedSince returns the time from which a run's retention period counts. A moved run counts as
// if it had ended on arrival, so that neither it nor the best run that it surpasses expires at
// once.
func (e *Experiment) retainedSince() time.Time {
	if e.ArrivedAt.After(e.EndedAt) {
		return e.ArrivedAt
	}
	return e.EndedAt
}

// Expired returns up to most runs whose files have expired at now. It skips runs that a queued or
// running experiment may need.
func (x *Expiries) Expired(now time.Time, most int) (list []uint64) {
	users := x.view.FileUsers()
	for e := range x.view.Experiments() {
		if at, _ := x.Of(e); !at.IsZero() && !at.After(now) && users[e.ID] == 0 {
			list = append(list, e.ID)
			if len(list) == most {
				break
			}
		}
	}
	return list
}

func (x *Expiries) continuationsOf(e *Experiment) []*Experiment {
	if x.continuations == nil {
		x.continuations = map[uint64][]*Experiment{}
		for later, original := range x.view.continuations() {
			x.continuations[original] = append(x.continuations[original], later)
		}
	}
	return x.continuations[e.ID]
}

func (x *Expiries) scope(scope Scope) *projectExpiry {
	p := x.scopes[scope]
	if p != nil {
		return p
	}
	p = &projectExpiry{surpassed: map[uint64]time.Time{}}
	x.scopes[scope] = p
	settings := x.view.Project(scope.Project)
	usual := x.view.meta.Keeping
	if settings == nil {
		settings = &Project{}
	}
	p.keep = settings.Keep.Time()
	p.since = settings.KeepSince
	if settings.Keep == "" {
		p.keep = usual.Keep.Time()
		if usual.KeepSince.After(p.since) {
			p.since = usual.KeepSince
		}
	}
	if p.keep > 0 {
		p.findBest(x.view, scope)
	}
	return p
}

// BestRun returns the best run with files of a scope that has a goal, or 0.
func (v View) BestRun(scope Scope) uint64 {
	p := projectExpiry{surpassed: map[uint64]time.Time{}}
	if !v.HidesProject(scope.Project) {
		p.findBest(v.whole(), scope)
	}
	return p.best
}

// findBest visits the runs in the order in which they ended, since each was the best only until a
// better one ended.
func (p *projectExpiry) findBest(v View, scope Scope) {
	settings := v.Scoring(scope)
	if settings.Metric == "" {
		return
	}
	var ended []*Experiment
	for e := range v.Experiments() {
		if scope.Has(e) && e.Origin == "" && e.HasFiles() {
			ended = append(ended, e)
		}
	}
	slices.SortStableFunc(ended, func(a, b *Experiment) int { return a.retainedSince().Compare(b.retainedSince()) })
	best := math.NaN()
	for _, e := range ended {
		value := e.ResultFor(settings.Metric, settings.Goal).Value
		if v.Version() < Version17 {
			value = formerValue(e.Results, settings)
		}
		if !settings.Goal.Better(value, best) {
			continue
		}
		if p.best != 0 {
			p.surpassed[p.best] = e.retainedSince()
		}
		p.best = e.ID
		best = value
	}
}

// formerValue returns the value by which releases before Version17 protect a run: the best
// of all metrics that end in the project's, even if the loss diverged. It applies until the raise,
// which starts a notice period for runs that lose their protection.
func formerValue(r *Results, p Scoring) float64 {
	best := math.NaN()
	for _, m := range r.Named(p.Metric) {
		if v := m.Figure(string(p.Goal)); p.Goal.Better(v, best) {
			best = v
		}
	}
	return best
}
