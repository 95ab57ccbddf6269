package forecast

import "time"

// Speed is a measurement of how fast an attempt progresses.
type Speed struct {
	// Fraction is the part of the work that is done, and Since is how long ago it last grew.
	Fraction float64
	Since    time.Duration
	// Whole is how long all the work would take at this speed.
	Whole time.Duration
}

// Progress is the work that an attempt had done at an age, in millionths.
type Progress struct {
	Age  time.Duration
	Done int64
}

// Projection extrapolates the progress of an attempt.
type Projection struct {
	// ends is the age at which the attempt finishes, and whole is the time for all the work.
	ends, whole millis
	// done is the work that is done, and seen is the part of it that was timed, in millionths.
	done, seen int64
}

// FromSpeed extrapolates a speed that was measured at an age. It returns false if s is invalid.
func FromSpeed(s Speed, age time.Duration) (Projection, bool) {
	isFraction := s.Fraction >= 0 && s.Fraction <= 1 // false for NaN
	if s.Whole <= 0 || !isFraction {
		return Projection{}, false
	}
	p := Projection{done: int64(s.Fraction * million), whole: min(longestRun, s.Whole).Milliseconds()}
	p.ends = age.Milliseconds() - min(longestRun, s.Since).Milliseconds() + p.rest()
	p.seen = max(1, min(p.done, age.Milliseconds()*million/max(1, p.whole)))
	return p, true
}

// FromProgress extrapolates the progress between two reports. It returns false if there was none.
func FromProgress(first, newest Progress) (Projection, bool) {
	seen := newest.Done - first.Done
	if seen <= 0 {
		return Projection{}, false
	}
	took := (newest.Age - first.Age).Milliseconds()
	timeFor := func(work int64) millis { return min(longestRun.Milliseconds(), took*work/seen) }
	ends := newest.Age.Milliseconds() + timeFor(million-newest.Done)
	return Projection{ends: ends, whole: timeFor(million), done: newest.Done, seen: seen}, true
}

// rest returns the time for the work that is not done.
func (p Projection) rest() millis { return p.whole * (million - p.done) / million }

// At returns the projection of an attempt that is equally fast and has made the given progress.
func (p Projection) At(now Progress) Projection {
	p.done = now.Done
	p.ends = now.Age.Milliseconds() + p.rest()
	return p
}

// ResumedAt returns the projection of an attempt that continues from where this one was at an age.
func (p Projection) ResumedAt(age time.Duration) Projection {
	// The time after the last progress does not count, since the attempt may have been stalled.
	p.ends = max(p.ends-age.Milliseconds(), p.rest())
	return p
}

// End returns the age at which the attempt finishes.
func (p Projection) End() time.Duration { return duration(p.ends) }

// Left returns the forecast at an age. The spread is 10% of the remaining time near the end, and up
// to 50% when little progress has been observed.
func (p Projection) Left(age time.Duration) Forecast {
	percent := min(50, 10+2*(million-p.done)/p.seen)
	spread := duration(p.rest() * percent / 100)
	left := p.End() - age
	if left <= 0 { // overdue, as in History.Left
		over := max(-left, spread, time.Second)
		// Runs usually evaluate and save after their last epoch.
		allowed := max(2*spread, duration(p.whole)/50, time.Minute)
		return Forecast{Expected: over, High: 10 * over, Basis: BasisProgress, Overrun: -left > allowed}
	}
	return Forecast{Low: max(0, left-spread), Expected: left, High: left + spread, Basis: BasisProgress}
}
