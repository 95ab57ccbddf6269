package sched

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Times within the planner count from Input.Now. never is later than all of them, with room to add to it.
const never = 100 * 365 * 24 * time.Hour

// StopTime is how long a preempted attempt may take to leave: a minute for its checkpoint, and half a minute to end.
const StopTime = 90 * time.Second

// run is an open attempt, or one that the plan starts.
type run struct {
	experiment uint64
	batch      *fsm.Batch
	attempt    *fsm.Attempt // nil for one of the plan
	gpus       int64        // on all its machines
	share      uint64
	backfill   fsm.Backfill
	// assigned says that its attempt has not started yet.
	assigned bool
	// stopping says that it is being preempted, and awaited that somebody counts on its CPU slot.
	stopping, awaited bool
	// The rest is filled in by survey.timed: most plans need it of few runs.
	timed      bool
	start      time.Duration
	end, limit time.Duration // by the forecast, and by its time limit
	basis      fsm.Basis
	// leaves is when it really ends in a look ahead.
	leaves time.Duration
}

// timed gives a run with its times.
func (s *survey) timed(r *run) *run {
	if !r.timed {
		r.start = -r.attempt.Age(s.began)
		s.setEnd(r, 0, s.forecasts.Running(r.attempt, r.batch, s.began))
	}
	return r
}

// setEnd fills in the times of a run from a forecast that was made at some time.
func (s *survey) setEnd(r *run, made time.Duration, f fsm.Forecast) {
	r.timed, r.basis, r.limit = true, f.Basis, never
	r.end, r.leaves = made+f.Expected, min(never, made+s.actual(f))
	if limit := time.Duration(r.batch.Spec.TimeLimit); limit > 0 {
		r.limit = min(never, r.start+min(never, limit))
	}
	if r.stopping {
		s.stop(r)
	}
}

// stop notes that a run is preempted now.
func (s *survey) stop(r *run) {
	s.timed(r).stopping = true
	f := fsm.Forecast{Expected: StopTime / 3, High: StopTime, Basis: fsm.BasisLimit}
	r.end, r.limit, r.leaves, r.basis = s.at, s.at, min(r.leaves, s.at+s.actual(f)), f.Basis
}

func expected(f fsm.Forecast) time.Duration { return f.Expected }

func experimentsOf(runs []*run) (ids []uint64) {
	for _, r := range runs {
		ids = append(ids, r.experiment)
	}
	return ids
}

// busyUntil is when the last run on a machine's cards is expected to end.
func (s *survey) busyUntil(m *machine) time.Duration {
	until := s.at
	for _, c := range m.cards {
		for _, r := range c.runs {
			until = max(until, s.timed(r).end)
		}
	}
	return until
}
