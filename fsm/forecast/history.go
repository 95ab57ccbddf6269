package forecast

import (
	"slices"
	"time"
)

const (
	// unknownRun is the run time assumed when nothing is known.
	unknownRun = time.Hour
	// consistent is the greatest ratio between the long and the short runs of a predictable
	// program.
	consistent = 8
)

// Sample describes an earlier run.
type Sample struct {
	Ran    time.Duration
	Limit  time.Duration // 0 if it had none
	Memory uint64        // its peak GPU memory, or 0 if that was not measured
}

// History holds the earlier runs of one sweep, program, user or project. A nil History has none.
type History struct {
	basis   Basis
	ran     []millis // sorted
	ofLimit []int64  // millionths of the time limit, for runs that had one; sorted
	memory  []uint64 // for runs where it was measured
}

// NewHistory returns the history of some runs, or nil if they are too few for their basis.
func NewHistory(basis Basis, samples []Sample) *History {
	if len(samples) < basis.enough() {
		return nil
	}
	h := &History{basis: basis, ran: make([]millis, 0, len(samples)), ofLimit: make([]int64, 0, len(samples))}
	for _, s := range samples {
		ran := s.Ran.Milliseconds()
		h.ran = append(h.ran, ran)
		if limit := s.Limit.Milliseconds(); limit > 0 {
			h.ofLimit = append(h.ofLimit, min(ran, limit)*million/limit)
		}
		if s.Memory > 0 {
			h.memory = append(h.memory, s.Memory)
		}
	}
	slices.Sort(h.ran)
	slices.Sort(h.ofLimit)
	return h
}

// enough returns the number of earlier runs that a forecast needs. The less similar the runs, the
// more are needed.
func (b Basis) enough() int {
	switch b {
	case BasisSweep:
		return 1
	case BasisProgram:
		return 3
	}
	return 8
}

// Left forecasts from the earlier runs that took longer than this one has worked. If they and this
// run have time limits, it uses the fraction of the limit that they consumed, because users know
// which of their runs are long and each leaves a characteristic margin.
func (h *History) Left(timeLimit, worked time.Duration) Forecast {
	if h == nil {
		// Run times are heavy-tailed: a long run lasts about as long again.
		guess := max(unknownRun, worked)
		return Forecast{Low: guess / 10, Expected: guess, High: 10 * guess}
	}
	limit := min(longestRun, timeLimit)
	scaled := limit >= time.Second && len(h.ofLimit) >= h.basis.enough()
	samples := h.ran
	unit := time.Millisecond
	if scaled {
		samples = h.ofLimit
		unit = limit / million
	}
	f := Forecast{Basis: h.basis, rough: h.rough(samples, unit), scaled: scaled}
	all := int64(len(samples))
	passed, _ := slices.BinarySearch(samples, int64(worked/unit))
	if passed == len(samples) {
		// The run is overdue. The longer it is overdue, the longer it is expected to take.
		longest := time.Duration(samples[passed-1]) * unit
		f.Expected = max(worked/10, worked-longest)
		f.Low = f.Expected / 10
		f.High = 10 * f.Expected
		f.Overrun = !f.rough && worked-longest > longest/time.Duration(all)+max(longest/4, overrunGrace)
		return f
	}
	left := func(sample int64) time.Duration { return max(0, time.Duration(sample)*unit-worked) }
	longer := samples[passed:]
	low, high := spread(longer)
	// A few samples understate the spread, so widen it: a single sample yields half to twice its
	// time.
	f.Low = left(low * all / (all + 1))
	f.Expected = left(longer[len(longer)/2])
	f.High = left(high * (all + 1) / all)
	return f
}

// spread returns the lowest and highest of sorted samples, ignoring about a tenth at each end.
func spread(samples []int64) (low, high int64) {
	outside := max(0, (len(samples)+1)/10-1)
	return samples[outside], samples[len(samples)-1-outside]
}

// rough reports whether the sorted samples say little about the next run. The runs of a user or
// project have nothing in common, and one program may serve for both tests and trainings.
func (h *History) rough(samples []int64, unit time.Duration) bool {
	if h.basis != BasisProgram {
		return h.basis != BasisSweep
	}
	low, high := spread(samples)
	return time.Duration(high)*unit > max(time.Minute, consistent*time.Duration(low)*unit)
}

// Memory returns the peak GPU memory of the runs of a sweep or program, or 0 if it is unknown.
func (h *History) Memory() uint64 {
	if h == nil || len(h.memory) < h.basis.enough() {
		return 0
	}
	if h.basis != BasisSweep && h.basis != BasisProgram {
		return 0
	}
	return slices.Max(h.memory)
}
