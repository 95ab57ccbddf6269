package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/forecast"
)

// Forecaster finds in one view the progress and the earlier runs from which package forecast
// estimates run times. It is not safe for concurrent use.
type Forecaster struct {
	view     View
	families map[family]*forecast.History
	// beyondSweep caches the nearest family of each program, with and without a GPU.
	beyondSweep [2]map[family]*forecast.History
	// singles caches the forecasts of first attempts that are not part of a sweep.
	singles map[single]rankedForecast
	// lastSingle is the most recently requested key of singles.
	lastSingle   single
	lastForecast rankedForecast
	// lastBatch and last cache the latest lookup, since adjacent queue entries usually share a
	// batch.
	lastBatch *Batch
	last      *forecast.History
	// silent caches siblings.silent by batch ID.
	silent map[uint64][]time.Duration
	// observed holds the measurements passed to Observe.
	observed map[Token]forecast.Projection
}

// single holds all inputs to the forecast of a first attempt outside a sweep.
type single struct {
	workload  Workload
	timeLimit Duration
}

// Forecaster returns a Forecaster for this view.
func (v View) Forecaster() *Forecaster {
	return &Forecaster{
		view:        v,
		families:    map[family]*forecast.History{},
		beyondSweep: [2]map[family]*forecast.History{{}, {}},
		singles:     map[single]rankedForecast{},
		silent:      map[uint64][]time.Duration{},
	}
}

// nearest returns the closest family of a batch that has enough runs, or nil if there is none.
func (f *Forecaster) nearest(b *Batch) *forecast.History {
	if b == f.lastBatch {
		return f.last
	}
	f.lastBatch = b
	f.last = f.historyOf(b, forecast.BasisSweep)
	if f.last != nil || b.Spec.Interactive {
		return f.last
	}
	found := f.beyondSweep[0]
	if b.Spec.Device.Kind == DeviceCPU {
		found = f.beyondSweep[1]
	}
	program, _ := b.family(forecast.BasisProgram)
	similar, known := found[program]
	if !known {
		for _, basis := range []forecast.Basis{forecast.BasisProgram, forecast.BasisPerson, forecast.BasisProject} {
			similar = f.historyOf(b, basis)
			if similar != nil {
				break
			}
		}
		found[program] = similar
	}
	f.last = similar
	return similar
}

func (f *Forecaster) historyOf(b *Batch, basis forecast.Basis) *forecast.History {
	key, has := b.family(basis)
	if !has {
		return nil
	}
	similar, known := f.families[key]
	if !known {
		var samples []forecast.Sample
		if h := f.view.histories.get(key); h != nil {
			samples = h.forecastSamples()
		}
		if basis == forecast.BasisSweep && len(samples) < maxSamples {
			running := f.siblingsOf(b)
			samples = append(samples, running.paced...)
			if len(running.silent) > 0 {
				f.silent[b.ID] = running.silent
			}
		}
		similar = forecast.NewHistory(basis, samples)
		f.families[key] = similar
	}
	return similar
}

// Waiting forecasts the run time of an experiment's next attempt.
func (f *Forecaster) Waiting(e *Experiment, b *Batch) forecast.Forecast {
	from := f.view.resumesFrom(e)
	limit := time.Duration(e.LimitLeft(b.Spec.TimeLimit))
	if p, known := f.projectionAfter(from); known {
		return p.Left(0).Within(limit, 0)
	}
	similar := f.nearest(b)
	left := similar.Left(time.Duration(b.Spec.TimeLimit), f.view.workUpTo(from))
	if from.attempt == nil {
		left = left.Outlasted(f.silent[b.ID], similar)
	}
	return left.Within(limit, 0)
}

// queued is like rankedForecastOf, but usually avoids reading the experiment or its batch.
func (f *Forecaster) queued(q *queueEntry) rankedForecast {
	if q.distinct || q.inSweep {
		return f.rankedForecastOf(q.experiment, q.batch)
	}
	key := single{q.workload, q.timeLimit}
	if key == f.lastSingle { // adjacent queue entries are usually alike
		return f.lastForecast
	}
	p, known := f.singles[key]
	if !known {
		p = f.rankedForecastOf(q.experiment, q.batch)
		f.singles[key] = p
	}
	f.lastSingle = key
	f.lastForecast = p
	return p
}

// Running forecasts the remaining run time of an open attempt.
func (f *Forecaster) Running(a *Attempt, b *Batch, now time.Time) forecast.Forecast {
	ran := a.Age(now)
	limit := time.Duration(a.LimitLeft(b.Spec.TimeLimit))
	if p, known := f.projectionOf(a); known {
		return p.Left(ran).Within(limit, ran)
	}
	worked := ran + f.view.workUpTo(f.view.resumedFrom(a))
	return f.nearest(b).Left(time.Duration(b.Spec.TimeLimit), worked).Within(limit, ran)
}

// Age returns how long an open attempt has been running.
func (a *Attempt) Age(now time.Time) time.Duration {
	if a.State != AttemptStarted {
		return 0
	}
	return min(longestRun, max(0, now.Sub(a.StartedAt)))
}

// Memory returns the peak GPU memory of earlier runs of a batch's sweep or program, or 0 if it is
// unknown.
func (f *Forecaster) Memory(b *Batch) uint64 { return f.nearest(b).Memory() }

// Observe makes f use the speed that an open attempt's machine has just measured, in place of the
// coarser reports in the state. It must be called before the first forecast.
func (f *Forecaster) Observe(a *Attempt, s forecast.Speed, now time.Time) {
	p, valid := forecast.FromSpeed(s, a.Age(now))
	if !valid {
		return
	}
	if f.observed == nil {
		f.observed = map[Token]forecast.Projection{}
	}
	f.observed[a.Token] = p
}

// projectionOf extrapolates an attempt's progress. Until a resumed attempt has a speed of its own,
// it is assumed to be as fast as the one before. It returns false if there is no progress to go by.
func (f *Forecaster) projectionOf(a *Attempt) (forecast.Projection, bool) {
	if p, ok := f.observed[a.Token]; ok {
		return p, true
	}
	if a.Pace != nil {
		if p, ok := forecast.FromProgress(a.Pace.First.progress(), a.Pace.Newest.progress()); ok {
			return p, true
		}
	}
	p, ok := f.projectionAfter(f.view.resumedFrom(a))
	if ok && a.Pace != nil { // this also covers a program that has started over
		p = p.At(a.Pace.Newest.progress())
	}
	return p, ok
}

// projectionAfter returns the projection of an attempt that resumes at a point.
func (f *Forecaster) projectionAfter(from resumePoint) (forecast.Projection, bool) {
	if from.attempt == nil {
		return forecast.Projection{}, false
	}
	p, ok := f.projectionOf(from.attempt)
	if from.fromStart {
		return p.At(forecast.Progress{}), ok
	}
	return p.ResumedAt(from.age()), ok
}

// resumePoint is the moment in an earlier attempt from which a later one continues. The zero value
// is the start of a first attempt.
type resumePoint struct {
	attempt *Attempt
	at      time.Time // zero for the attempt's end
	// fromStart is set if none of the attempt's work is kept.
	fromStart bool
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
		return resumePoint{attempt: last, fromStart: true}
	case a.Resumed != nil && last.Class != ClassPaused:
		return resumePoint{attempt: v.lastRun(a.Resumed.Token), at: a.ResumedAt}
	}
	return resumePoint{attempt: last, fromStart: a.Verdict != VerdictResumed && !v.continuesFromFiles(last)}
}

// resumesFrom returns the point from which an experiment's next attempt is expected to continue.
func (v View) resumesFrom(e *Experiment) resumePoint {
	if e == nil || e.Attempts == 0 {
		return resumePoint{}
	}
	last := v.lastRun(e.Token)
	if last == nil || e.ResumeMode(v.Spec(e)) == ResumeClean || last.Verdict == VerdictStartedOver {
		return resumePoint{attempt: last, fromStart: true}
	}
	if saved := v.Checkpoints(e.ID); len(saved) > 0 && last.Class != ClassPaused {
		return resumePoint{attempt: v.lastRun(saved[0].Token), at: saved[0].At}
	}
	return resumePoint{attempt: last, fromStart: !v.continuesFromFiles(last)}
}

// continuesFromFiles reports whether the attempt after a is expected to find a checkpoint among a's
// files. Most programs do not publish theirs.
func (v View) continuesFromFiles(a *Attempt) bool {
	return a.Class == ClassPaused || v.Resumable(v.Experiment(a.Experiment)).OK()
}

// workUpTo returns the run time that has gone into a point, across attempts.
func (v View) workUpTo(p resumePoint) (work time.Duration) {
	for ; p.attempt != nil && !p.fromStart; p = v.resumedFrom(p.attempt) {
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
	paced []forecast.Sample
	// silent holds how long the others have worked, in ascending order.
	silent []time.Duration
}

// siblingsOf returns the running experiments of a batch's sweep. They matter because the first runs
// to finish are the shortest, and because a long sweep has no history for hours.
func (f *Forecaster) siblingsOf(b *Batch) (s siblings) {
	for i := range min(b.Count, siblingScan) {
		e := f.view.Experiment(b.Member(i))
		if e == nil || (e.Status == Pending && e.Attempts == 0 && e.Moved == NotMoved) {
			break // sweeps start in order
		}
		a := f.view.Attempt(e.Token)
		if e.Status.Ended() || a == nil || a.StartedAt.IsZero() {
			continue
		}
		before := f.view.workUpTo(f.view.resumedFrom(a))
		if p, ok := f.projectionOf(a); ok {
			total := min(longestRun, before+p.End())
			s.paced = append(s.paced, forecast.Sample{Ran: total, Limit: time.Duration(f.view.Spec(e).TimeLimit)})
		} else if a.Open() {
			s.silent = append(s.silent, before+a.Age(f.view.Time()))
		} else {
			s.silent = append(s.silent, before+resumePoint{attempt: a}.age())
		}
	}
	slices.Sort(s.silent)
	return s
}
