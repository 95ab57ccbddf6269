package fsm

import (
	"slices"
	"time"
)

// Speed is a measurement of how fast an attempt progresses.
type Speed struct {
	// Fraction is the part of the work that is done, and Since is how long ago it last grew.
	Fraction float64
	Since    time.Duration
	// Whole is how long all the work would take at this speed.
	Whole time.Duration
}

// Observe makes f use the speed that an open attempt's machine has just measured, in place of the
// coarser reports in the state. It must be called before the first forecast.
func (f *Forecaster) Observe(a *Attempt, s Speed, now time.Time) {
	if s.Whole <= 0 || !(s.Fraction >= 0 && s.Fraction <= 1) {
		return
	}
	done, whole := int64(s.Fraction*million), toMillis(min(longestRun, s.Whole))
	age := toMillis(a.Age(now))
	if f.observed == nil {
		f.observed = map[Token]projection{}
	}
	f.observed[a.Token] = projection{
		ends: age - toMillis(min(longestRun, s.Since)) + whole*Millis(million-done)/million, whole: whole,
		done: done, seen: max(1, min(done, int64(age*million/max(1, whole)))),
	}
}

// projection extrapolates the progress of an attempt.
type projection struct {
	// ends is the age at which the attempt finishes, and whole is the time for all the work.
	ends, whole Millis
	// done is the work that is done, and seen is the part of it that was timed, in millionths.
	done, seen int64
}

// projectionOf extrapolates an attempt's progress. Until a resumed attempt has a speed of its own,
// it is assumed to be as fast as the one before. It returns false if there is no progress to go by.
func (f *Forecaster) projectionOf(a *Attempt) (projection, bool) {
	if c, ok := f.observed[a.Token]; ok {
		return c, true
	}
	p := a.Pace
	if p != nil && p.Newest.Done > p.First.Done {
		took, seen := p.Newest.After-p.First.After, p.Newest.Done-p.First.Done
		scaled := func(work int64) Millis { return min(toMillis(longestRun), took*Millis(work)/Millis(seen)) }
		return projection{ends: p.Newest.After + scaled(million-p.Newest.Done), whole: scaled(million), done: p.Newest.Done, seen: seen}, true
	}
	c, ok := f.projectionAfter(f.view.resumedFrom(a))
	if ok && p != nil { // this also covers a program that has started over
		c.done, c.ends = p.Newest.Done, p.Newest.After+c.whole*Millis(million-p.Newest.Done)/million
	}
	return c, ok
}

// projectionAfter returns the projection of an attempt that resumes at a point.
func (f *Forecaster) projectionAfter(from resumePoint) (projection, bool) {
	if from.attempt == nil {
		return projection{}, false
	}
	c, ok := f.projectionOf(from.attempt)
	if from.anew {
		c.ends, c.done = c.whole, 0
		return c, ok
	}
	// The time after the last progress does not count, since the attempt may have been stalled.
	c.ends = max(c.ends-toMillis(from.age()), c.whole*Millis(million-c.done)/million)
	return c, ok
}

// left returns the forecast at an age. The spread is 10% of the remaining time near the end, and up
// to 50% when little progress has been observed.
func (c projection) left(age time.Duration) Forecast {
	rest := million - c.done
	spread := (c.whole * Millis(rest) / million * Millis(min(50, 10+2*rest/c.seen)) / 100).duration()
	left := c.ends.duration() - age
	if left <= 0 { // overdue, as in runTimes.left
		over := max(-left, spread, time.Second)
		// Runs usually evaluate and save after their last epoch.
		allowed := max(2*spread, c.whole.duration()/50, time.Minute)
		return Forecast{Expected: over, High: 10 * over, Basis: BasisProgress, Overrun: -left > allowed}
	}
	return Forecast{Low: max(0, left-spread), Expected: left, High: left + spread, Basis: BasisProgress}
}

// resumePoint is the moment in an earlier attempt from which a later one continues. The zero value
// is the start of a first attempt.
type resumePoint struct {
	attempt *Attempt
	at      time.Time // zero for the attempt's end
	// anew is set if none of the attempt's work is kept.
	anew bool
}

// age returns how long the attempt had run at the point. Its later work is lost.
func (p resumePoint) age() time.Duration {
	end := p.attempt.EndedAt
	if p.at.After(p.attempt.StartedAt) && p.at.Before(end) {
		end = p.at
	}
	return min(longestRun, max(0, end.Sub(p.attempt.StartedAt)))
}

// lastRun returns the newest attempt up to token that has run and ended, or nil.
func (v View) lastRun(token Token) *Attempt {
	a := v.Attempt(token)
	for a != nil && (a.StartedAt.IsZero() || a.Open()) {
		a = v.Attempt(a.Previous)
	}
	return a
}

// resumedFrom returns the point from which an attempt continued.
func (v View) resumedFrom(a *Attempt) resumePoint {
	if a.Number == 1 {
		return resumePoint{}
	}
	if a.State == AttemptAssigned {
		return v.resumesFrom(v.Experiment(a.Experiment))
	}
	last := v.lastRun(a.Previous)
	switch {
	case last == nil || a.Verdict == VerdictStartedOver || !a.Continues():
		return resumePoint{attempt: last, anew: true}
	case a.Resumed != nil && last.Class != ClassPaused:
		return resumePoint{attempt: v.lastRun(a.Resumed.Token), at: a.ResumedAt}
	}
	return resumePoint{attempt: last, anew: a.Verdict != VerdictResumed && !v.continuesFromFiles(last)}
}

// resumesFrom returns the point from which an experiment's next attempt is expected to continue.
func (v View) resumesFrom(e *Experiment) resumePoint {
	if e == nil || e.Attempts == 0 {
		return resumePoint{}
	}
	last := v.lastRun(e.Token)
	if last == nil || e.ResumeMode(v.Spec(e)) == ResumeClean || last.Verdict == VerdictStartedOver {
		return resumePoint{attempt: last, anew: true}
	}
	if saved := v.Checkpoints(e.ID); len(saved) > 0 && last.Class != ClassPaused {
		return resumePoint{attempt: v.lastRun(saved[0].Token), at: saved[0].At}
	}
	return resumePoint{attempt: last, anew: !v.continuesFromFiles(last)}
}

// continuesFromFiles reports whether the attempt after a is expected to find a checkpoint among a's
// files. Most programs do not publish theirs.
func (v View) continuesFromFiles(a *Attempt) bool {
	return a.Class == ClassPaused || v.Resumable(v.Experiment(a.Experiment)).OK()
}

// workUpTo returns the run time that has gone into a point, across attempts.
func (v View) workUpTo(p resumePoint) (work time.Duration) {
	for ; p.attempt != nil && !p.anew; p = v.resumedFrom(p.attempt) {
		work = min(longestRun, work+p.age())
	}
	return work
}

// siblingScan bounds the search for a sweep's running experiments. A sweep that has started more
// has a history instead.
const siblingScan = 256

// siblings describes the running experiments of a sweep.
type siblings struct {
	// paced holds the total run times of those that report progress.
	paced []sample
	// silent holds how long the others have worked, in ascending order.
	silent []time.Duration
}

// siblingsOf returns the running experiments of a batch's sweep. They matter because the first runs
// to finish are the shortest, and because a long sweep has no history for hours.
func (f *Forecaster) siblingsOf(b *Batch) (s siblings) {
	for i := range min(b.Count, siblingScan) {
		e := f.view.Experiment(b.Member(i))
		if e == nil || e.Status == Pending && e.Attempts == 0 && e.Moved == NotMoved {
			break // sweeps start in order
		}
		a := f.view.Attempt(e.Token)
		if e.Status.Ended() || a == nil || a.StartedAt.IsZero() {
			continue
		}
		before := f.view.workUpTo(f.view.resumedFrom(a))
		if c, ok := f.projectionOf(a); ok {
			total := toMillis(min(longestRun, before+c.ends.duration()))
			s.paced = append(s.paced, sample{Ran: total, Limit: toMillis(time.Duration(f.view.Spec(e).TimeLimit))})
		} else if a.Open() {
			s.silent = append(s.silent, before+a.Age(f.view.Time()))
		} else {
			s.silent = append(s.silent, before+resumePoint{attempt: a}.age())
		}
	}
	slices.Sort(s.silent)
	return s
}

// outlasted corrects the forecast of a whole run if running siblings have already taken longer.
// samples is the number of siblings that the forecast is based on.
func (f Forecast) outlasted(silent []time.Duration, samples int) Forecast {
	from, _ := slices.BinarySearch(silent, f.Expected+1)
	longer := silent[from:]
	if len(longer) == 0 {
		return f
	}
	if len(longer) >= samples {
		median := longer[len(longer)/2]
		f.rough = f.rough || median > f.High+overrunGrace
		f.Expected = median
		if samples == 0 {
			f.Low = max(f.Low, longer[0]/2)
		}
	}
	f.High = max(f.High, 2*longer[len(longer)-1])
	return f
}
