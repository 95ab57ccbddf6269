package fsm

import (
	"cmp"
	"slices"
	"time"
)

// Basis specifies the data that a forecast is based on.
type Basis string

// Values of Basis, most informative first.
const (
	BasisProgress Basis = "progress"
	BasisSweep    Basis = "sweep"
	BasisProgram  Basis = "program"
	BasisPerson   Basis = "person"
	BasisProject  Basis = "project"
	BasisLimit    Basis = "limit"
	BasisNone     Basis = "" // a guess: usable for ordering, but not to be shown or relied on
)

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

// Forecast estimates a remaining run time. Expected is the median, and about 80% of cases fall
// between Low and High.
type Forecast struct {
	Low, Expected, High time.Duration
	Basis               Basis
	// Overrun is set if the run has taken far longer than its forecast allowed.
	Overrun bool `json:",omitempty"`
	// rough is set if the earlier runs say little about this one.
	rough bool
	// scaled is set if it is the fraction of the time limit that earlier runs used.
	scaled bool
}

// Reliable reports whether a forecast is good enough to be shown: it is based on progress, a sweep,
// a program whose runs take similar times or a time limit, and has not been overrun.
func (f Forecast) Reliable() bool { return f.Basis != BasisNone && !f.rough && !f.Overrun }

const (
	// unknownRun is the run time assumed when nothing is known.
	unknownRun = time.Hour
	// longestRun bounds forecasts, so that their sums cannot overflow.
	longestRun = 365 * 24 * time.Hour
	// overrunGrace is the least time by which a run must exceed its forecast to have overrun it.
	overrunGrace = 15 * time.Second
)

// Forecaster computes forecasts from one view. It uses integer arithmetic, so that every machine
// gets the same result. It is not safe for concurrent use.
type Forecaster struct {
	view     View
	families map[family]*runTimes
	// beyondSweep caches the nearest family of each program, with and without a GPU.
	beyondSweep [2]map[family]*runTimes
	// singles caches the forecasts of first attempts that are not part of a sweep.
	singles map[single]rankedForecast
	// lastSingle is the most recently requested key of singles.
	lastSingle   single
	lastForecast rankedForecast
	// lastBatch and last cache the latest lookup, since adjacent queue entries usually share a
	// batch.
	lastBatch *Batch
	last      *runTimes
	// silent caches siblings.silent by batch ID.
	silent map[uint64][]time.Duration
	// observed holds the measurements passed to Observe.
	observed map[Token]projection
}

// single holds all inputs to the forecast of a first attempt outside a sweep.
type single struct {
	workload  Workload
	timeLimit Duration
}

// runTimes is the sorted history of a family.
type runTimes struct {
	basis   Basis
	ran     []Millis
	ofLimit []Millis // millionths of the time limit, for runs that had one
	memory  []uint64 // for runs where it was measured
}

// Forecaster returns a Forecaster for this view.
func (v View) Forecaster() *Forecaster {
	return &Forecaster{
		view: v, families: map[family]*runTimes{}, beyondSweep: [2]map[family]*runTimes{{}, {}}, singles: map[single]rankedForecast{},
		silent: map[uint64][]time.Duration{},
	}
}

// nearest returns the closest family of a batch that has enough runs, or nil if there is none.
func (f *Forecaster) nearest(b *Batch) *runTimes {
	if b == f.lastBatch {
		return f.last
	}
	f.lastBatch, f.last = b, f.timesOf(b, BasisSweep)
	if f.last != nil || b.Spec.Interactive {
		return f.last
	}
	found := f.beyondSweep[0]
	if b.Spec.Device.Kind == DeviceCPU {
		found = f.beyondSweep[1]
	}
	program, _ := b.family(BasisProgram)
	times, known := found[program]
	if !known {
		times = cmp.Or(f.timesOf(b, BasisProgram), f.timesOf(b, BasisPerson), f.timesOf(b, BasisProject))
		found[program] = times
	}
	f.last = times
	return times
}

func (f *Forecaster) timesOf(b *Batch, basis Basis) *runTimes {
	key, has := b.family(basis)
	if !has {
		return nil
	}
	times, known := f.families[key]
	if !known {
		var samples []sample
		if h := f.view.histories.get(key); h != nil {
			samples = h.Samples
		}
		if basis == BasisSweep && len(samples) < maxSamples {
			running := f.siblingsOf(b)
			samples = slices.Concat(samples, running.paced)
			if len(running.silent) > 0 {
				f.silent[b.ID] = running.silent
			}
		}
		times = sortedTimes(samples, basis)
		f.families[key] = times
	}
	return times
}

func sortedTimes(samples []sample, basis Basis) *runTimes {
	if len(samples) < basis.enough() {
		return nil
	}
	times := &runTimes{basis: basis, ran: make([]Millis, 0, len(samples)), ofLimit: make([]Millis, 0, len(samples))}
	for _, s := range samples {
		times.ran = append(times.ran, s.Ran)
		if s.Limit > 0 {
			times.ofLimit = append(times.ofLimit, min(s.Ran, s.Limit)*million/s.Limit)
		}
		if s.Memory > 0 {
			times.memory = append(times.memory, s.Memory)
		}
	}
	slices.Sort(times.ran)
	slices.Sort(times.ofLimit)
	return times
}

// Waiting forecasts the run time of an experiment's next attempt.
func (f *Forecaster) Waiting(e *Experiment, b *Batch) Forecast {
	from, limit := f.view.resumesFrom(e), e.LimitLeft(b.Spec.TimeLimit)
	if c, known := f.projectionAfter(from); known {
		return c.left(0).within(limit, 0)
	}
	times := f.nearest(b)
	forecast := times.left(b.Spec.TimeLimit, f.view.workUpTo(from))
	if silent := f.silent[b.ID]; from.attempt == nil && len(silent) > 0 {
		samples := 0
		if forecast.Basis == BasisSweep {
			samples = len(times.ran)
		}
		forecast = forecast.outlasted(silent, samples)
	}
	return forecast.within(limit, 0)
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
	f.lastSingle, f.lastForecast = key, p
	return p
}

// Running forecasts the remaining run time of an open attempt.
func (f *Forecaster) Running(a *Attempt, b *Batch, now time.Time) Forecast {
	ran, limit := a.Age(now), a.LimitLeft(b.Spec.TimeLimit)
	if c, known := f.projectionOf(a); known {
		return c.left(ran).within(limit, ran)
	}
	return f.nearest(b).left(b.Spec.TimeLimit, ran+f.view.workUpTo(f.view.resumedFrom(a))).within(limit, ran)
}

// Age returns how long an open attempt has been running.
func (a *Attempt) Age(now time.Time) time.Duration {
	if a.State != AttemptStarted {
		return 0
	}
	return min(longestRun, max(0, now.Sub(a.StartedAt)))
}

// left forecasts from the earlier runs that took longer than this one has worked. If they and this
// run have time limits, it uses the fraction of the limit that they consumed, because users know
// which of their runs are long and each leaves a characteristic margin.
func (times *runTimes) left(timeLimit Duration, worked time.Duration) Forecast {
	// Run times are heavy-tailed: a long run lasts about as long again.
	guess := max(unknownRun, worked)
	unknown := Forecast{Low: guess / 10, Expected: guess, High: 10 * guess}
	if times == nil {
		return unknown
	}
	samples, unit, scaled := times.ran, time.Millisecond, false
	if limit := min(longestRun, time.Duration(timeLimit)); limit >= time.Second && len(times.ofLimit) >= times.basis.enough() {
		samples, unit, scaled = times.ofLimit, limit/million, true
	}
	passed, _ := slices.BinarySearch(samples, Millis(worked/unit))
	left := func(s Millis) time.Duration { return max(0, time.Duration(s)*unit-worked) }
	all, rough := Millis(len(samples)), times.rough(samples, unit)
	if passed == len(samples) {
		// The run is overdue. The longer it is overdue, the longer it is expected to take.
		longest := time.Duration(samples[passed-1]) * unit
		over := max(worked/10, worked-longest)
		overrun := !rough && worked-longest > longest/time.Duration(all)+max(longest/4, overrunGrace)
		return Forecast{Low: over / 10, Expected: over, High: 10 * over, Basis: times.basis, Overrun: overrun, rough: rough, scaled: scaled}
	}
	samples = samples[passed:]
	n := len(samples)
	outside := max(0, (n+1)/10-1)
	// A few samples understate the spread, so widen it: a single sample yields half to twice its
	// time.
	return Forecast{
		Low: left(samples[outside] * all / (all + 1)), Expected: left(samples[n/2]), High: left(samples[n-1-outside] * (all + 1) / all),
		Basis: times.basis, rough: rough, scaled: scaled,
	}
}

// rough reports whether a family's sorted samples say little about its next run. The runs of a user
// or project have nothing in common, and one program may serve for both tests and trainings.
func (times *runTimes) rough(samples []Millis, unit time.Duration) bool {
	if times.basis != BasisProgram {
		return times.basis != BasisSweep
	}
	outside := max(0, (len(samples)+1)/10-1)
	low, high := time.Duration(samples[outside])*unit, time.Duration(samples[len(samples)-1-outside])*unit
	return high > max(time.Minute, consistent*low)
}

// consistent is the greatest ratio between the long and the short runs of a predictable program.
const consistent = 8

// within caps a forecast at the time limit, which is also the forecast when nothing else is known.
func (f Forecast) within(timeLimit Duration, ran time.Duration) Forecast {
	most := longestRun
	if timeLimit > 0 {
		most = min(most, max(0, time.Duration(timeLimit)-ran))
		if f.Basis == BasisNone {
			return Forecast{Low: most / 10, Expected: most, High: most, Basis: BasisLimit}
		}
	}
	f.Low, f.Expected, f.High = min(f.Low, most), min(f.Expected, most), min(f.High, most)
	return f
}

// Memory returns the peak GPU memory of earlier runs of a batch's sweep or program, or 0 if it is
// unknown.
func (f *Forecaster) Memory(b *Batch) uint64 {
	times := f.nearest(b)
	if times == nil || times.basis != BasisSweep && times.basis != BasisProgram || len(times.memory) < times.basis.enough() {
		return 0
	}
	return slices.Max(times.memory)
}
