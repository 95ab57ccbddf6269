package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// patience is how long the oldest experiment waits before it gets the promise without being first.
// It is also the minimum interval between such promises.
const patience = 12 * time.Hour

// waiter is an experiment that has found no slot.
type waiter struct {
	*fsm.Queued
	need *need
}

// honor claims the slots of the current promise before the pass reaches other experiments of its
// priority. A promise is ignored while its experiment could not start there anyway.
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

// noteWaiter records the candidates for the next promise: the first and the oldest experiment of
// the highest priority that is waiting for GPUs.
func (rs *reserver) noteWaiter(q *fsm.Queued, n *need) {
	switch {
	case n.gpus == 0 && !n.large() && !n.outsized || rs.first.Queued != nil && (q.Priority < rs.first.Priority || q.ID > rs.oldest.ID) || !rs.s.possible(n):
	case rs.first.Queued == nil:
		rs.first, rs.oldest = waiter{q, n}, waiter{q, n}
	default:
		rs.oldest = waiter{q, n}
	}
}

// makePromise grants the promise to the first experiment in the queue if it would starve, and
// periodically to the oldest, which the order alone might never bring to the front.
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
	n.entries = n.entries[:rs.reservations] // a promise overrides other claims of its priority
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

// reconsider returns the seats that the promised experiment claims on its turn, given the seats
// that now appear to be free soonest. A promise without a latest start moves to them only if fewer
// of them are still held, so it cannot move indefinitely.
func (rs *reserver) reconsider(soonest []seat) []seat {
	elsewhere := func(s seat) bool { return !slices.Contains(rs.s.promise.Nodes, s.ID) }
	switch {
	case !slices.ContainsFunc(soonest, elsewhere):
	case rs.startsBy(rs.promised.ID).IsZero() && stillHeld(soonest) < stillHeld(rs.promisedSeats):
		rs.promiseSeats(rs.promised.ID, soonest, false)
		return soonest
	case !slices.ContainsFunc(soonest, func(s seat) bool { return s.guessed }):
		// Do not empty a second machine on a guess.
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

// startsBy returns the latest start of the promised experiment. It returns zero while a run on its
// slots neither has a time limit that expires in time nor can be preempted.
func (rs *reserver) startsBy(id uint64) time.Time {
	if rs.promised == nil || rs.promised.ID != id {
		return time.Time{}
	}
	latest := rs.s.promise.By.Add(StopTime)
	if slices.ContainsFunc(rs.promisedSeats, func(s seat) bool { return s.limit > latest.Sub(rs.s.began) }) {
		return time.Time{}
	}
	return latest.Add(StopTime) // once for runs at their limit, once for preempted runs
}
