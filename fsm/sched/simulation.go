package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// lookAheadSteps bounds the number of experiments and GPUs that one look-ahead visits. It is enough
// for a queue of about a thousand in a lab.
const lookAheadSteps = 600_000

// scenario selects the end of their ranges at which all runs of a look-ahead finish.
type scenario int

const (
	expected scenario = iota
	early
	late
)

// future determines how long runs take in a look-ahead. The planner's decisions in it still follow
// the state's forecasts, as they will in reality. The zero value is that of an ordinary plan.
type future struct {
	scenario
	estimator *estimator
	// rest holds the remaining run times of the experiments that the look-ahead has requeued.
	rest map[uint64]time.Duration
}

// of returns a run time from a forecast. A run of unknown length never ends, so that no expected or
// latest time rests on a guess. It may however end at any moment.
func (s scenario) of(f forecast.Forecast) time.Duration {
	switch {
	case s == early:
		return f.Low
	case f.Basis == forecast.BasisNone:
		return never
	case s == late:
		return f.High
	}
	return f.Expected
}

// takes returns the remaining run time of a run for which the planner has the forecast f.
func (fu *future) takes(r *run, f forecast.Forecast) time.Duration {
	if fu.estimator == nil {
		return f.Expected
	}
	if rest, requeued := fu.rest[r.experiment]; requeued {
		return rest
	}
	return fu.of(fu.estimator.runTime(r, f).Forecast)
}

// simulation moves a survey and a queue forward in time. It modifies both.
type simulation struct {
	s     *survey
	queue []*fsm.Queued
}

// lookAhead repeatedly plans and advances the time to the next end of a run or a copy, as long as
// more returns true. It simulates with the planner itself, so the result accounts for limits,
// dependencies, reservations and backfill. It reports whether it ran out of steps.
func (sim *simulation) lookAhead(more func(*pass) bool) (cut bool) {
	s := sim.s
	s.ended = map[uint64]bool{}
	for steps := 0; steps < lookAheadSteps; steps += 10 + len(sim.queue) + s.cards {
		p := s.newPass()
		p.walk(sim.queue)
		// Later copies are simulated only while slots are unused, which keeps long queues
		// affordable.
		if steps == 0 || p.placer.freeCards > 0 || p.waiting.slots > 0 {
			steps += p.prefetch(sim.queue) / 10
		}
		for _, a := range p.plan.Assignments {
			i := slices.IndexFunc(sim.queue, func(q *fsm.Queued) bool { return q.ID == a.Experiment })
			sim.queue = slices.Delete(sim.queue, i, i+1)
		}
		if promise := p.plan.Promise; promise != nil {
			s.promise = promise
			if promise.Overdue {
				s.overdueAt = s.now
			}
		}
		next := never
		if p.plan.Wake > 0 {
			next = s.at + min(never, p.plan.Wake)
		}
		for _, r := range s.runs {
			next = min(next, s.timer.timed(r).leaves)
		}
		for _, d := range s.copies.transfers {
			if s.copies.active(d) {
				next = min(next, d.arrives)
			}
		}
		next = sim.commitPauses(next)
		if !more(p) || next >= never {
			return false
		}
		sim.requeue(next)
		sim.advance(next)
	}
	return true
}

// requeue puts the preempted runs that have exited by the given time at the end of their priority,
// and the paused ones where their rank puts them.
func (sim *simulation) requeue(by time.Duration) {
	s := sim.s
	for _, r := range s.runs {
		if !r.stopping || r.leaves > by {
			continue
		}
		s.timer.future.rest[r.experiment] = never
		if r.finishes < never {
			s.timer.future.rest[r.experiment] = max(0, r.finishes-by)
		}
		stored := s.view.Experiment(r.experiment)
		if stored == nil { // the submission of a preview
			continue
		}
		e := *stored
		if r.queued != nil {
			e = *r.queued.Experiment
		}
		if r.request.waiter != 0 {
			sim.requeuePaused(r, e, by)
			continue
		}
		e.Class = fsm.ClassPreempted
		e.QueuedAt = s.began.Add(by)
		at := len(sim.queue)
		for at > 0 && sim.queue[at-1].Priority < e.Priority {
			at--
		}
		sim.queue = slices.Insert(sim.queue, at, s.view.Queued(&e))
	}
}

// advance removes the runs that have ended by the given time, and the claims of the last pass.
func (sim *simulation) advance(to time.Duration) {
	s := sim.s
	s.at = to
	s.now = s.began.Add(to)
	over := func(r *run) bool { return r.leaves <= to }
	for _, r := range s.runs {
		r.awaited = false
		r.end = max(r.end, to)
		if over(r) && !r.stopping {
			s.ended[r.experiment] = true
		}
	}
	s.runs = slices.DeleteFunc(s.runs, over)
	for _, m := range s.machines {
		m.onCPU = slices.DeleteFunc(m.onCPU, over)
		m.slotClaims = nil
		m.reservations = nil
		m.reserving = slices.DeleteFunc(m.reserving, over)
		m.resourceClaims = nil
		for _, c := range m.cards {
			held := len(c.runs) > 0
			c.runs = slices.DeleteFunc(c.runs, over)
			c.claims = nil
			if held && len(c.runs) == 0 {
				c.free = c.total - min(c.foreignMemory, c.total)
				if c.tier != tierForeign {
					c.tier = tierIdle
				}
			}
		}
	}
}

// commitPauses stops the runs of a look-ahead whose pauses take effect first, unless something else
// happens before next. It returns the time of the next event.
func (sim *simulation) commitPauses(next time.Duration) time.Duration {
	s := sim.s
	asked := func(r *run) bool { return r.request.waiter != 0 && !r.stopping && r.request.takesEffect < r.leaves }
	for _, r := range s.runs {
		if asked(r) {
			next = min(next, r.request.takesEffect)
		}
	}
	for _, r := range s.runs {
		if asked(r) && r.request.takesEffect <= next {
			r.stopping = true
			r.leaves = next
		}
	}
	return next
}

// requeuePaused requeues a run that a look-ahead has paused at the given time.
func (sim *simulation) requeuePaused(r *run, e fsm.Experiment, at time.Duration) {
	s := sim.s
	c := s.timer.contender(r, &e, at)
	now := s.began.Add(at)
	e.Status = fsm.Pending
	e.Class = fsm.ClassPaused
	e.QueuedAt = now
	e.Served = fsm.Duration(c.Service)
	e.Paused = &fsm.Paused{Since: now, For: r.request.waiter}
	e.Pauses++
	e.AssignedAs = nil
	q := s.view.Queued(&e)
	q.Forecast = c.Forecast
	q.Ordinary = false

	left := vacancy{since: at}
	for _, m := range s.machines {
		for _, card := range m.cards {
			if slices.Contains(card.runs, r) {
				left.cards = append(left.cards, card)
			}
		}
	}
	s.pauses.vacancies[e.ID] = left

	rank := s.pauses.ranker.Rank(q.Contender(), now)
	i := slices.IndexFunc(sim.queue, func(o *fsm.Queued) bool {
		return o.Priority < q.Priority || (o.Priority == q.Priority && s.pauses.ranker.Rank(o.Contender(), now) > rank)
	})
	if i < 0 {
		i = len(sim.queue)
	}
	sim.queue = slices.Insert(sim.queue, i, q)
}
