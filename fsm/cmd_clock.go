package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfClock is from when on the state's own time can be set back, and tokens end by the time of the entry alone.
const VersionOfClock = 4

// expired says whether a token is past its time. A state that is dated ahead lets none end early.
func (t *tx) expired(a *Access) bool {
	if t.meta.version() >= VersionOfClock {
		return a.Expired(t.at)
	}
	return a.Expired(t.now)
}

// farAhead is how far ahead the state's own time is set back from; it stands still until the clocks have come to a smaller lead.
const farAhead = time.Minute

// DatedAhead says that the state's own time is so far ahead of what the machines' clocks show that the leader sets it back.
func (v View) DatedAhead(now time.Time) bool {
	return v.Version() >= VersionOfClock && v.Time().Sub(now) > farAhead
}

// SetClock sets the state's own time back to its entry's, and with it all that was dated since it ran ahead. Before leaders dated the
// entries, one machine that believed it was years later was enough to take the state there.
type SetClock struct{}

// Kind implements Command.
func (*SetClock) Kind() string { return "clock" }

func (*SetClock) since() int { return VersionOfClock }

func (*SetClock) apply(t *tx) Result {
	if t.at.IsZero() || !t.view().DatedAhead(t.at) {
		return refuse(Conflict, message.New("state.clock_not_ahead")) // repeated
	}
	t.was = t.meta.Time.Time()
	t.redate(redating{to: t.at, back: t.was.Sub(t.at)})
	t.now = t.at
	return ok()
}

// redating moves times that lie after to back by the same length, so that order and durations stay. None goes back to before the newest
// experiment with a right date. When files were written stays as their machine's clock said: it is compared with other files there.
type redating struct {
	to     time.Time
	back   time.Duration
	newest time.Time
	moved  bool
}

func (r *redating) move(times ...*time.Time) {
	for _, at := range times {
		if at.After(r.to) {
			*at, r.moved = at.Add(-r.back), true
			if at.Before(r.newest) {
				*at = r.newest
			}
		}
	}
}

// took says whether anything was moved since it was asked last.
func (r *redating) took() bool {
	moved := r.moved
	r.moved = false
	return moved
}

func (t *tx) redate(r redating) {
	old := t.tables // what is walked does not change
	for _, x := range old.experiments.all() {
		e := *x
		if e.Origin == "" && !e.CreatedAt.After(r.to) {
			r.newest = e.CreatedAt // their dates grow with their numbers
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
		if r.move(&e.CreatedAt, &e.QueuedAt, &e.StartedAt, &e.EndedAt, &e.NotBefore, &e.UntaggedAt); r.took() {
			t.putExperiment(&e)
		}
	}
	for _, x := range old.attempts.all() {
		a := x.clone()
		for i := range a.Gang {
			r.move(&a.Gang[i].StartedAt, &a.Gang[i].EndedAt)
		}
		if r.move(&a.AssignedAt, &a.StartedAt, &a.EndedAt); r.took() {
			t.putAttempt(a)
		}
	}
	for _, x := range old.checkpoints.all() {
		c := *x
		if r.move(&c.At); r.took() {
			t.put(&c)
		}
	}
	for _, x := range old.projects.all() {
		p := *x
		if r.move(&p.KeepSince); r.took() {
			t.put(&p)
		}
	}
	if r.move(&t.meta.KeepSince); r.took() {
		t.meta.KeepIndex = t.index
	}
	t.redateMachines(r, old)
	t.redateMemories(r, old)
	t.redateNotifications(r, old)
	t.redateUsage(r, old)
	t.redateScheduling(r, old)
	t.redateAuthored(r, old)
}

func (t *tx) redateMachines(r redating, old tables) {
	for _, x := range old.nodes.all() {
		n := *x
		n.Strikes = slices.Clone(x.Strikes)
		for i := range n.Strikes {
			r.move(&n.Strikes[i].At)
		}
		if r.move(&n.JoinedAt, &n.LostAt); r.took() {
			t.put(&n)
		}
	}
	for _, x := range old.access.all() {
		a := *x
		life := a.ExpiresAt.Sub(a.CreatedAt)
		if r.move(&a.CreatedAt); !r.took() {
			continue
		}
		if !a.ExpiresAt.IsZero() && life > 0 { // else its maker's clock was right, and only the state's was not
			a.ExpiresAt = a.CreatedAt.Add(life)
		}
		t.put(&a)
	}
}

func (t *tx) redateMemories(r redating, old tables) {
	for _, x := range old.audit.all() {
		line := *x
		if r.move(&line.At); r.took() {
			t.put(&line)
		}
	}
	for _, x := range old.refusals.all() {
		line := *x
		if r.move(&line.At); r.took() {
			t.refusals.set(t.edit, line.Index, &line)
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
