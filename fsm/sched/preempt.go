package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// settleTime is how long it may take after a preemption until the slots are taken over, because
// their memory is still reported as in use for a while.
const settleTime = 30 * time.Second

// yields reports whether a run may be preempted for a pending experiment. One that could not start
// again yields only to an urgent one.
func (rs *reserver) yields(r *run, q *fsm.Queued) bool {
	e := rs.s.view.Experiment(r.experiment)
	return e != nil && rs.s.view.YieldsTo(e, &r.batch.Spec, r.backfill, q.Priority) && (q.Priority == fsm.Urgent || rs.s.view.Stranded(e).IsZero())
}

// makeRoom preempts runs for an urgent experiment, where the least work is lost. It preempts
// nothing unless that frees enough slots, and reports whether it does.
func (rs *reserver) makeRoom(q *fsm.Queued, n *need) bool {
	if q.Priority != fsm.Urgent || n.noRoom {
		return false
	}
	want := max(1, n.gpus)
	var options []option
	var seats []seat
	yielding := func(s seat) bool {
		return !slices.ContainsFunc(s.runs, func(r *run) bool { return !r.stopping && !rs.yields(r, q) })
	}
	cheaper := func(a, b seat) int { return cmp.Compare(rs.loss(a), rs.loss(b)) }
	for _, v := range rs.s.judgeAll(n) {
		seats = slices.DeleteFunc(rs.seatsOf(seats[:0], q, n, v), func(s seat) bool {
			if s.taken {
				return true
			}
			if s.card != nil && n.standing(s.card) == short {
				return rs.s.now.Sub(rs.s.view.PreemptedAt()) > settleTime
			}
			return !yielding(s)
		})
		if len(seats) < want {
			continue
		}
		slices.SortStableFunc(seats, cheaper)
		if chosen := rs.withResources(q, n, fewestRuns(seats, want), seats, yielding, cheaper); chosen != nil {
			options = cheapest(options, n.nodes, option{chosen, rs.loss(chosen...), want - v.has(n)})
		}
	}
	seats = seatsIn(options, n.nodes)
	if n.noRoom = seats == nil; !n.noRoom {
		rs.vacate(q, seats)
		rs.stager.stage(q, seats)
	}
	return !n.noRoom
}

// fewestRuns returns the first want seats, but spares earlier runs whose seats the last run's other
// GPUs can replace.
func fewestRuns(seats []seat, want int) []seat {
	last := seats[want-1].runs
	spared := func(s seat) bool { return len(s.runs) > 0 && !slices.Equal(s.runs, last) }
	slices.SortStableFunc(seats, func(a, b seat) int { return compareBool(spared(a), spared(b)) })
	return seats[:want]
}

// loss returns the GPU time that the runs on seats would lose since their last checkpoints. A run
// that did not opt in to preemption, or could not start again, is the last choice.
func (rs *reserver) loss(seats ...seat) (lost time.Duration) {
	const lastChoice = never / 100
	var counted []*run
	for _, s := range seats {
		for _, r := range s.runs {
			if r.stopping || slices.Contains(counted, r) {
				continue
			}
			counted = append(counted, r)
			since := rs.s.at - rs.s.timer.timed(r).start
			if saved := rs.s.view.Checkpoints(r.experiment); len(saved) > 0 {
				since = min(since, max(0, rs.s.now.Sub(saved[0].At)))
			}
			gpus := time.Duration(max(1, r.gpus))
			lost = min(never, lost+min(lastChoice/gpus, since+StopTime)*gpus)
			if e := rs.s.view.Experiment(r.experiment); !rs.s.view.Stoppable(e, &r.batch.Spec) || !rs.s.view.Stranded(e).IsZero() {
				lost += lastChoice
			}
		}
	}
	return lost
}

// vacate preempts the runs on seats, and bars all other work from the seats in the meantime.
func (rs *reserver) vacate(q *fsm.Queued, seats []seat) {
	for _, s := range seats {
		for _, r := range s.runs {
			r.awaited = true
			rs.preempt(r, fsm.Preempt{Experiment: q.ID})
			rs.victims[q.ID] = append(rs.victims[q.ID], r.experiment)
		}
	}
	rs.put(&claim{index: closed, experiment: q, start: rs.s.at, known: true}, seats)
}

func (rs *reserver) preempt(r *run, c fsm.Preempt) {
	if r.stopping {
		return
	}
	rs.s.timer.stop(r)
	if r.attempt == nil {
		return
	}
	// Otherwise it was cancelled or its gang has failed.
	if _, stops := rs.s.view.Experiment(r.experiment).Stop(r.attempt); stops == "" {
		c.Token = r.attempt.Token
		rs.plan.Preemptions = append(rs.plan.Preemptions, c)
	}
}
