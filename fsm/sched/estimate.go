package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
	"github.com/deveronica/cvlab/fsm/message"
)

// Estimate is a predicted time. Every time that users see of a start or an end is one. None of its
// times is before Input.Now.
type Estimate struct {
	// Expected is zero if the time is unknown, and so are the others. Latest is also zero if there
	// is no bound.
	Earliest, Expected, Latest time.Time
	// Basis describes what the estimate is based on, or why the time is unknown.
	Basis message.Message `json:",omitzero"`
	// Overrun is set if the time is unknown because a run takes far longer than expected.
	Overrun bool `json:",omitempty"`
}

// Known reports whether there is an expected time.
func (e Estimate) Known() bool { return !e.Expected.IsZero() }

// Predictions holds all estimates of a cluster. A missing entry means that the time is unknown.
type Predictions struct {
	// Starts holds when each pending experiment starts or continues, and Ends when each running one
	// finishes.
	Starts, Ends map[uint64]Estimate
	// Sweeps holds when each sweep finishes, by batch ID. Held experiments do not count.
	Sweeps map[uint64]Estimate
	// Free lists when increasing numbers of GPUs become available.
	Free []Availability
	// GPUs holds the running and the expected experiments of each GPU, by UUID.
	GPUs map[string][]Span
}

// lookAheadQueue is the number of pending experiments that Predict simulates, beyond those that
// fill the timeline.
const lookAheadQueue = 900

// Predict returns all estimates for the price of one. They equal those of Why.
func Predict(in Input) Predictions {
	es := newEstimator(in)
	whole := in.View.Queue()
	o := Predictions{Starts: map[uint64]Estimate{}, Ends: map[uint64]Estimate{}, Sweeps: map[uint64]Estimate{}}
	queue := whole[:min(len(whole), lookAheadQueue+timelineDepth*es.present.cards)]
	line := timeline{on: map[*card][]*run{}, planned: map[*card]int{}}
	var all traces
	first := true
	all[expected] = es.simulate(expected, queue, func(p *pass, _ *trace) bool {
		line.note(p)
		at := p.now
		if first { // a later pass may have the same time, but waits for a run that is due to end
			at = time.Time{}
			first = false
		}
		o.Free = p.noteFree(o.Free, at)
		return true
	})
	for _, s := range []scenario{early, late} {
		all[s] = es.simulate(s, queue, func(*pass, *trace) bool { return true })
	}
	sweeps := map[uint64][]uint64{}
	for _, r := range es.present.runs {
		o.Ends[r.experiment] = es.endIn(&all, r)
		if r.batch.Count > 1 {
			sweeps[r.batch.ID] = append(sweeps[r.batch.ID], r.experiment)
		}
	}
	for i, q := range whole {
		if i < len(queue) {
			o.Starts[q.ID] = es.startIn(&all, q.ID)
		}
		if q.Submission.Count > 1 {
			sweeps[q.Batch] = append(sweeps[q.Batch], q.ID)
		}
	}
	for id, members := range sweeps { // any order: each sweep has its own entry
		o.Sweeps[id] = es.sweepEnd(&all, members, o)
	}
	o.GPUs = line.spans(es, func(r *run) Estimate { return es.endIn(&all, r) })
	return o
}

// estimator computes the times that are shown to users. Unlike the planner, it uses the machines'
// latest measurements and makes no use of guesses.
type estimator struct {
	in  Input
	now time.Time
	// present is the cluster before any plan.
	present   *survey
	forecasts *fsm.Forecaster
	runTimes  map[uint64]runTime // by experiment
}

// runTime is the remaining run time of an experiment. Its Basis is BasisNone if that is unknown.
type runTime struct {
	forecast.Forecast
	// basis is as in Estimate.
	basis message.Message
	// trouble is set if something is wrong with the run, which users need to know more than the
	// time at which its limit would end it.
	trouble bool
	// offline is set if one of its machines is silent, so that not even its time limit is certain.
	offline bool
	// untimed is set if its end is unknown only until its epochs have been timed.
	untimed bool
}

// shortEpoch is the time per epoch below which a forecast from a program's earlier runs is not
// shown. Those runs were probably tests. If they were not, the pace is measured in a moment.
const shortEpoch = 30 * time.Second

// offlineAfter is how long a machine may be silent before the ends of its runs are unknown.
const offlineAfter = 10 * time.Second

func newEstimator(in Input) *estimator {
	in.prepared = true
	s := newSurvey(in)
	es := &estimator{in: in, now: s.now, present: s, forecasts: in.View.Forecaster(), runTimes: map[uint64]runTime{}}
	for _, r := range s.runs {
		if r.attempt.State == fsm.AttemptStarted {
			es.forecasts.Observe(r.attempt, in.Health[r.attempt.Node].Runs[r.experiment].Speed, s.now)
		}
	}
	return es
}

// runTime returns the remaining run time of a run. f is used if its experiment is not in the state.
func (es *estimator) runTime(r *run, f forecast.Forecast) runTime {
	t, known := es.runTimes[r.experiment]
	if known {
		return t
	}
	limit := es.present.timer.limitOf(r)
	if e := es.in.View.Experiment(r.experiment); r.attempt != nil {
		f = es.forecasts.Running(r.attempt, r.batch, es.now)
		limit -= r.attempt.Age(es.now)
	} else if e != nil {
		f = es.forecasts.Waiting(e, r.batch)
	}
	t = runTime{Forecast: f, basis: basisOf(f.Basis)}
	if r.attempt != nil {
		es.inspect(r, &t)
	}
	if t.trouble || !t.Reliable() {
		t.Basis = forecast.BasisNone
		t.Low = min(f.Low, f.Expected/10)
		if r.batch.Spec.TimeLimit > 0 {
			t.Basis = forecast.BasisLimit
			t.Expected = max(0, limit)
			t.High = max(0, limit)
		}
		if !t.trouble && (t.Basis == forecast.BasisLimit || !t.untimed) {
			t.basis = basisOf(t.Basis)
		}
	}
	es.runTimes[r.experiment] = t
	return t
}

// inspect adds to t what the machines of an open attempt report.
func (es *estimator) inspect(r *run, t *runTime) {
	for _, part := range r.attempt.Parts() {
		h, heard := es.in.Health[part.Node]
		switch measured := h.Runs[r.experiment]; {
		case !part.Open():
		case !heard || h.Heard > max(offlineAfter, es.present.limits.MaxHeard):
			t.basis = message.New("plan.unknown_offline", "experiment", r.experiment, "node", es.present.nameOf(part.Node))
			t.trouble = true
			t.offline = true
			t.Overrun = false
			return
		case measured.Silent || slices.Contains(h.Stalled, r.attempt.Token):
			t.basis = message.New("plan.unknown_stalled", "experiment", r.experiment)
			t.trouble = true
			t.Overrun = false
			return
		case measured.Epochs > 0 && t.Basis == forecast.BasisProgress:
			t.basis = message.New("plan.basis_epochs", "epochs", measured.Epochs)
		case t.Basis == forecast.BasisProgram && int64(t.Expected/shortEpoch) < int64(measured.EpochsLeft):
			t.basis = message.New("activity.pace_unknown")
			t.Basis = forecast.BasisNone
			t.Overrun = false
			t.untimed = true
		}
	}
	if t.Overrun {
		t.basis = message.New("plan.unknown_overrun", "experiment", r.experiment)
		t.trouble = true
	}
}

func basisOf(b forecast.Basis) message.Message {
	switch b {
	case forecast.BasisProgress:
		return message.New("plan.basis_pace")
	case forecast.BasisSweep:
		return message.New("api.basis_sweep")
	case forecast.BasisProgram:
		return message.New("api.basis_program")
	case forecast.BasisLimit:
		return message.New("api.basis_limit")
	}
	return message.New("plan.unknown_length")
}

// trace records a look-ahead. Its times are relative to the present.
type trace struct {
	// first holds the first run of each pending experiment that has started, and on its machines.
	first map[uint64]*run
	on    map[uint64][]string
	// last holds the latest run of each experiment.
	last map[uint64]*run
	// guess is when the first run of unknown length ends, which happens only in the early scenario.
	guess time.Duration
	// promised is the experiment that is promised to start by startsBy, or 0.
	promised uint64
	startsBy time.Time
	// cut is set if the look-ahead ran out of steps.
	cut bool
}

// traces holds a trace for each scenario.
type traces [3]*trace

// simulate looks ahead in a scenario, as long as more returns true.
func (es *estimator) simulate(in scenario, queue []*fsm.Queued, more func(*pass, *trace) bool) *trace {
	s := newSurvey(es.in)
	s.timer.future = future{scenario: in, estimator: es, rest: map[uint64]time.Duration{}}
	tr := &trace{first: map[uint64]*run{}, on: map[uint64][]string{}, last: map[uint64]*run{}, guess: never}
	note := func(r *run) {
		tr.last[r.experiment] = s.timer.timed(r)
		if es.runTime(r, r.forecast).Basis == forecast.BasisNone {
			tr.guess = min(tr.guess, r.finishes)
		}
	}
	for _, r := range s.runs {
		note(r)
	}
	sim := simulation{s, slices.Clone(queue)}
	tr.cut = sim.lookAhead(func(p *pass) bool {
		if q := p.reserver.promised; q != nil && p.at == 0 {
			tr.promised = q.ID
			tr.startsBy = p.reserver.startsBy(q.ID)
		}
		started := s.runs[len(s.runs)-len(p.plan.Assignments):]
		for i, a := range p.plan.Assignments {
			if tr.last[a.Experiment] == nil {
				tr.first[a.Experiment] = started[i]
				tr.on[a.Experiment] = []string{a.Node}
				for _, other := range a.Others {
					tr.on[a.Experiment] = append(tr.on[a.Experiment], other.Node)
				}
			}
			note(started[i])
		}
		return more(p, tr)
	})
	return tr
}

// starts returns when a pending experiment starts, or never.
func (tr *trace) starts(id uint64) time.Duration {
	if r := tr.first[id]; r != nil {
		return r.start
	}
	return never
}

// ends returns when an experiment finishes, or never.
func (tr *trace) ends(id uint64) time.Duration {
	if r := tr.last[id]; r != nil && r.leaves >= r.finishes {
		return r.finishes
	}
	return never
}

// start returns the start of a pending experiment, and the IDs of the machines that it is expected
// to get.
func (es *estimator) start(queue []*fsm.Queued, id uint64) (Estimate, []string) {
	// Experiments far behind it barely affect its start.
	queue = queue[:min(len(queue), 100+slices.IndexFunc(queue, func(q *fsm.Queued) bool { return q.ID == id }))]
	var all traces
	for s := range all {
		all[s] = &trace{}
		if scenario(s) != late || all[expected].first[id] != nil {
			all[s] = es.simulate(scenario(s), queue, func(_ *pass, tr *trace) bool { return tr.first[id] == nil })
		}
	}
	return es.startIn(&all, id), all[expected].on[id]
}

// end returns the end of a running experiment.
func (es *estimator) end(queue []*fsm.Queued, e *fsm.Experiment) Estimate {
	i := slices.IndexFunc(es.present.runs, func(r *run) bool { return r.experiment == e.ID })
	if i < 0 {
		return Estimate{}
	}
	queue = queue[:min(len(queue), lookAheadQueue+timelineDepth*es.present.cards)]
	var all traces
	for s := range all {
		all[s] = es.simulate(scenario(s), queue, func(p *pass, tr *trace) bool { return !p.ended[e.ID] && tr.last[e.ID].finishes < never })
	}
	return es.endIn(&all, es.present.runs[i])
}

// between returns the estimate for the times of an event in each scenario.
func (es *estimator) between(at func(scenario) time.Duration, basis message.Message) Estimate {
	// Shorter runs can close a gap, and longer ones can open one.
	mid := at(expected)
	e := Estimate{Earliest: es.now.Add(min(mid, at(early))), Expected: es.now.Add(mid), Basis: basis}
	if latest := max(mid, at(late)); latest < never {
		e.Latest = es.now.Add(latest)
	}
	return e
}

// overtaken widens an estimate for the submissions that will go ahead of an experiment in the
// meantime, and for runs that end outside their ranges. The constants are tuned with bench sim.
func (es *estimator) overtaken(e Estimate, id uint64) Estimate {
	x := es.in.View.Experiment(id)
	switch {
	case e.Earliest.Equal(e.Latest): // it waits for a fixed time, not for other runs
		return e
	case !e.Latest.IsZero() && (x == nil || x.Priority < fsm.High) && es.in.View.Scheduling().Order != fsm.OrderSubmitted:
		wait := e.Expected.Sub(es.now)
		e.Latest = e.Latest.Add(wait + min(wait, 10*time.Minute))
	}
	e.Earliest = es.now.Add(e.Earliest.Sub(es.now) / 4 * 3)
	return e
}

// A start is unknown if runs of unknown length could advance it by more than vagueGap and by a
// factor of more than vagueRatio. The expected time would be just an upper bound.
const (
	vagueGap   = 2 * time.Hour
	vagueRatio = 20
)

// unstartable reports whether no machine could start an experiment when it was submitted, and
// neither it nor the first of its sweep has started since.
func (es *estimator) unstartable(id uint64) bool {
	v := es.in.View
	e := v.Experiment(id)
	if e == nil || !v.Batch(e.Batch).Spec.Unstartable {
		return false
	}
	attempts := slices.AppendSeq(slices.Collect(v.Attempts(id)), v.Attempts(e.Batch))
	return !slices.ContainsFunc(attempts, func(a *fsm.Attempt) bool { return !a.StartedAt.IsZero() })
}

func (es *estimator) startIn(all *traces, id uint64) Estimate {
	if es.unstartable(id) {
		return Estimate{Basis: message.New("source.unknown_start")}
	}
	soonest := all[early].starts(id)
	wait := all[expected].starts(id)
	if wait >= never || (all[early].guess <= soonest && wait-soonest > vagueGap && wait/vagueRatio > soonest) {
		return es.unknownStart(all, id)
	}
	var names []string
	for _, node := range all[expected].on[id] {
		names = append(names, es.present.nameOf(node))
	}
	e := es.between(func(s scenario) time.Duration { return all[s].starts(id) }, message.New("plan.basis_plan", "nodes", few(names)))
	e = es.overtaken(e, id)
	if by := all[expected].startsBy; all[expected].promised == id && !by.Before(e.Expected) && by.Before(e.Latest) {
		e.Latest = by
	}
	return e
}

// unknownStart explains why an experiment has no expected start.
func (es *estimator) unknownStart(all *traces, id uint64) Estimate {
	on := all[early].on[id]
	switch {
	case all[expected].cut && all[expected].first[id] == nil:
		return Estimate{Basis: message.New("plan.unknown_far")}
	case len(on) == 0 && !all[early].cut:
		return Estimate{Basis: message.New("plan.unknown_blocked")}
	}
	for _, node := range slices.Concat(es.present.promisedTo(id), on) {
		m := es.present.byID[node]
		for _, r := range es.present.runs {
			if t := es.runTime(r, forecast.Forecast{}); t.trouble && t.Basis == forecast.BasisNone && m != nil && m.hosts(r) {
				return Estimate{Basis: t.basis, Overrun: t.Overrun}
			}
		}
	}
	return Estimate{Basis: message.New("plan.unknown_others")}
}

// promisedTo returns the IDs of the machines that are promised to an experiment.
func (s *survey) promisedTo(id uint64) []string {
	if s.promise == nil || s.promise.Experiment != id {
		return nil
	}
	return s.promise.Nodes
}

// endIn returns the end of a run's experiment, including the time for which it is stopped.
func (es *estimator) endIn(all *traces, r *run) Estimate {
	t := es.runTime(r, forecast.Forecast{})
	switch {
	case t.trouble || t.Basis == forecast.BasisNone:
		return Estimate{Basis: t.basis, Overrun: t.Overrun}
	case all[expected].ends(r.experiment) >= never:
		return Estimate{Basis: message.New("plan.unknown_others")}
	}
	e := es.between(func(s scenario) time.Duration { return all[s].ends(r.experiment) }, t.basis)
	if r.attempt != nil && es.in.View.Pausable(r.attempt) {
		e.Latest = es.overtaken(e, r.experiment).Latest
	}
	return e
}

// sweepEnd returns when the last of a sweep's running and pending experiments finishes. members
// lists the running ones first.
func (es *estimator) sweepEnd(all *traces, members []uint64, o Predictions) Estimate {
	basis := message.New("api.basis_plan")
	for _, id := range members {
		t, simulated := es.runTimes[id]
		switch start, pending := o.Starts[id]; {
		case simulated && (t.trouble || t.Basis == forecast.BasisNone):
			return Estimate{Basis: t.basis, Overrun: t.Overrun}
		case pending && !start.Known() && !all[expected].cut:
			return start
		case t.Basis == forecast.BasisLimit:
			basis = t.basis
		}
	}
	at := func(s scenario) time.Duration {
		last := time.Duration(0)
		ended := 0
		for _, id := range members {
			_, running := o.Ends[id]
			_, pending := o.Starts[id]
			if end := all[s].ends(id); end < never {
				last = max(last, end)
				ended++
			} else if running || (pending && !all[s].cut) {
				return never
			}
		}
		// Experiments beyond the look-ahead follow at the same rate.
		if ended == 0 || last/time.Duration(ended) >= never/time.Duration(len(members)) {
			return never
		}
		return last + last/time.Duration(ended)*time.Duration(len(members)-ended)
	}
	if at(expected) >= never {
		return Estimate{Basis: message.New("plan.unknown_others")}
	}
	last := members[len(members)-1]
	if _, running := o.Ends[last]; running { // and so are all others
		return es.between(at, basis)
	}
	return es.overtaken(es.between(at, basis), last)
}
