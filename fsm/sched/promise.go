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
	b := p.demand.batchOf(q.Submission)
	n := p.demand.needOf(b, q)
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
	if seats := p.reserver.soonest(q, n, verdicts, by); seats != nil {
		p.reserver.promised, p.reserver.promisedSeats = q, seats
		p.reserver.keep(q, seats, by)
		p.reserve(b, n, q.ID)
	}
}

// noteWaiter remembers who could get the next promise: the first and the oldest of the highest priority that waits for GPUs.
func (rs *reserver) noteWaiter(q *fsm.Queued, n *need) {
	switch {
	case n.gpus == 0 && !n.large() || rs.first.Queued != nil && (q.Priority < rs.first.Priority || q.ID > rs.oldest.ID) || !rs.s.possible(n):
	case rs.first.Queued == nil:
		rs.first, rs.oldest = waiter{q, n}, waiter{q, n}
	default:
		rs.oldest = waiter{q, n}
	}
}

// makePromise gives the promise to the first in the queue if it would starve, and now and then to the oldest, whom the order alone might
// never bring to the front.
func (rs *reserver) makePromise() {
	w := rs.first
	if rs.s.view.Version() < fsm.VersionOfScheduling || w.Queued == nil || rs.promised != nil && rs.promised.Priority >= w.Priority {
		return
	}
	overdue := rs.s.now.Sub(rs.oldest.QueuedAt) >= patience && rs.s.now.Sub(rs.s.overdueAt) >= patience
	if overdue {
		w = rs.oldest
	} else if !rs.starves(w.need) {
		return
	}
	n := *w.need
	n.entries = n.entries[:rs.reservations] // a promise goes before what others of its priority keep
	seats := rs.soonestOfAll(w.Queued, &n)
	if seats != nil {
		rs.promiseSeats(w.ID, seats, overdue)
	}
}

func (rs *reserver) promiseSeats(experiment uint64, seats []seat, overdue bool) {
	promise, by := &fsm.Promise{Experiment: experiment, Overdue: overdue}, rs.s.at
	for _, s := range seats {
		promise.Nodes = append(promise.Nodes, s.ID)
		if by = max(by, s.free); s.limit < never {
			by = max(by, s.limit)
		}
	}
	promise.Nodes, promise.By = slices.Compact(promise.Nodes), rs.s.began.Add(by)
	if old := rs.s.promise; old == nil || old.Experiment != experiment || !slices.Equal(old.Nodes, promise.Nodes) {
		rs.plan.Promise = promise
	}
}

// reconsider says which seats the promised experiment keeps when its turn comes, given those that look soonest now. A promise without a
// latest start moves there if fewer of them are still to become free; so it cannot move for ever.
func (rs *reserver) reconsider(soonest []seat) []seat {
	elsewhere := func(s seat) bool { return !slices.Contains(rs.s.promise.Nodes, s.ID) }
	switch {
	case !slices.ContainsFunc(soonest, elsewhere):
	case rs.startsBy(rs.promised.ID).IsZero() && stillHeld(soonest) < stillHeld(rs.promisedSeats):
		rs.promiseSeats(rs.promised.ID, soonest, false)
		return soonest
	case !slices.ContainsFunc(soonest, func(s seat) bool { return s.guessed }): // a guess is no reason to empty a second machine
		return soonest
	}
	return rs.promisedSeats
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
func (rs *reserver) startsBy(id uint64) time.Time {
	if rs.promised == nil || rs.promised.ID != id {
		return time.Time{}
	}
	latest := rs.s.promise.By.Add(StopTime)
	if slices.ContainsFunc(rs.promisedSeats, func(s seat) bool { return s.limit > latest.Sub(rs.s.began) }) {
		return time.Time{}
	}
	return latest.Add(StopTime) // for what ends at its limit, and then for what is preempted
}
