package sched

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

const (
	// mostSearches bounds the experiments for which one pass looks for runs to pause, beyond those
	// that have some, and mostRecipients those that have some.
	mostSearches, mostRecipients = 64, 64
	// rankHorizon is how far a look-ahead follows the changes of ranks over time.
	rankHorizon = 30 * 24 * time.Hour
)

// slicer decides, during one pass, which runs are paused for which pending experiments. Every pass
// derives all requests anew, and withdraws those that it has no use for.
type slicer struct {
	s        *survey
	plan     *Plan
	reserver *reserver
	demand   *demand

	// recipients holds the pending experiments for which runs are asked to pause, or have just
	// paused.
	recipients map[uint64]*recipient
	// waiting lists those whose GPUs are not set aside yet, highest priority first.
	waiting []*recipient
	// victims is filled in by gather. worst is the worst rank of those whose slice has ended,
	// lowest their lowest priority, and anyBorrowed is set if one of them has borrowed its GPUs.
	victims     []*victim
	gathered    bool
	worst       fsm.Rank
	lowest      fsm.Priority
	anyBorrowed bool
	// overtaking counts the GPUs that each user gets from pauses and cannot give back.
	overtaking map[string]int64
	searches   int
	last       requester // caches requesterOf
	// awaited maps each pending experiment to the experiments whose pause it waits for.
	awaited map[uint64][]uint64
}

// recipient is a pending experiment with the runs that are asked to pause for it.
type recipient struct {
	*fsm.Queued
	runs      []*run
	vacancies []vacancy
	// level is the highest priority of the recipient and of the experiments that were paused for
	// it.
	level fsm.Priority
	// requester is set once the pass has found that it still needs GPUs.
	requester *requester
}

// vacancy describes the GPUs that a paused experiment has left.
type vacancy struct {
	cards []*card
	since time.Duration
}

// recipient returns the experiment for which a pause frees the GPU, or 0 if there is none.
func (c *card) recipient() uint64 {
	for _, claim := range c.claims {
		if claim.handover {
			return claim.experiment.ID
		}
	}
	return 0
}

// begin finds the recipients in a queue.
func (sl *slicer) begin(queue []*fsm.Queued) {
	s := sl.s
	if s.pauses.slice == 0 {
		return
	}
	sl.recipients = map[uint64]*recipient{}
	sl.overtaking = map[string]int64{}
	sl.awaited = map[uint64][]uint64{}
	recipientOf := func(id uint64) *recipient {
		if sl.recipients[id] == nil {
			sl.recipients[id] = &recipient{level: fsm.Low}
		}
		return sl.recipients[id]
	}
	for _, r := range s.runs {
		if r.overtook {
			sl.overtaking[r.batch.User] += r.gpus
		}
		if r.request.waiter != 0 {
			h := recipientOf(r.request.waiter)
			h.runs = append(h.runs, r)
		}
	}
	for _, q := range queue {
		if q.Ordinary || q.Paused == nil || q.Paused.For == 0 {
			continue
		}
		if h := sl.recipients[q.Paused.For]; (h != nil && len(h.runs) > 0) || s.now.Sub(q.Paused.Since) < settleTime {
			h := recipientOf(q.Paused.For)
			left := s.vacancyOf(q)
			h.vacancies = append(h.vacancies, left)
			h.level = max(h.level, q.Priority)
		}
	}
	for i := 0; i < len(queue) && len(sl.waiting) < len(sl.recipients); i++ {
		if h := sl.recipients[queue[i].ID]; h != nil {
			h.Queued = queue[i]
			h.level = max(h.level, queue[i].Priority)
			sl.waiting = append(sl.waiting, h)
		}
	}
	maps.DeleteFunc(sl.recipients, func(_ uint64, h *recipient) bool { return h.Queued == nil })
	slices.SortStableFunc(sl.waiting, func(a, b *recipient) int { return cmp.Compare(b.level, a.level) })
}

// vacancyOf returns what a paused experiment has left.
func (s *survey) vacancyOf(q *fsm.Queued) vacancy {
	left, simulated := s.pauses.vacancies[q.ID]
	if simulated {
		return left
	}
	left.since = q.Paused.Since.Sub(s.began)
	for _, p := range s.view.Attempt(q.Token).Parts() {
		for _, uuid := range p.GPUs {
			if m := s.byID[p.Node]; m != nil && s.load(m).card(uuid) != nil {
				left.cards = append(left.cards, m.card(uuid))
			}
		}
	}
	return left
}

// handOver sets aside the GPUs of the recipients, before the pass reaches experiments of a
// priority. They would otherwise go to the head of the queue, which may be the paused experiment
// itself.
func (p *pass) handOver(priority fsm.Priority) {
	sl := &p.slicer
	for ; len(sl.waiting) > 0 && sl.waiting[0].level >= priority; sl.waiting = sl.waiting[1:] {
		h := sl.waiting[0]
		slots := sl.freedSlots(h)
		if len(slots) == 0 {
			continue
		}
		b := p.demand.batchOf(h.Submission)
		n := p.demand.needOf(b, h.Queued)
		c := &claim{index: closed, experiment: h.Queued, start: p.at, known: true, handover: true}
		p.reserve(b, n, h.ID)
		p.reserver.put(c, slots)
		if !n.large() {
			continue
		}
		// The state does not record the idle GPUs that it counts on, or the runs that it will ask
		// later.
		slots = sl.reliableSlots(sl.requesterOf(h.Queued, true), n, nil)
		if slices.ContainsFunc(slots, func(s slot) bool { return s.card != nil && s.card.recipient() == h.ID }) && sl.soon(slots) {
			p.reserver.put(c, slots)
		}
	}
}

// freedSlots returns the slots that pauses have freed for a recipient, or are expected to.
func (sl *slicer) freedSlots(h *recipient) (slots []slot) {
	s := sl.s
	sl.gather()
	expected := slices.DeleteFunc(slices.Clone(h.runs), func(r *run) bool {
		return r.request.waiter != h.ID || (!r.stopping && (r.victim == nil || s.pauses.doubtfulAt(r.victim, h.Slots) <= s.at))
	})
	var freed []*card
	for _, left := range h.vacancies {
		// A request that was made by then belongs to the same set of pauses.
		settled := left.since + settleTime
		if s.at < settled || slices.ContainsFunc(expected, func(r *run) bool { return r.request.made <= settled }) {
			freed = append(freed, left.cards...)
			sl.plan.wake(s.now, s.began.Add(settled))
		}
	}
	leaves := func(r *run) bool { return slices.Contains(expected, r) }
	for _, m := range s.machines {
		before := len(slots)
		for _, c := range m.cards {
			isFreed := slices.Contains(freed, c) && (len(c.runs) == 0 || c.runs[0].share > 0)
			if c.recipient() == 0 && (slices.ContainsFunc(c.runs, leaves) || isFreed) {
				slots = append(slots, slot{machine: m, card: c, runs: slices.DeleteFunc(slices.Clone(c.runs), func(r *run) bool { return !leaves(r) })})
			}
		}
		if len(slots) > before && !h.Submission.Spec.Resources().IsZero() {
			slots = append(slots, slot{machine: m, resources: true})
		}
	}
	return slots
}

// gather finds and ranks the runs that could be paused. A pass in which nothing waits for a GPU
// does not need them.
func (sl *slicer) gather() {
	s := sl.s
	if sl.gathered || s.pauses.slice == 0 {
		return
	}
	sl.gathered = true
	sl.lowest = fsm.Urgent + 1
	if slices.ContainsFunc(s.machines, func(m *machine) bool { return m.full }) {
		for p := range s.view.OpenParts() {
			if m := s.byID[p.Node]; m != nil && m.full && s.view.ResumableIn(s.view.Experiment(p.Experiment), p.Batch).OK() {
				s.load(m)
			}
		}
	}
	for _, r := range s.runs {
		sl.addVictim(r)
	}
}

// addVictim adds a run to the victims if it could be paused.
func (sl *slicer) addVictim(r *run) {
	s := sl.s
	if !r.examined {
		r.examined = true
		r.victim = s.pauses.newVictim(r)
		if r.victim != nil && r.request.waiter != 0 {
			r.request.takesEffect = s.pauses.takesEffect(r.victim)
		}
	}
	v := r.victim
	if v == nil || r.stopping {
		return
	}
	v.rank = s.pauses.ranker.Rank(s.timer.contender(r, v.e, s.at), s.now)
	v.chosen = false
	sl.victims = append(sl.victims, v)
	if v.ready <= s.at {
		sl.worst = max(sl.worst, v.rank)
		sl.lowest = min(sl.lowest, v.e.Standing())
		sl.anyBorrowed = sl.anyBorrowed || r.borrowed
	}
}

// mostOvertaking returns how many GPUs a user may get from pauses for new runs that cannot give
// them back.
func (s *survey) mostOvertaking() int64 { return max(2, int64(s.cards)/8) }

// requesterOf returns a pending experiment with the rank by which it pauses others.
//
// A run that cannot be paused keeps its GPUs to its end, so the queue never counts it as short for
// being new. But most new runs are short, and a pause is the only way for them to pass long ones.
// Up to mostOvertaking, they therefore get the rank that they would have if they were resumable.
func (sl *slicer) requesterOf(q *fsm.Queued, keeps bool) requester {
	if s := sl.s; sl.last.Queued != q {
		sl.last = requester{Queued: q}
		switch c := q.Contender(); {
		case !c.Submission.Spec.Interactive && sl.overtaking[q.User]+q.Slots <= s.mostOvertaking():
			sl.last.rank = s.pauses.ranker.RankIfResumable(c, s.now)
		case c.Forecast.Basis == forecast.BasisProgram && c.Submission.Spec.TimeLimit == 0:
			// Nothing bounds the run if its program's earlier runs were tests.
			sl.last.rank = s.pauses.ranker.Rank(fsm.Contender{Experiment: c.Experiment, Submission: c.Submission, Service: c.Service}, s.now)
		default:
			sl.last.rank = s.pauses.ranker.Rank(c, s.now)
		}
	}
	sl.last.keeps = keeps
	return sl.last
}

// mayPause reports whether it is worth looking for runs to pause for an experiment.
func (sl *slicer) mayPause(q *fsm.Queued) bool {
	if sl.s.pauses.slice == 0 {
		return false
	}
	sl.gather()
	if sl.recipients[q.ID] != nil {
		return true
	}
	if sl.lowest > fsm.Urgent || sl.searches >= mostSearches || len(sl.awaited) >= mostRecipients {
		return false
	}
	if sl.anyBorrowed || sl.lowest < q.Priority {
		return true
	}
	return sl.lowest == q.Priority && (sl.requesterOf(q, false).rank < sl.worst || (q.Slots > 1 && !sl.reserver.keeping))
}

// progress is how far pauses get a pending experiment.
type progress int

const (
	// noPause means that no run is asked to pause.
	noPause progress = iota
	// pauseUncertain means that runs are asked, but their checkpoints are far off or overdue, or
	// that they will be asked once its files are staged.
	pauseUncertain
	// pauseExpected means that its slots are set aside, and are expected to be free soon.
	pauseExpected
)

// pauseFor asks runs to pause for an experiment that cannot start. It asks none unless that frees
// all the slots that it needs. If over is not nil, only runs that count against these allowances
// may be paused.
func (sl *slicer) pauseFor(q *fsm.Queued, n *need, over []*allowance) progress {
	if n.gpus == 0 || !sl.mayPause(q) {
		return noPause
	}
	s := sl.s
	rs := sl.reserver
	h := sl.recipients[q.ID]
	b := sl.requesterOf(q, q == rs.promised || (!rs.keeping && rs.starves(n)))
	if h != nil {
		h.requester = &b
	} else if f := n.lastRefused; f != nil && over == nil && b.faresNoBetterThan(f) {
		return noPause
	}
	doubtful := func(v *victim) bool { return sl.doubtful(v.run, b) }
	slots := sl.reliableSlots(b, n, over)
	firm := slots != nil
	if !firm && slices.ContainsFunc(sl.victims, doubtful) {
		slots = sl.search(b, n, func(r *run) bool { return sl.available(r, b, over) }, over == nil)
	}
	if slots == nil {
		sl.searches++
		if over == nil {
			n.lastRefused = &b
		}
		return noPause
	}
	if rs.stager.await(q, n, slots) {
		// The runs continue during the copy, and no later experiment may ask for them.
		for _, r := range runsOn(slots) {
			if r.victim != nil && r.request.waiter == 0 {
				r.victim.chosen = true
			}
		}
		return pauseUncertain
	}
	if !s.view.ResumableIn(q.Experiment, q.Submission).OK() {
		sl.overtaking[q.User] += q.Slots
	}
	var victims []*victim
	for _, r := range runsOn(slots) {
		if v := r.victim; v != nil && !r.stopping && !sl.reclaims(r, b) && !v.chosen {
			v.chosen = true
			victims = append(victims, v)
		}
		if ((r.victim != nil && r.victim.chosen) || r.request.waiter == q.ID) && !slices.Contains(sl.awaited[q.ID], r.experiment) {
			sl.awaited[q.ID] = append(sl.awaited[q.ID], r.experiment)
		}
	}
	if !firm {
		// Nothing else is stopped until the doubtful runs have paused.
		for _, v := range victims {
			v.chosen = doubtful(v)
			if v.chosen {
				sl.ask(v, q)
			}
		}
		return pauseUncertain
	}
	last := sl.askInTime(victims, q)
	if !sl.soon(slots) {
		return pauseUncertain
	}
	sl.setAside(q, slots, last, len(victims) == 0)
	return pauseExpected
}

// soon reports whether the runs on slots are expected to save within a slice. Idle GPUs are not set
// aside for longer.
func (sl *slicer) soon(slots []slot) bool {
	s := sl.s
	return !slices.ContainsFunc(runsOn(slots), func(r *run) bool {
		return r.victim != nil && !r.stopping && r.victim.every > 0 && s.pauses.nextSave(r.victim, s.at) > s.at+s.pauses.slice
	})
}

// askInTime asks those victims to pause whose next checkpoint is their last before all of them can
// have written one, so that no GPU idles longer than necessary. It returns that time.
func (sl *slicer) askInTime(victims []*victim, q *fsm.Queued) time.Duration {
	s := sl.s
	last := s.at
	for _, v := range victims {
		last = max(last, s.pauses.nextSave(v, s.at))
	}
	for _, v := range victims {
		if next := s.pauses.nextSave(v, s.at); v.every == 0 || v.request.waiter != 0 || next+v.every > last {
			sl.ask(v, q)
		} else {
			sl.plan.wake(s.now, s.began.Add(last-v.every+1))
		}
	}
	return last
}

// ask makes or renews the pause request of a run.
func (sl *slicer) ask(v *victim, q *fsm.Queued) {
	s := sl.s
	if v.request.waiter == 0 {
		v.request = request{made: s.at, takesEffect: s.pauses.takesEffect(v)}
	}
	if v.request.waiter != q.ID && v.attempt != nil {
		sl.plan.Pauses = append(sl.plan.Pauses, fsm.RequestPause{Token: v.attempt.Token, Experiment: q.ID})
	}
	v.request.waiter = q.ID
	sl.plan.wake(s.now, s.began.Add(s.pauses.doubtfulAt(v, q.Slots)))
}

// setAside bars other work from the slots that an experiment is expected to get at the given time.
// If no pause is outstanding, it also preempts the runs that remain on them.
func (sl *slicer) setAside(q *fsm.Queued, slots []slot, at time.Duration, preempt bool) {
	rs := sl.reserver
	if preempt && slices.ContainsFunc(runsOn(slots), func(r *run) bool { return !r.stopping || r.request.waiter != q.ID }) {
		rs.vacate(q, slots)
		return
	}
	rs.put(&claim{index: closed, experiment: q, start: at, known: true, handover: true}, slots)
}

// finish withdraws the requests that no experiment needs any more, and schedules the next plan.
func (sl *slicer) finish(anyWaits bool) {
	s := sl.s
	if s.pauses.slice == 0 {
		return
	}
	if anyWaits {
		sl.gather()
	}
	for _, r := range s.runs {
		if r.request.waiter == 0 || r.stopping || (sl.gathered && sl.keeps(r)) {
			continue
		}
		r.request = (request{})
		if r.attempt != nil {
			sl.plan.Unpauses = append(sl.plan.Unpauses, fsm.WithdrawPause{Token: r.attempt.Token})
		}
	}
	if !anyWaits {
		return
	}
	for _, v := range sl.victims {
		switch {
		case v.ready > s.at:
			sl.plan.wake(s.now, s.began.Add(v.ready))
		case !v.chosen && s.at < rankHorizon:
			// Ranks change ever more slowly, as waits and services grow.
			sl.plan.wake(s.now, s.now.Add(max(s.pauses.slice, s.at/4)))
		}
	}
}

// keeps reports whether the request for a run stands after the pass. An overdue one does while its
// experiment waits: the run may yet pause first, and the request records that it is slow to.
func (sl *slicer) keeps(r *run) bool {
	v := r.victim
	h := sl.recipients[r.request.waiter]
	switch {
	case v == nil:
		return false
	case v.chosen:
		return true
	case h == nil || h.requester == nil || !sl.yields(v, *h.requester):
		return false
	}
	// A new leader has not heard from the machines yet.
	unheard := r.attempt != nil && sl.s.byID[r.attempt.Node] != nil && !sl.s.byID[r.attempt.Node].online
	return unheard || sl.s.pauses.doubtfulAt(v, h.Slots) <= sl.s.at
}
