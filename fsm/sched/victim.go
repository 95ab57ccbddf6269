package sched

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// request is a pause request for a run. The zero value means that there is none.
type request struct {
	waiter uint64
	// made is when the request was first made, and takesEffect when a look-ahead commits it.
	made, takesEffect time.Duration
}

// victim is a run whose GPUs time-slicing could get for a pending experiment.
type victim struct {
	*run
	e *fsm.Experiment
	// pausable is false for a run that has borrowed its GPUs and is no longer resumable.
	// reclaimable is set if it may be preempted, because a pause does not get back what it has
	// borrowed.
	pausable, reclaimable bool
	// ready is the end of its slice.
	ready time.Duration
	// every is the interval between its checkpoints, or 0 if that is unknown. saved is the time of
	// its last checkpoint, or of its start.
	every, saved time.Duration

	// The remaining fields hold for one pass. chosen is set if an experiment counts on the run.
	rank   fsm.Rank
	chosen bool
}

// pauseModel predicts which runs can be paused, and when. Unlike the slicer, it lasts for all
// passes of a look-ahead. It is the zero value if time-slicing is off.
type pauseModel struct {
	view   fsm.View
	clock  *clock
	timer  *runTimer
	slice  time.Duration // the minimum slice
	ranker *fsm.Ranker
	// vacancies holds the GPUs that a look-ahead has freed, by paused experiment.
	vacancies map[uint64]vacancy
}

// newVictim returns nil for a run that time-slicing leaves alone.
func (pm *pauseModel) newVictim(r *run) *victim {
	if r.gpus == 0 {
		return nil
	}
	v := &victim{run: r}
	if a := r.attempt; a != nil {
		v.e = pm.view.Experiment(r.experiment)
		v.pausable = pm.view.Pausable(a) || (r.assigned && pm.view.ResumableIn(v.e, r.batch).OK())
		v.reclaimable = pm.view.Reclaimable(a, pm.clock.began) && !v.e.Cancelling
	} else {
		v.e = r.queued.Experiment
		v.pausable = pm.view.ResumableIn(v.e, r.batch).OK()
	}
	if !v.pausable && !v.reclaimable {
		return nil
	}
	v.ready = pm.timer.timed(r).start + pm.view.Slice(v.e)
	v.saved = r.start
	if a := r.attempt; a != nil && a.Pause == nil && !a.PauseWithdrawnAt.IsZero() {
		// Every request signals the program, so requests must not follow each other closely.
		v.ready = max(v.ready, a.PauseWithdrawnAt.Sub(pm.clock.began)+min(pm.answerTimeout(), settleTime))
	}
	saved := pm.view.Checkpoints(r.experiment)
	for i, c := range saved {
		if i == 0 && r.attempt != nil && c.Token == r.attempt.Token {
			v.saved = c.At.Sub(pm.clock.began)
			v.every = v.saved - r.start
		}
		if i > 0 && c.Token == saved[i-1].Token {
			// The longest interval, since a checkpoint on request or a best model shortens some.
			if gap := saved[i-1].At.Sub(c.At); i == 1 || gap > v.every {
				v.every = gap
			}
		}
	}
	due := v.saved + v.every
	if r.request.waiter != 0 {
		due = min(due, r.request.made+2*v.every)
	}
	if v.every <= 0 || due+pm.grace(v) <= 0 {
		v.every = 0 // it no longer keeps its interval, or its checkpoints do not end in a pause
	}
	return v
}

// answerTimeout is how long a request may go unanswered before another run is asked as well.
func (pm *pauseModel) answerTimeout() time.Duration {
	return min(max(pm.slice/10, 3*time.Second), 3*time.Minute)
}

// grace is how late a run's checkpoint may be.
func (pm *pauseModel) grace(v *victim) time.Duration { return max(pm.answerTimeout(), v.every/4) }

// nextSave returns when a run that keeps running from the given time is expected to write its next
// checkpoint.
func (pm *pauseModel) nextSave(v *victim, from time.Duration) time.Duration {
	switch {
	case v.every == 0:
		return from + pm.answerTimeout()/3 // it may save on request
	case from <= 0:
		return max(0, v.saved+v.every)
	}
	return v.saved + max(1, (from-v.saved+v.every-1)/v.every)*v.every
}

// doubtfulAt returns when an experiment stops counting on the standing request for a run. One that
// needs a single GPU soon asks another run too, and takes the first that pauses. A larger one waits
// longer, because pausing a second set of runs could leave the first set's GPUs idle.
func (pm *pauseModel) doubtfulAt(v *victim, slots int64) time.Duration {
	switch {
	case v.request.waiter == 0:
		return never
	case v.every > 0 && v.request.made <= 0:
		return v.saved + v.every + pm.grace(v)
	case v.every > 0:
		return pm.nextSave(v, v.request.made) + pm.grace(v)
	case slots == 1:
		return v.request.made + pm.answerTimeout()
	}
	return v.request.made + max(2*pm.slice, time.Minute)
}

// takesEffect returns when the request for a run is committed in a look-ahead.
func (pm *pauseModel) takesEffect(v *victim) time.Duration {
	wait := pm.nextSave(v, pm.clock.at) - pm.clock.at
	f := forecast.Forecast{Expected: wait, High: wait + pm.grace(v), Basis: forecast.BasisProgress}
	if v.attempt != nil && v.attempt.Pause != nil && v.every == 0 && pm.doubtfulAt(v, 1) <= 0 {
		f.Basis = forecast.BasisNone // it does not save on request
	}
	return min(never, pm.clock.at+pm.timer.future.of(f))
}

// requester is a pending experiment that looks for runs to pause.
type requester struct {
	*fsm.Queued
	rank fsm.Rank
	// keeps is set if GPUs are reserved for it, or would be.
	keeps bool
}

// faresNoBetterThan reports whether b cannot find runs to pause where refused has found none.
func (b requester) faresNoBetterThan(refused *requester) bool {
	hasNoOtherVictims := b.Batch == refused.Batch || refused.Submission.Count == 1
	return !b.keeps && b.rank >= refused.rank && b.Priority == refused.Priority && hasNoOtherVictims
}

// mustReturn reports whether a run got its GPUs on the condition that it gives them back to b.
func (sl *slicer) mustReturn(v *victim, b requester) bool {
	if v.backfill == fsm.BackfillPausable {
		return (b.keeps || v.request.waiter == b.ID) && v.e.Standing() <= b.Priority
	}
	return v.batch.ID != b.Batch && sl.demand.stillOverLimit(v.run)
}

// yields reports whether a run has to give way to b once its slice has ended.
func (sl *slicer) yields(v *victim, b requester) bool {
	switch {
	case v == nil || v.chosen:
		return false
	case v.reclaimable && sl.mustReturn(v, b):
		return true
	case !v.pausable || sl.endsAnyway(v):
		return false
	case sl.mustReturn(v, b):
		return true
	case v.e.Standing() != b.Priority:
		return v.e.Standing() < b.Priority
	case v.batch.ID == b.Batch:
		return false // a sweep finishes no sooner if its runs take turns
	case v.request.waiter == b.ID:
		return b.rank < v.rank // no margin, so that a changing forecast does not toggle the request
	}
	// Without a margin, two similar runs would trade places after every slice.
	return b.rank+b.rank/2 < v.rank
}

// endsAnyway reports whether a run is expected to finish about as soon as it could be paused.
func (sl *slicer) endsAnyway(v *victim) bool {
	s := sl.s
	return v.forecast.Reliable() && v.forecastAt+v.forecast.High <= s.pauses.nextSave(v, max(s.at, v.ready))+s.pauses.answerTimeout()
}

// pausedWithoutUse reports whether a run was recently paused for b, which then could not use the
// GPU, for example because too little of its memory became free.
func (sl *slicer) pausedWithoutUse(v *victim, b requester) bool {
	if b.Slots > 1 || v.attempt == nil || sl.s.at-v.start >= 8*sl.s.pauses.slice {
		return false
	}
	last := sl.s.view.Attempt(v.attempt.Previous)
	return last != nil && last.Pause != nil && last.Pause.For == b.ID && !last.EndedAt.Before(b.QueuedAt)
}

// doubtful reports whether a run has left a request unanswered for too long for b to count on it.
func (sl *slicer) doubtful(r *run, b requester) bool {
	return r.victim != nil && !r.stopping && sl.s.pauses.doubtfulAt(r.victim, b.Slots) <= sl.s.at
}

// reclaims reports whether a run would be preempted for b instead of paused.
func (sl *slicer) reclaims(r *run, b requester) bool {
	if r.victim != nil && r.victim.reclaimable && sl.mustReturn(r.victim, b) {
		return true
	}
	makesWay := func(m *machine) bool { return m.hosts(r) && sl.reserver.makesWay(r, b.Queued, m) }
	return b.keeps && r.backfill == fsm.BackfillStoppable && slices.ContainsFunc(sl.s.machines, makesWay)
}

// available reports whether b may ask for the GPUs of a run now. The run must count against all
// allowances in over.
func (sl *slicer) available(r *run, b requester, over []*allowance) bool {
	if slices.ContainsFunc(over, func(a *allowance) bool { return !a.counts(r) }) {
		return false
	}
	v := r.victim
	if r.stopping || sl.reclaims(r, b) {
		return true
	}
	return v != nil && v.ready <= sl.s.at && sl.yields(v, b) && !sl.pausedWithoutUse(v, b)
}

// reliableSlots is like search for the available runs that b can count on.
func (sl *slicer) reliableSlots(b requester, n *need, over []*allowance) []slot {
	return sl.search(b, n, func(r *run) bool { return sl.available(r, b, over) && (!sl.doubtful(r, b) || sl.reclaims(r, b)) }, over == nil)
}

// search returns the slots that pauses would free for b at the least cost, or nil if there are too
// few. It counts only on runs that pass yields, and takes free slots only if idle is set.
func (sl *slicer) search(b requester, n *need, yields func(*run) bool, idle bool) []slot {
	rs := sl.reserver
	want := n.gpus
	yielding := func(s slot) bool { return !slices.ContainsFunc(s.runs, func(r *run) bool { return !yields(r) }) }
	cheaper := func(x, y slot) int { return cmp.Compare(sl.cost(b, want, x), sl.cost(b, want, y)) }
	useless := func(s slot) bool {
		switch {
		case s.taken:
			return true
		case len(s.runs) > 0:
			return s.card.tier == tierForeign || !yielding(s)
		}
		// The memory of a paused run is reported as used for a while.
		return s.card.recipient() != b.ID && (!idle || n.standing(s.card) != usable)
	}
	var options []option
	var slots []slot
	for _, v := range sl.matches(n) {
		slots = slices.DeleteFunc(rs.slotsOf(slots[:0], b.Queued, n, v), useless)
		if len(slots) < want {
			continue
		}
		slices.SortStableFunc(slots, cheaper)
		if chosen := rs.withResources(b.Queued, n, fewestRuns(slots, want), slots, yielding, cheaper); chosen != nil {
			options = cheapest(options, n.nodes, option{slots: chosen, cost: time.Duration(sl.cost(b, want, chosen...))})
		}
	}
	return slotsIn(options, n.nodes)
}

// matches judges the machines on which a pause could help a need.
func (sl *slicer) matches(n *need) (matches []match) {
	if n.avoids() {
		return sl.s.judgeAll(n)
	}
	for _, m := range sl.s.machines {
		if !m.full { // gather has loaded those with victims
			matches = append(matches, sl.s.judge(n, m))
		}
	}
	return matches
}

// cost grades the slots of one machine for a requester that wants that many. It prefers, in this
// order: slots that are being freed for it already, runs that are not killed, runs that have not
// ignored a request, runs that must return their GPUs, low priorities, few GPUs, the machine with
// its staged files, an early checkpoint and a bad rank.
func (sl *slicer) cost(b requester, want int, slots ...slot) score {
	var own, killed, ignored, entitled bool
	priority := fsm.Low
	var gpus, wait int64
	var counted []*run
	best := fsm.Rank(math.MaxInt64)
	for _, s := range slots {
		isPromised := s.card != nil && s.card.recipient() == b.ID
		isIdle := len(slots) == 1 && len(s.runs) == 0
		own = own || isPromised || isIdle
		for _, r := range s.runs {
			own = own || r.request.waiter == b.ID
			v := r.victim
			if v == nil || r.stopping || r.request.waiter == b.ID || slices.Contains(counted, r) {
				continue
			}
			counted = append(counted, r)
			gpus += r.gpus
			best = min(best, v.rank)
			wait = max(wait, sl.waitClass(v))
			killed = killed || v.reclaimable
			wasAsked := r.request.waiter != 0 || (r.attempt != nil && !r.attempt.PauseWithdrawnAt.IsZero())
			ignored = ignored || (v.every == 0 && wasAsked)
			if !sl.mustReturn(v, b) {
				entitled = true
				priority = max(priority, v.e.Standing())
			}
		}
	}
	if gpus > 0 {
		gpus = max(gpus, int64(want))
	}
	s := score(0).unless(!own).unless(killed).unless(ignored).unless(entitled).then(uint64(priority-fsm.Low), 3)
	s = s.then(uint64(gpus), 12).unless(!b.StagesOn(slots[0].ID))
	// The bits of a positive float have the order of its value, and fit where those of a rank do
	// not.
	return s.then(uint64(wait), 3).thenMost(uint64(math.Float32bits(float32(best))), 31)
}

// waitClass grades how soon a run is expected to write a checkpoint. Similar times are equal, so
// that the rank decides between them.
func (sl *slicer) waitClass(v *victim) int64 {
	const unknown = 4
	s := sl.s
	if v.every == 0 {
		return unknown
	}
	if wait := s.pauses.nextSave(v, s.at) - s.at; wait < s.pauses.slice {
		return int64(wait * unknown / s.pauses.slice)
	}
	return unknown + 1
}

// freeAt returns when a run is expected to leave a slot that is reserved for q, and whether that is
// because it would be paused for q.
func (sl *slicer) freeAt(r *run, q *fsm.Queued) (at time.Duration, paused bool) {
	sl.gather()
	sl.s.timer.timed(r)
	if r.victim == nil || r.stopping || !sl.yields(r.victim, sl.requesterOf(q, true)) || sl.s.pauses.doubtfulAt(r.victim, q.Slots) <= sl.s.at {
		return r.end, false
	}
	return sl.s.pauses.nextSave(r.victim, max(sl.s.at, r.victim.ready)), true
}
