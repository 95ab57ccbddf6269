package fsm

import "time"

// This file tracks how long experiments wait to start. Time spent held or waiting for dependencies
// does not count.

// noteQueued records when an experiment entered the queue for its next start.
func (t *tx) noteQueued(e *Experiment) {
	switch {
	case t.meta.version() < Version6:
	case e.Status == Pending && e.QueuedAt.IsZero():
		e.QueuedAt = t.now
	case e.Status != Pending && e.Status != Running:
		e.QueuedAt = time.Time{}
	}
}

// endWait returns how long a starting experiment has waited, and clears its QueuedAt.
func (t *tx) endWait(e *Experiment, starts time.Time) Millis {
	if t.meta.version() < Version6 {
		return 0
	}
	since, _ := t.view().waitsSince(e)
	e.QueuedAt = time.Time{}
	return millisBetween(since, starts)
}

// waitsSince returns the time since which only the cluster has kept an experiment from starting.
// waits is false while a dependency blocks it.
func (v View) waitsSince(e *Experiment) (since time.Time, waits bool) {
	since = v.queuedAt(e)
	waits = !v.Spec(e).DefersFiles()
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

// queuedAt returns when an experiment entered the queue for its next start. Before Version6
// it is derived from the end of the latest attempt.
func (v View) queuedAt(e *Experiment) time.Time {
	if v.Version() >= Version6 || (e.Status != Pending && e.Status != Running) {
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

// waited returns how long an experiment had waited when an attempt started. Before Version6
// this is known only for the first attempt, because the experiment may have been in the failed
// state between later ones.
func (v View) waited(e *Experiment, a *Attempt) Millis {
	if v.Version() >= Version6 || a.StartedAt.IsZero() || e.imported(a) || v.startedBefore(a) {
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
