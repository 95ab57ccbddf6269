package fsm

import "time"

// How long experiments wait for their starts. What people hold does not wait, nor does what is to start after others.

// noteQueued remembers since when an experiment is in the queue for its next start.
func (t *tx) noteQueued(e *Experiment) {
	switch {
	case t.meta.version() < VersionOfUsage:
	case e.Status == Pending && e.QueuedAt.IsZero():
		e.QueuedAt = t.now
	case e.Status != Pending && e.Status != Running:
		e.QueuedAt = time.Time{}
	}
}

// endWait gives how long an experiment has waited that starts now, and takes it out of the queue.
func (t *tx) endWait(e *Experiment, starts time.Time) Millis {
	if t.meta.version() < VersionOfUsage {
		return 0
	}
	since, _ := t.view().waitsSince(e)
	e.QueuedAt = time.Time{}
	return millisBetween(since, starts)
}

// waitsSince says since when nothing but the cluster keeps an experiment from its next start. It does not wait while something else does.
func (v View) waitsSince(e *Experiment) (since time.Time, waits bool) {
	since, waits = v.queuedAt(e), true
	v.Spec(e).parents(func(id uint64, ended func(Status) bool) {
		p := v.Experiment(id)
		if p == nil || !ended(p.Outcome()) {
			waits = false
		} else if p.EndedAt.After(since) {
			since = p.EndedAt
		}
	})
	return since, waits
}

// queuedAt is since when an experiment is in the queue for its next start. Before VersionOfUsage the end of its newest attempt tells it.
func (v View) queuedAt(e *Experiment) time.Time {
	if v.Version() >= VersionOfUsage || e.Status != Pending && e.Status != Running {
		return e.QueuedAt
	}
	since := e.CreatedAt
	for a := v.Attempt(e.Token); a != nil; a = v.Attempt(a.Previous) {
		if !a.StartedAt.IsZero() {
			if a.Open() {
				return time.Time{}
			}
			return a.EndedAt
		}
	}
	return since
}

// waited is how long an experiment had waited when an attempt started. Of attempts before VersionOfUsage only the first tells it: between
// two others the experiment may have lain there as failed.
func (v View) waited(e *Experiment, a *Attempt) Millis {
	if v.Version() >= VersionOfUsage || a.StartedAt.IsZero() || e.imported(a) || v.startedBefore(a) {
		return a.Waited
	}
	since := e.CreatedAt
	v.Spec(e).parents(func(id uint64, _ func(Status) bool) {
		if p := v.Experiment(id); p != nil && p.EndedAt.After(since) {
			since = p.EndedAt
		}
	})
	return millisBetween(since, a.StartedAt)
}
