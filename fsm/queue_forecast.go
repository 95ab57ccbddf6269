package fsm

import (
	"cmp"
	"slices"
	"time"
)

// Basis says what a forecast rests on.
type Basis string

// The bases, the most telling first.
const (
	BasisProgress Basis = "progress"
	BasisSweep    Basis = "sweep"
	BasisProgram  Basis = "program"
	BasisPerson   Basis = "person"
	BasisProject  Basis = "project"
	BasisLimit    Basis = "limit"
	BasisNone     Basis = "" // a guess: good for ordering, and not to be shown or relied on
)

// enough is how many earlier runs a forecast needs: the less alike they are, the more.
func (b Basis) enough() int {
	switch b {
	case BasisSweep:
		return 1
	case BasisProgram:
		return 3
	}
	return 8
}

// Forecast says how much longer something runs: Expected in the median, and between Low and High in about four cases of five.
type Forecast struct {
	Low, Expected, High time.Duration
	Basis               Basis
}

const (
	// unknownRun is taken for a run of which nothing is known.
	unknownRun = time.Hour
	// longestRun bounds forecasts, so that their sums cannot overflow.
	longestRun = 365 * 24 * time.Hour
)

// Forecaster makes forecasts from one view, in whole numbers, so that every machine gets the same. It is for one goroutine.
type Forecaster struct {
	view     View
	families map[family]*runTimes
	// beyondSweep has the nearest family of each program, with a GPU and without.
	beyondSweep [2]map[family]*runTimes
	// singles has the forecasts of first attempts that are in no sweep.
	singles map[single]Forecast
	// lastSingle is the one of them that was asked for last.
	lastSingle   single
	lastForecast Forecast
	// last is what was found last: neighbours in the queue mostly share their batch.
	lastBatch *Batch
	last      *runTimes
}

// single is all that the forecast of a first attempt outside a sweep depends on.
type single struct {
	workload  Workload
	timeLimit Duration
}

// runTimes is the history of a family, sorted.
type runTimes struct {
	basis   Basis
	ran     []Millis
	ofLimit []Millis // millionths of their time limit, of the runs that had one
	memory  []uint64 // of the runs for which it was measured
}

// Forecaster gives one for this view.
func (v View) Forecaster() *Forecaster {
	return &Forecaster{view: v, families: map[family]*runTimes{}, beyondSweep: [2]map[family]*runTimes{{}, {}}, singles: map[single]Forecast{}}
}

// nearest gives the closest family of a batch that has enough runs, nil for none.
func (f *Forecaster) nearest(b *Batch) *runTimes {
	if b == f.lastBatch {
		return f.last
	}
	if f.lastBatch, f.last = b, f.timesOf(b, BasisSweep); f.last != nil || b.Spec.Interactive {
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
		times = sortedTimes(f.view.histories.get(key), basis)
		f.families[key] = times
	}
	return times
}

func sortedTimes(h *history, basis Basis) *runTimes {
	if h == nil || len(h.Samples) < basis.enough() {
		return nil
	}
	times := &runTimes{basis: basis, ran: make([]Millis, 0, len(h.Samples)), ofLimit: make([]Millis, 0, len(h.Samples))}
	for _, s := range h.Samples {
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

// Waiting says how long the next attempt of an experiment will run.
func (f *Forecaster) Waiting(e *Experiment, b *Batch) Forecast {
	var before time.Duration
	if e.Attempts > 0 {
		if saved := f.view.Checkpoints(e.ID); len(saved) > 0 {
			before = f.view.worked(f.view.Attempt(saved[0].Token))
		}
	}
	return f.nearest(b).left(b.Spec.TimeLimit, before).within(b.Spec.TimeLimit, 0)
}

// queued is Waiting, mostly without reading the experiment or its batch.
func (f *Forecaster) queued(q *queueEntry) Forecast {
	if q.tried || q.inSweep {
		return f.Waiting(q.experiment, q.batch)
	}
	key := single{q.workload, q.timeLimit}
	if key == f.lastSingle { // neighbours in the queue are mostly alike
		return f.lastForecast
	}
	forecast, known := f.singles[key]
	if !known {
		forecast = f.Waiting(q.experiment, q.batch)
		f.singles[key] = forecast
	}
	f.lastSingle, f.lastForecast = key, forecast
	return forecast
}

// Running says how much longer an open attempt will run.
func (f *Forecaster) Running(a *Attempt, b *Batch, now time.Time) Forecast {
	ran := a.Age(now)
	if left, known := a.Pace.left(ran); known {
		return left.within(b.Spec.TimeLimit, ran)
	}
	return f.nearest(b).left(b.Spec.TimeLimit, ran+f.view.workedBefore(a)).within(b.Spec.TimeLimit, ran)
}

// Age is how long an open attempt has run.
func (a *Attempt) Age(now time.Time) time.Duration {
	if a.State != AttemptStarted {
		return 0
	}
	return min(longestRun, max(0, now.Sub(a.StartedAt)))
}

// left forecasts from the earlier runs that took longer than this one has worked. Where they had time limits and this one has one,
// it goes by the part of the limit that they used: people know which of their runs are long, and each leaves a margin of their own.
func (times *runTimes) left(timeLimit Duration, worked time.Duration) Forecast {
	guess := max(unknownRun, worked) // run times have a heavy tail: what has run long runs about as long again
	unknown := Forecast{Low: guess / 10, Expected: guess, High: 10 * guess}
	if times == nil {
		return unknown
	}
	samples, unit := times.ran, time.Millisecond
	if limit := min(longestRun, time.Duration(timeLimit)); limit >= time.Second && len(times.ofLimit) >= times.basis.enough() {
		samples, unit = times.ofLimit, limit/million
	}
	passed, _ := slices.BinarySearch(samples, Millis(worked/unit))
	left := func(s Millis) time.Duration { return max(0, time.Duration(s)*unit-worked) }
	if passed == len(samples) {
		// It overruns: the longer it is overdue, the longer it will take.
		over := max(worked/10, worked-time.Duration(samples[passed-1])*unit)
		return Forecast{Low: over / 10, Expected: over, High: 10 * over, Basis: times.basis}
	}
	all := Millis(len(samples))
	samples = samples[passed:]
	n := len(samples)
	outside := max(0, (n+1)/10-1)
	// Few runs do not show the whole spread: one counts for half to twice its time.
	return Forecast{
		Low: left(samples[outside] * all / (all + 1)), Expected: left(samples[n/2]), High: left(samples[n-1-outside] * (all + 1) / all), Basis: times.basis,
	}
}

// left goes on at the speed so far. The spread is a tenth of the rest near the end, and up to a half when little was seen.
func (p *Pace) left(ran time.Duration) (Forecast, bool) {
	if p == nil || p.Newest.Done <= p.First.Done {
		return Forecast{}, false
	}
	seen, rest := Millis(p.Newest.Done-p.First.Done), Millis(million-p.Newest.Done)
	needs := min(toMillis(longestRun), (p.Newest.After-p.First.After)*rest/seen)
	spread := (needs * min(50, 10+2*rest/seen) / 100).duration()
	left := (p.Newest.After + needs).duration() - ran
	if left <= 0 { // it overruns, as in runTimes.left
		over := max(-left, spread, time.Second)
		return Forecast{Expected: over, High: 10 * over, Basis: BasisProgress}, true
	}
	return Forecast{Low: max(0, left-spread), Expected: left, High: left + spread, Basis: BasisProgress}, true
}

// within cuts a forecast off at the time limit, which is also the forecast when nothing else is known.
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

// Memory is the most GPU memory that earlier runs of a batch's sweep or program have used, 0 when that is not known.
func (f *Forecaster) Memory(b *Batch) uint64 {
	times := f.nearest(b)
	if times == nil || times.basis != BasisSweep && times.basis != BasisProgram || len(times.memory) < times.basis.enough() {
		return 0
	}
	return slices.Max(times.memory)
}
