package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/forecast"
)

// Constants of the rank. sched/DESIGN.md explains their values.
const (
	// headStart is added to every wait, so that a short run can overtake a long one without waiting
	// first.
	headStart = 16 * time.Hour
	// Runs below ownShort count as equally short among one user's runs, and runs below short do
	// across users.
	ownShort = time.Minute
	short    = 15 * time.Minute
	// Runs above long count as equally long, and so do runs of unknown length.
	long = 16 * time.Hour
	// The wait of a run above veryLong is multiplied by veryLongAging. Otherwise such runs would
	// all be left for last, with GPUs idle beside them.
	veryLong      = 30 * time.Hour
	veryLongAging = 3
)

// rankedForecast holds a pending experiment's forecast and the length by which it is ranked.
type rankedForecast struct {
	Forecast forecast.Forecast
	length   time.Duration
}

func (f *Forecaster) rankedForecastOf(e *Experiment, b *Batch) rankedForecast {
	left := f.Waiting(e, b)
	return rankedForecast{left, f.length(e, b, left)}
}

// length returns the run time by which an experiment is ranked if it cannot be paused. No time
// limit gives it a worse rank than omitting the limit would.
func (f *Forecaster) length(e *Experiment, b *Batch, left forecast.Forecast) time.Duration {
	limit := b.Spec.TimeLimit
	switch {
	case limit == 0 && left.Reliable():
		return min(long, left.Expected) // veryLongAging is only for runs with a limit
	case limit == 0:
		return long
	}
	length := left.Expected
	if !left.Informative() {
		length = min(longestRun, time.Duration(e.LimitLeft(limit)))
	}
	unlimited := *b
	unlimited.Spec.TimeLimit = 0
	if without := f.Waiting(e, &unlimited); without.Reliable() && without.Expected < long {
		return min(length, without.Expected)
	}
	return length
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// cost returns an experiment's length divided by how long it has waited.
func cost(length time.Duration, waited int64) int64 {
	if length >= veryLong {
		waited *= veryLongAging
	}
	return seconds(min(long, length)) << 24 / (seconds(headStart) + waited)
}
