package sched

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// Times in the planner are relative to Input.Now. never is later than all of them, and can be added
// to without overflow.
const never = 100 * 365 * 24 * time.Hour

// clock is the time of a plan. Only a look-ahead advances it.
type clock struct {
	began, now time.Time
	at         time.Duration // now, relative to began
}

// StopTime is how long a preempted attempt may take to stop: one minute for its checkpoint and 30
// seconds to exit.
const StopTime = 90 * time.Second

// run is an open attempt, or one that the plan starts.
type run struct {
	experiment uint64
	batch      *fsm.Batch
	attempt    *fsm.Attempt // nil for a run that the plan starts
	gpus       int64        // across all its machines
	share      uint64
	backfill   fsm.Backfill
	// assigned is set if the attempt has not started yet.
	assigned bool
	// stopping is set if the run is being preempted, and awaited if another experiment is counting
	// on its CPU slot.
	stopping, awaited bool
	// borrowed and overtook are as in fsm.Assign. queued is set for a run that the plan starts.
	borrowed, overtook bool
	queued             *fsm.Queued
	request            request
	// Once examined is set, victim is nil only if the run cannot be paused.
	examined bool
	victim   *victim
	// runTimer.timed fills in the remaining fields on demand, since most plans need them for only a
	// few runs.
	timed      bool
	start      time.Duration
	end, limit time.Duration // by forecast and by time limit
	basis      forecast.Basis
	// forecast is the remaining run time as of forecastAt.
	forecast   forecast.Forecast
	forecastAt time.Duration
	// In a look-ahead, finishes is when the run's work is done, and leaves is when it frees its
	// slots, which is earlier if it is stopped.
	finishes, leaves time.Duration
}

// runTimer computes when runs end.
type runTimer struct {
	view      fsm.View
	clock     *clock
	forecasts *fsm.Forecaster
	future    future
}

// timed returns r with its times filled in.
func (rt *runTimer) timed(r *run) *run {
	if !r.timed {
		r.start = -r.attempt.Age(rt.clock.began)
		rt.setEnd(r, 0, rt.forecasts.Running(r.attempt, r.batch, rt.clock.began))
	}
	return r
}

// setEnd fills in a run's times from a forecast that was computed at time made.
func (rt *runTimer) setEnd(r *run, made time.Duration, f forecast.Forecast) {
	r.timed = true
	r.basis = f.Basis
	r.limit = never
	r.end = made + f.Expected
	r.finishes = min(never, made+rt.future.takes(r, f))
	r.leaves = r.finishes
	r.forecast = f
	r.forecastAt = made
	if r.batch.Spec.TimeLimit > 0 {
		r.limit = min(never, r.start+min(never, rt.limitOf(r)))
	}
	switch {
	case f.Informative():
	case r.limit < never:
		r.end = max(made, r.limit)
		r.basis = forecast.BasisLimit
	default: // run times are heavy-tailed, so an older run has more left
		r.end = made + max(time.Hour, made-r.start)
		r.basis = forecast.BasisNone
	}
	if r.stopping {
		rt.stop(r)
	}
}

// limitOf returns the time limit of a run, less what it used before a pause, or 0 if it has none.
func (rt *runTimer) limitOf(r *run) time.Duration {
	limit := r.batch.Spec.TimeLimit
	if r.attempt != nil {
		limit = r.attempt.LimitLeft(limit)
	} else if e := rt.view.Experiment(r.experiment); e != nil {
		limit = e.LimitLeft(limit)
	}
	return time.Duration(limit)
}

// stop records that a run is preempted now.
func (rt *runTimer) stop(r *run) {
	rt.timed(r).stopping = true
	f := forecast.Forecast{Expected: StopTime / 3, High: StopTime, Basis: forecast.BasisLimit}
	r.end = rt.clock.at
	r.limit = rt.clock.at
	r.leaves = min(r.leaves, rt.clock.at+rt.future.of(f))
	r.basis = f.Basis
}

func experimentsOf(runs []*run) (ids []uint64) {
	for _, r := range runs {
		ids = append(ids, r.experiment)
	}
	return ids
}

// busyUntil returns when the last run on a machine's GPUs is expected to end.
func (rt *runTimer) busyUntil(m *machine) time.Duration {
	until := rt.clock.at
	for _, c := range m.cards {
		for _, r := range c.runs {
			until = max(until, rt.timed(r).end)
		}
	}
	return until
}

// contender returns a run as it competes at the given time.
func (rt *runTimer) contender(r *run, e *fsm.Experiment, at time.Duration) fsm.Contender {
	c := fsm.Contender{Experiment: e, Submission: r.batch, Forecast: rt.timed(r).forecast, Service: at - r.start}
	if r.attempt != nil {
		c.Service += time.Duration(r.attempt.Served)
	} else {
		c.Service += time.Duration(e.Served)
	}
	passed := at - r.forecastAt
	f := &c.Forecast
	f.Low = max(0, f.Low-passed)
	f.Expected = max(0, f.Expected-passed)
	f.High = max(0, f.High-passed)
	return c
}
