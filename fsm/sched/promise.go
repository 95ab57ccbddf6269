package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// overdueAfter is how long the oldest experiment waits before it gets the promise without being
// first. It is also the minimum interval between such promises.
const overdueAfter = 12 * time.Hour

// waiter is an experiment that has found no slot.
type waiter struct {
	*fsm.Queued
	need *need
}

// honor claims the slots of the current promise before the pass reaches other experiments of its
// priority. A promise is ignored while its experiment could not start there anyway.
//
// If the promise has no latest start, honor instead reports whether the experiment fits anywhere
// now. It then goes first, because its own machine may stay busy for days.
func (p *pass) honor(q *fsm.Queued) (goesFirst bool) {
	rs := &p.reserver
	b := p.demand.batchOf(q.Submission)
	n := p.demand.needOf(b, q)
	if p.hindrance(q, b) != noSlot || b.overLimit(n, q.ID) != nil {
		return false
	}
	var matches []match
	if n.avoids() {
		matches = slices.DeleteFunc(p.judgeAll(n), func(v match) bool { return !slices.Contains(p.promise.Nodes, v.ID) })
	} else {
		for _, id := range p.promise.Nodes {
			if m := p.byID[id]; m != nil {
				matches = append(matches, p.judge(n, m))
			}
		}
	}
	by := max(p.at, p.promise.By.Sub(p.began))
	slots := rs.soonest(q, n, matches, by)
	if slots == nil {
		return false
	}
	if rs.latestStart(slots).IsZero() {
		if p.placer.find(q, n) != nil {
			return true
		}
		if other := rs.soonestOfAll(q, n); rs.improves(other, slots) {
			slots = other
			by = rs.promiseSlots(q.ID, other, false)
		}
	}
	rs.promised = q
	rs.promisedSlots = slots
	rs.keep(q, slots, by)
	p.reserve(b, n, q.ID)
	return false
}

// yieldsTo reports whether w has waited less than an experiment that has waited since a Unix time.
func (w waiter) yieldsTo(since int64, id uint64) bool {
	return w.Queued == nil || cmp.Or(cmp.Compare(since, w.QueuedAt.Unix()), cmp.Compare(id, w.ID)) < 0
}

// mayGetPromise reports whether an experiment that is not first may replace a candidate for the
// next promise. It seldom reads the experiment, and therefore assumes that it has waited since its
// submission.
func (rs *reserver) mayGetPromise(q *fsm.Queued) bool {
	return rs.oldest.yieldsTo(q.Created, q.ID) || rs.waitedLonger(q, q.Created)
}

// waitedLonger reports whether an experiment that has waited since a Unix time replaces
// oldestLarge. One whose user already runs an equally large one does not, or a sweep of them would
// take over the lab.
func (rs *reserver) waitedLonger(q *fsm.Queued, since int64) bool {
	if q.Slots == 1 || rs.promised != nil || time.Duration(rs.s.now.Unix()-since)*time.Second < overdueAfter || !rs.oldestLarge.yieldsTo(since, q.ID) {
		return false
	}
	if rs.largestRuns == nil {
		rs.largestRuns = rs.s.largestRuns()
	}
	return rs.largestRuns[q.User] < q.Slots
}

// largestRuns returns the GPUs of each user's largest run.
func (s *survey) largestRuns() map[string]int64 {
	largest := map[string]int64{}
	for _, r := range s.runs {
		largest[r.batch.User] = max(largest[r.batch.User], r.gpus)
	}
	for p := range s.view.OpenParts() {
		if len(p.GPUs) < 2 {
			continue
		}
		if m := s.byID[p.Node]; m != nil && m.full {
			largest[p.Batch.User] = max(largest[p.Batch.User], int64(len(p.GPUs)))
		}
	}
	return largest
}

// noteWaiter records the candidates for the next promise among the experiments of the highest
// priority that is waiting for GPUs.
func (rs *reserver) noteWaiter(q *fsm.Queued, n *need) {
	isSmallCPURun := n.gpus == 0 && !n.large() && !n.outsized
	if isSmallCPURun || (rs.first.Queued != nil && q.Priority < rs.first.Priority) {
		return
	}
	since := q.QueuedAt.Unix()
	oldest := rs.oldest.yieldsTo(since, q.ID)
	oldestLarge := n.gpus > 0 && rs.waitedLonger(q, since)
	if (!oldest && !oldestLarge) || !rs.s.possible(n) {
		return
	}
	if rs.first.Queued == nil {
		rs.first = waiter{q, n}
	}
	if oldest {
		rs.oldest = waiter{q, n}
	}
	if oldestLarge {
		rs.oldestLarge = waiter{q, n}
	}
}

// makePromise grants the promise to the first experiment in the queue if it would starve. Two
// others take precedence once they have waited long, because the order alone might never bring them
// to the front: periodically the oldest, and the oldest large one if no time limits bound its wait.
func (rs *reserver) makePromise() {
	if rs.first.Queued == nil || (rs.promised != nil && rs.promised.Priority >= rs.first.Priority) {
		return
	}
	slotsOf := func(w waiter) []slot {
		n := *w.need
		n.entries = n.entries[:rs.reservations] // a promise overrides other claims of its priority
		return rs.soonestOfAll(w.Queued, &n)
	}
	w := rs.first
	overdue := rs.s.now.Sub(rs.oldest.QueuedAt) >= overdueAfter && rs.s.now.Sub(rs.s.overdueAt) >= overdueAfter
	switch {
	case overdue:
		w = rs.oldest
	case rs.oldestLarge.Queued != nil && unbounded(slotsOf(rs.oldestLarge)):
		w = rs.oldestLarge
	case !rs.starves(w.need):
		return
	}
	if slots := slotsOf(w); slots != nil {
		rs.promiseSlots(w.ID, slots, overdue)
	}
}

// promiseSlots promises slots to an experiment, and returns the time by which they must be free.
func (rs *reserver) promiseSlots(experiment uint64, slots []slot, overdue bool) time.Duration {
	promise := &fsm.Promise{Experiment: experiment, Overdue: overdue}
	by := rs.s.at
	for _, s := range slots {
		promise.Nodes = append(promise.Nodes, s.ID)
		by = max(by, s.free)
		if s.limit < never {
			by = max(by, s.limit)
		}
	}
	promise.Nodes = slices.Compact(promise.Nodes)
	promise.By = rs.s.began.Add(by)
	if old := rs.s.promise; old == nil || old.Experiment != experiment || !slices.Equal(old.Nodes, promise.Nodes) {
		rs.plan.Promise = promise
	}
	return by
}

// improves reports whether a promise without a latest start moves from its slots to others. It
// moves on a guess only if fewer slots are still held there, so it cannot move indefinitely.
func (rs *reserver) improves(other, promised []slot) bool {
	elsewhere := func(s slot) bool { return !slices.Contains(rs.s.promise.Nodes, s.ID) }
	guessed := func(s slot) bool { return s.guessed }
	return slices.ContainsFunc(other, elsewhere) && rs.costOf(other) < rs.costOf(promised) &&
		(stillHeld(other) < stillHeld(promised) || !slices.ContainsFunc(other, guessed))
}

// stillHeld counts the slots with runs that were not backfilled.
func stillHeld(slots []slot) (count int) {
	for _, s := range slots {
		if slices.ContainsFunc(s.runs, func(r *run) bool { return r.backfill == "" }) {
			count++
		}
	}
	return count
}

// startsBy returns the latest start of an experiment, or zero if none is promised.
func (rs *reserver) startsBy(id uint64) time.Time {
	if rs.promised == nil || rs.promised.ID != id {
		return time.Time{}
	}
	return rs.latestStart(rs.promisedSlots)
}

// latestStart returns when the promised experiment starts on slots at the latest. It returns zero
// while a run on them neither has a time limit that expires in time nor can be preempted.
func (rs *reserver) latestStart(slots []slot) time.Time {
	latest := rs.s.promise.By.Add(StopTime)
	if slices.ContainsFunc(slots, func(s slot) bool { return s.limit > latest.Sub(rs.s.began) }) {
		return time.Time{}
	}
	return latest.Add(StopTime) // once for runs at their limit, once for preempted runs
}
