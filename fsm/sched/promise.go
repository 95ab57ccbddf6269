package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// patience is how long the oldest experiment waits before it gets the promise although it is not first, and how often one gets it so.
const patience = 12 * time.Hour

// waiter is an experiment that has found no slot.
type waiter struct {
	*fsm.Queued
	need *need
}

// honor claims the slots of the promise that stands, before the pass comes to the others of its priority. A promise counts for nothing while
// its experiment could not start there anyway.
func (p *pass) honor(q *fsm.Queued) {
	b := p.batchOf(q.Submission)
	n := p.needOf(b, q)
	if p.hindrance(q, b) != noSlot || b.overLimit(n, q.ID) != nil {
		return
	}
	var verdicts []verdict
	if n.avoids() {
		verdicts = slices.DeleteFunc(p.judgeAll(n), func(v verdict) bool { return !slices.Contains(p.promise.Nodes, v.ID) })
	} else {
		for _, id := range p.promise.Nodes {
			if m := p.byID[id]; m != nil {
				verdicts = append(verdicts, p.judge(n, m))
			}
		}
	}
	by := max(p.at, p.promise.By.Sub(p.began))
	if seats := p.soonest(q, n, verdicts, by); seats != nil {
		p.promised, p.promisedSeats = q, seats
		p.keep(q, seats, by)
		p.reserve(b, n, q.ID)
	}
}

// noteWaiter remembers who could get the next promise: the first and the oldest of the highest priority that waits for GPUs.
func (p *pass) noteWaiter(q *fsm.Queued, n *need) {
	switch {
	case n.gpus == 0 && !n.large() || p.first.Queued != nil && (q.Priority < p.first.Priority || q.ID > p.oldest.ID) || !p.possible(n):
	case p.first.Queued == nil:
		p.first, p.oldest = waiter{q, n}, waiter{q, n}
	default:
		p.oldest = waiter{q, n}
	}
}

// makePromise gives the promise to the first in the queue if it would starve, and now and then to the oldest, whom the order alone might
// never bring to the front.
func (p *pass) makePromise() {
	w := p.first
	if p.view.Version() < fsm.VersionOfScheduling || w.Queued == nil || p.promised != nil && p.promised.Priority >= w.Priority {
		return
	}
	overdue := p.now.Sub(p.oldest.QueuedAt) >= patience && p.now.Sub(p.overdueAt) >= patience
	if overdue {
		w = p.oldest
	} else if !p.starves(w.need) {
		return
	}
	n := *w.need
	n.entries = n.entries[:p.reservations] // a promise goes before what others of its priority keep
	seats := p.soonestOfAll(w.Queued, &n)
	if seats != nil {
		p.promiseSeats(w.ID, seats, overdue)
	}
}

func (p *pass) promiseSeats(experiment uint64, seats []seat, overdue bool) {
	promise, by := &fsm.Promise{Experiment: experiment, Overdue: overdue}, p.at
	for _, s := range seats {
		promise.Nodes = append(promise.Nodes, s.ID)
		if by = max(by, s.free); s.limit < never {
			by = max(by, s.limit)
		}
	}
	promise.Nodes, promise.By = slices.Compact(promise.Nodes), p.began.Add(by)
	if old := p.promise; old == nil || old.Experiment != experiment || !slices.Equal(old.Nodes, promise.Nodes) {
		p.plan.Promise = promise
	}
}

// reconsider says which seats the promised experiment keeps when its turn comes, given those that look soonest now. A promise without a
// latest start moves there if fewer of them are still to become free; so it cannot move for ever.
func (p *pass) reconsider(soonest []seat) []seat {
	elsewhere := func(s seat) bool { return !slices.Contains(p.promise.Nodes, s.ID) }
	switch {
	case !slices.ContainsFunc(soonest, elsewhere):
	case p.startsBy(p.promised.ID).IsZero() && stillHeld(soonest) < stillHeld(p.promisedSeats):
		p.promiseSeats(p.promised.ID, soonest, false)
		return soonest
	case !slices.ContainsFunc(soonest, func(s seat) bool { return s.guessed }): // a guess is no reason to empty a second machine
		return soonest
	}
	return p.promisedSeats
}

// stillHeld counts the seats with runs that were not backfilled.
func stillHeld(seats []seat) (count int) {
	for _, s := range seats {
		if slices.ContainsFunc(s.runs, func(r *run) bool { return r.backfill == "" }) {
			count++
		}
	}
	return count
}

// startsBy is the latest start of the promised experiment; zero while something on its slots neither has a time limit that ends in time
// nor can be preempted.
func (p *pass) startsBy(id uint64) time.Time {
	if p.promised == nil || p.promised.ID != id {
		return time.Time{}
	}
	latest := p.promise.By.Add(StopTime)
	if slices.ContainsFunc(p.promisedSeats, func(s seat) bool { return s.limit > latest.Sub(p.began) }) {
		return time.Time{}
	}
	return latest.Add(StopTime) // for what ends at its limit, and then for what is preempted
}
