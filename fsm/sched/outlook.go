package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// outlookSteps bounds the number of experiments and GPUs that one look-ahead visits. It is enough
// for a queue of about a thousand in a lab.
const outlookSteps = 600_000

// Estimate predicts when a pending experiment starts if nothing more is submitted, assuming that
// all runs take the low, expected or high value of their forecasts. Latest is zero if it is
// unbounded.
type Estimate struct {
	Earliest, Expected, Latest time.Time
}

// whatIsKnown wraps a function that picks a run time from a forecast. A run without any basis is
// treated as never ending, so that no time shown to users rests on a guess.
func whatIsKnown(of func(fsm.Forecast) time.Duration) func(fsm.Forecast) time.Duration {
	return func(f fsm.Forecast) time.Duration {
		if f.Basis == fsm.BasisNone {
			return never
		}
		return of(f)
	}
}

// estimate returns nil if the start depends on runs of unknown length, or if the experiment is too
// far down the queue.
func estimate(in Input, queue []*fsm.Queued, id uint64) *Estimate {
	// Experiments far behind it barely affect its start.
	queue = queue[:min(len(queue), 100+slices.IndexFunc(queue, func(q *fsm.Queued) bool { return q.ID == id }))]
	start := func(runTime func(fsm.Forecast) time.Duration) (at time.Time) {
		s := newSurvey(in)
		s.lookAhead(queue, runTime, func(p *pass) bool {
			if slices.ContainsFunc(p.plan.Assignments, func(a Assignment) bool { return a.Experiment == id }) {
				at = s.now
			}
			return at.IsZero()
		})
		return at
	}
	e := &Estimate{Expected: start(whatIsKnown(expected))}
	if e.Expected.IsZero() {
		return nil
	}
	e.Earliest = start(func(f fsm.Forecast) time.Duration { return f.Low })
	e.Latest = start(whatIsKnown(func(f fsm.Forecast) time.Duration { return f.High }))
	// Shorter runs can close a gap, and longer ones can open one.
	if e.Earliest.IsZero() || e.Earliest.After(e.Expected) {
		e.Earliest = e.Expected
	}
	if !e.Latest.IsZero() && e.Latest.Before(e.Expected) {
		e.Latest = e.Expected
	}
	return e
}

// lookAhead repeatedly plans and advances the time to the next end of a run or a copy, as long as
// more returns true. It simulates with the planner itself, so the result accounts for limits,
// dependencies, reservations and backfill.
func (s *survey) lookAhead(queue []*fsm.Queued, runTime func(fsm.Forecast) time.Duration, more func(*pass) bool) {
	queue, s.ended = slices.Clone(queue), map[uint64]bool{}
	s.actual = runTime
	for steps := 0; steps < outlookSteps; steps += 10 + len(queue) + s.cards {
		p := s.newPass()
		p.walk(queue)
		// Later copies are simulated only while slots are unused, which keeps long queues affordable.
		if steps == 0 || p.placer.freeCards > 0 || p.waiting.slots > 0 {
			steps += p.prefetch(queue) / 10
		}
		for _, a := range p.plan.Assignments {
			i := slices.IndexFunc(queue, func(q *fsm.Queued) bool { return q.ID == a.Experiment })
			queue = slices.Delete(queue, i, i+1)
		}
		if promise := p.plan.Promise; promise != nil {
			if s.promise = promise; promise.Overdue {
				s.overdueAt = s.now
			}
		}
		next := never
		if p.plan.Wake > 0 {
			next = s.at + min(never, p.plan.Wake)
		}
		for _, r := range s.runs {
			next = min(next, s.timed(r).leaves)
		}
		for _, d := range s.deliveries {
			if s.active(d) {
				next = min(next, d.arrives)
			}
		}
		if !more(p) || next >= never {
			return
		}
		queue = s.requeue(queue, next)
		s.advance(next)
	}
}

// requeue puts the preempted runs that have exited by the given time at the end of their priority.
func (s *survey) requeue(queue []*fsm.Queued, by time.Duration) []*fsm.Queued {
	for _, r := range s.runs {
		if !r.stopping || r.leaves > by {
			continue
		}
		e := *s.view.Experiment(r.experiment)
		e.Class, e.QueuedAt = fsm.ClassPreempted, s.began.Add(by)
		at := len(queue)
		for at > 0 && queue[at-1].Priority < e.Priority {
			at--
		}
		queue = slices.Insert(queue, at, s.view.Queued(&e))
	}
	return queue
}

// advance removes the runs that have ended by the given time, and the claims of the last pass.
func (s *survey) advance(to time.Duration) {
	s.at, s.now = to, s.began.Add(to)
	over := func(r *run) bool { return r.leaves <= to }
	for _, r := range s.runs {
		r.awaited, r.end = false, max(r.end, to)
		if over(r) && !r.stopping {
			s.ended[r.experiment] = true
		}
	}
	s.runs = slices.DeleteFunc(s.runs, over)
	for _, m := range s.machines {
		m.onCPU, m.slotClaims, m.reservations = slices.DeleteFunc(m.onCPU, over), nil, nil
		m.reserving, m.resourceClaims = slices.DeleteFunc(m.reserving, over), nil
		for _, c := range m.cards {
			held := len(c.runs) > 0
			if c.runs, c.claims = slices.DeleteFunc(c.runs, over), nil; held && len(c.runs) == 0 && c.tier != tierForeign {
				c.tier, c.free = tierIdle, c.total
			}
		}
	}
}
