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
	return e != nil && rs.s.view.YieldsTo(e, &r.batch.Spec, r.backfill, q.Priority) && (q.Priority == fsm.Urgent || rs.s.view.BlockedByData(e).IsZero())
}

// makeRoom preempts runs for an urgent experiment, where the least work is lost. It preempts
// nothing unless that frees enough slots, and reports whether it does.
func (rs *reserver) makeRoom(q *fsm.Queued, n *need) bool {
	if q.Priority != fsm.Urgent || n.noRoom {
		return false
	}
	want := max(1, n.gpus)
	var options []option
	var slots []slot
	yielding := func(s slot) bool {
		return !slices.ContainsFunc(s.runs, func(r *run) bool { return !r.stopping && !rs.yields(r, q) })
	}
	cheaper := func(a, b slot) int { return cmp.Compare(rs.loss(a), rs.loss(b)) }
	for _, v := range rs.s.judgeAll(n) {
		slots = slices.DeleteFunc(rs.slotsOf(slots[:0], q, n, v), func(s slot) bool {
			if s.taken {
				return true
			}
			if s.card != nil && n.standing(s.card) == short {
				return rs.s.now.Sub(rs.s.view.PreemptedAt()) > settleTime
			}
			return !yielding(s)
		})
		if len(slots) < want {
			continue
		}
		slices.SortStableFunc(slots, cheaper)
		if chosen := rs.withResources(q, n, fewestRuns(slots, want), slots, yielding, cheaper); chosen != nil {
			options = cheapest(options, n.nodes, option{chosen, rs.loss(chosen...), want - v.has(n)})
		}
	}
	slots = slotsIn(options, n.nodes)
	n.noRoom = slots == nil
	if !n.noRoom {
		rs.vacate(q, slots)
		rs.stager.stage(q, slots)
	}
	return !n.noRoom
}

// fewestRuns returns the first want slots, but spares earlier runs whose slots the last run's other
// GPUs can replace.
func fewestRuns(slots []slot, want int) []slot {
	last := slots[want-1].runs
	spared := func(s slot) bool { return len(s.runs) > 0 && !slices.Equal(s.runs, last) }
	slices.SortStableFunc(slots, func(a, b slot) int { return compareBool(spared(a), spared(b)) })
	return slots[:want]
}

// loss returns the GPU time that the runs on slots would lose since their last checkpoints. A run
// that did not opt in to preemption, or could not start again, is the last choice.
func (rs *reserver) loss(slots ...slot) (lost time.Duration) {
	const lastChoice = never / 100
	var counted []*run
	for _, s := range slots {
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
			if e := rs.s.view.Experiment(r.experiment); !rs.s.view.Stoppable(e, &r.batch.Spec) || !rs.s.view.BlockedByData(e).IsZero() {
				lost += lastChoice
			}
		}
	}
	return lost
}

// vacate preempts the runs on slots, and bars all other work from the slots in the meantime.
func (rs *reserver) vacate(q *fsm.Queued, slots []slot) {
	for _, s := range slots {
		for _, r := range s.runs {
			r.awaited = true
			rs.preempt(r, fsm.Preempt{Experiment: q.ID})
			rs.victims[q.ID] = append(rs.victims[q.ID], r.experiment)
		}
	}
	rs.put(&claim{index: closed, experiment: q, start: rs.s.at, known: true}, slots)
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
