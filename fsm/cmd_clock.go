package fsm

import (
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// expired reports whether a token has expired. A state whose time is ahead does not expire tokens
// early.
func (t *tx) expired(a *Access) bool {
	if t.meta.version() >= Version4 {
		return a.Expired(t.at)
	}
	return a.Expired(t.now)
}

// farAhead is the lead beyond which the state's time is set back. With a smaller lead, the state's
// time pauses until the clocks catch up.
const farAhead = time.Minute

// DatedAhead reports whether the state's time is so far ahead of now that the leader should set it
// back.
func (v View) DatedAhead(now time.Time) bool {
	return v.Version() >= Version4 && v.Time().Sub(now) > farAhead
}

// SetClock sets the state's time back to the entry's time, along with all timestamps recorded while
// it was ahead. In versions where the leader did not stamp entries, a single machine whose clock
// was years ahead could advance the state that far.
type SetClock struct{}

// Kind implements Command.
func (*SetClock) Kind() string { return "clock" }

func (*SetClock) apply(t *tx) Result {
	if t.at.IsZero() || !t.view().DatedAhead(t.at) {
		return refuse(Conflict, message.New("state.clock_not_ahead")) // a duplicate
	}
	t.was = t.meta.Time.Time()
	t.redate(redating{to: t.at, back: t.was.Sub(t.at)})
	t.now = t.at
	return ok()
}

// redating moves all times later than to back by the same amount, which preserves order and
// durations. No time moves before the newest correctly dated experiment. File write times stay as
// their machine's clock reported them, because they are compared with other files on that machine.
type redating struct {
	to     time.Time
	back   time.Duration
	newest time.Time
	moved  bool
}

func (r *redating) move(times ...*time.Time) {
	for _, at := range times {
		if at.After(r.to) {
			*at = at.Add(-r.back)
			r.moved = true
			if at.Before(r.newest) {
				*at = r.newest
			}
		}
	}
}

// changed reports whether any time was moved since the last call.
func (r *redating) changed() bool {
	moved := r.moved
	r.moved = false
	return moved
}

func (t *tx) redate(r redating) {
	old := t.tables // iterate over an immutable copy
	for _, x := range old.experiments.all() {
		e := *x
		if e.Origin == "" && !e.CreatedAt.After(r.to) {
			r.newest = e.CreatedAt // creation times increase with IDs
		}
		e.Lacks = slices.Clone(x.Lacks)
		for i := range e.Lacks {
			r.move(&e.Lacks[i].At)
		}
		if e.FilesDeleted != nil {
			deleted := *x.FilesDeleted
			r.move(&deleted.At)
			e.FilesDeleted = &deleted
		}
		if e.Paused != nil {
			e.Paused = new(*x.Paused)
			r.move(&e.Paused.Since)
		}
		r.move(&e.CreatedAt, &e.QueuedAt, &e.StartedAt, &e.EndedAt, &e.NotBefore, &e.UntaggedAt, &e.ArrivedAt)
		if r.changed() {
			t.putExperiment(&e)
		}
	}
	for _, x := range old.attempts.all() {
		a := x.clone()
		for i := range a.Gang {
			r.move(&a.Gang[i].StartedAt, &a.Gang[i].EndedAt)
		}
		if a.Pause != nil {
			a.Pause = new(*x.Pause)
			r.move(&a.Pause.At)
		}
		r.move(&a.AssignedAt, &a.StartedAt, &a.EndedAt, &a.PauseWithdrawnAt)
		if r.changed() {
			t.putAttempt(a)
		}
	}
	redateAll(t, r, old.checkpoints.all(), func(r *redating, c *Checkpoint) { r.move(&c.At) })
	redateAll(t, r, old.projects.all(), func(r *redating, p *Project) { r.move(&p.KeepSince) })
	r.move(&t.meta.KeepSince)
	if r.changed() {
		t.meta.KeepIndex = t.index
	}
	t.redateMachines(r, old)
	t.redateTrees(r, old)
	t.redateAuditAndKeys(r, old)
	t.redateNotifications(r, old)
	t.redateUsage(r, old)
	t.redateScheduling(r, old)
	redateAll(t, r, old.programs.all(), func(r *redating, p *ResumeRecord) { r.move(&p.At) })
	redateAll(t, r, old.reports.all(), func(r *redating, x *Report) { r.move(&x.CreatedAt, &x.EditedAt, &x.DeletedAt) })
	redateAll(t, r, old.savedViews.all(), func(r *redating, v *SavedView) { r.move(&v.CreatedAt, &v.EditedAt) })
}

// redateAll calls move on a shallow copy of each record, and stores the copies that have changed.
func redateAll[K, R any](t *tx, r redating, records iter.Seq2[K, *R], move func(*redating, *R)) {
	for _, old := range records {
		record := *old
		move(&r, &record)
		if r.changed() {
			t.put(&record)
		}
	}
}

func (t *tx) redateMachines(r redating, old tables) {
	for _, x := range old.nodes.all() {
		n := *x
		n.Strikes = slices.Clone(x.Strikes)
		for i := range n.Strikes {
			r.move(&n.Strikes[i].At)
		}
		r.move(&n.JoinedAt, &n.LostAt)
		if r.changed() {
			t.put(&n)
		}
	}
	for _, x := range old.access.all() {
		a := *x
		life := a.ExpiresAt.Sub(a.CreatedAt)
		r.move(&a.CreatedAt)
		if !r.changed() {
			continue
		}
		// Otherwise the issuer's clock was right and only the state's was wrong.
		if !a.ExpiresAt.IsZero() && life > 0 {
			a.ExpiresAt = a.CreatedAt.Add(life)
		}
		t.put(&a)
	}
}

func (t *tx) redateAuditAndKeys(r redating, old tables) {
	redateAll(t, r, old.audit.all(), func(r *redating, line *Audited) { r.move(&line.At) })
	for _, x := range old.refusals.all() {
		line := *x
		r.move(&line.At)
		if r.changed() {
			setRow(t.edit, &t.refusals, line.Index, &line)
		}
	}
	for _, x := range old.keys.all() {
		if x.At > toNano(r.to) {
			k := *x
			k.At -= nanotime(r.back)
			t.put(&k)
		}
	}
}
