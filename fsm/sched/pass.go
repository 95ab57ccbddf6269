package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// cause is why an experiment waits, or what becomes of it.
type cause int

const (
	noSlot cause = iota
	starts
	neverStarts
	givenUp
	afterParents
	notYet
	enoughSiblings
	atLimit
	preempts
)

// outcome is what one pass decided about one experiment.
type outcome struct {
	cause cause
	*batch
	queued *fsm.Queued
	need   *need
	ahead  int        // experiments in front of it that found no slot of the same sort, or the same limit used up
	over   *allowance // the limit that is used up, if that is the cause
	on     []match    // the machines that take it, in the order of ranks
}

// waiting counts experiments that have found no slot so far, those for GPUs apart from the others.
type waiting struct{ gpus, slots int }

func (w *waiting) of(n *need) *int {
	if n.gpus > 0 {
		return &w.gpus
	}
	return &w.slots
}

// pass goes once through the queue.
type pass struct {
	*survey
	plan Plan
	// most is at how many assignments the walk ends; 0 for no end.
	most    int
	waiting waiting

	demand   demand
	placer   placer
	reserver reserver
	slicer   slicer
	stager   stager

	// watch are the experiments whose outcome is wanted.
	watch    map[uint64]bool
	outcomes map[uint64]outcome
	// bookings holds where the watched experiments that wait for slots or copies are expected to start.
	bookings map[uint64]booking
}

func (s *survey) newPass() *pass {
	p := &pass{survey: s, outcomes: map[uint64]outcome{}, bookings: map[uint64]booking{}}
	s.packed = slices.ContainsFunc(s.runs, func(r *run) bool { return r.share > 0 })
	p.demand = newDemand(s, &p.plan, &p.reserver)
	p.placer = newPlacer(s)
	p.stager = stager{s: s, plan: &p.plan, waits: map[uint64]*staging{}}
	p.slicer = slicer{s: s, plan: &p.plan, reserver: &p.reserver, demand: &p.demand}
	p.reserver = reserver{s: s, slicer: &p.slicer, stager: &p.stager, plan: &p.plan, victims: map[uint64][]uint64{}}
	p.reserver.claimReservations()
	return p
}

// watching plans for a queue, and records what becomes of some of its experiments.
func watching(in Input, queue []*fsm.Queued, ids ...uint64) *pass {
	p := newSurvey(in).newPass()
	p.watch = make(map[uint64]bool, len(ids))
	p.outcomes = make(map[uint64]outcome, len(ids))
	for _, id := range ids {
		p.watch[id] = true
	}
	p.walk(queue)
	p.prefetch(queue)
	return p
}

// walk decides about each experiment of a queue.
func (p *pass) walk(queue []*fsm.Queued) {
	promised := -1
	if p.promise != nil {
		promised = slices.IndexFunc(queue, func(q *fsm.Queued) bool { return q.ID == p.promise.Experiment })
	}
	decide := func(q *fsm.Queued) (more bool) {
		o := p.visit(q)
		if p.watch[q.ID] {
			p.outcomes[q.ID] = o
		}
		return p.most == 0 || len(p.plan.Assignments) < p.most
	}
	var early *fsm.Queued // the promised experiment, if it has started before its turn
	p.slicer.begin(queue)
	for _, q := range queue {
		p.handOver(q.Priority)
		if promised >= 0 && q.Priority == queue[promised].Priority {
			if p.honor(queue[promised]) {
				if early = queue[promised]; !decide(early) {
					return
				}
			}
			promised = -1
		}
		if q == early || len(p.watch) == 0 && p.hopeless(q) {
			continue
		}
		if !decide(q) {
			return
		}
	}
	if len(p.stager.waits) == 0 { // a new promise would take the slots that they wait on
		p.reserver.makePromise()
	}
	p.lendIdle(queue)
	p.slicer.finish(len(queue) > len(p.plan.Assignments))
}

// hopeless says whether looking at an experiment would change nothing: no card is left and others come first for what is kept, a limit is used up,
// or another of its batch has found no slot. That is nearly all of a long queue.
func (p *pass) hopeless(q *fsm.Queued) bool {
	if q == p.reserver.promised || p.slicer.recipients[q.ID] != nil {
		return false
	}
	if q.Ordinary && p.hasGPU && p.placer.freeCards == 0 && q.Priority < fsm.Urgent && (p.reserver.keeping || q.Slots == 1 && !p.packed) &&
		!p.reserver.mayGetPromise(q) && !p.slicer.mayPause(q) && !p.mayReserve(q) {
		return true
	}
	if q.Ordinary && p.hasGPU && p.demand.allowances.usedUp(q) && !p.slicer.mayPause(q) {
		return true
	}
	b := p.demand.lastBatch
	if b == nil || b.id != q.Batch {
		b = p.demand.batches[q.Batch]
	}
	return b != nil && b.stuck && b.isTypical(q)
}

// isTypical reports whether an experiment still needs what its batch was submitted with.
func (b *batch) isTypical(q *fsm.Queued) bool {
	return (q.Ordinary || q.Attempts == 0 && !q.Edited()) && q.Priority == b.spec.Priority
}

// excuse puts back what machines have failed that are taken for broken.
func (p *pass) excuse() {
	excused := map[uint64]bool{}
	for _, f := range p.failures.faults {
		ids := slices.DeleteFunc(f.excuses(&p.failures), func(id uint64) bool { return excused[id] })
		for _, id := range ids {
			excused[id] = true
		}
		if len(ids) > 0 {
			p.plan.Excuses = append(p.plan.Excuses, Excuse{Node: f.Node.ID, Experiments: ids})
		}
	}
}

// hindrance says what keeps an experiment from looking for a slot; noSlot if nothing does.
func (p *pass) hindrance(q *fsm.Queued, b *batch) cause {
	switch {
	case b.lost != 0:
		return neverStarts
	case len(b.parents) > 0 || !b.preparing.IsZero():
		return afterParents
	case !q.Ordinary && q.NotBefore.After(p.now):
		return notYet
	case b.full():
		return enoughSiblings
	}
	return noSlot
}

func (p *pass) visit(q *fsm.Queued) outcome {
	b := p.demand.batchOf(q.Submission)
	o := outcome{batch: b, queued: q, cause: p.hindrance(q, b)}
	switch o.cause {
	case neverStarts:
		p.plan.Cancels = append(p.plan.Cancels, Cancel{Experiment: q.ID, Reason: p.lostParent(b)})
	case notYet:
		p.plan.wake(p.now, q.NotBefore)
	case noSlot:
		p.place(q, &o)
		if o.cause == noSlot {
			p.requestScan(p.demand.needOf(b, q))
		}
		b.stuck = (o.cause == noSlot || o.cause == atLimit) && b.isTypical(q) && p.slicer.awaited[q.ID] == nil
	}
	return o
}

// place looks for the slots of an experiment that is ready.
func (p *pass) place(q *fsm.Queued, o *outcome) {
	n := p.demand.needOf(o.batch, q)
	if why := p.failures.givesUp(q, n); !why.IsZero() {
		o.cause, o.need = givenUp, n
		p.plan.GiveUps = append(p.plan.GiveUps, fsm.GiveUp{Token: q.Token, Reason: why})
		return
	}
	if o.over = o.overLimit(n, q.ID); o.over != nil {
		o.cause, o.need, o.ahead = atLimit, n, o.over.waiting
		o.over.waiting++
		p.demand.allowances.stopped[q.Workload] = o.allowances
		p.swapWithin(q, n, o.batch)
		if n.large() {
			p.reserve(o.batch, n, q.ID)
		}
		return
	}
	o.need, o.ahead = n, *p.waiting.of(n)
	if o.on = p.placer.find(q, n); o.on != nil {
		if !p.awaitFiles(q, n, o.on) {
			o.cause = starts
			p.start(q, n, o.on)
		}
		o.use(n, q.ID)
		return
	}
	*p.waiting.of(n)++
	if p.reserver.makeRoom(q, n) {
		o.cause = preempts
		o.use(n, q.ID)
		return
	}
	p.placer.noteShortage(n)
	paused := p.slicer.pauseFor(q, n, nil)
	if paused != noPause {
		o.use(n, q.ID)
	}
	if paused == pauseExpected {
		if len(p.reserver.victims[q.ID]) > 0 {
			o.cause = preempts
		}
		return
	}
	p.reserver.noteWaiter(q, n)
	p.reserver.keepFor(q, n)
	if n.large() && paused == noPause {
		p.reserve(o.batch, n, q.ID)
	}
	if n.strictly {
		p.plan.wake(p.now, q.NotBefore.Add(p.limits.AvoidFor))
	}
	for _, id := range sortedKeys(n.faults) {
		p.plan.wake(p.now, n.faults[id].Until)
	}
}

// start assigns an experiment its slots, and returns its run.
func (p *pass) start(q *fsm.Queued, n *need, on []match) *run {
	followsPause := n.recipient != 0 && len(p.slicer.recipients[q.ID].vacancies) > 0
	a := p.placer.take(q, n, on)
	r := p.runs[len(p.runs)-1]
	r.borrowed = r.backfill == fsm.BackfillPausable
	if r.overtook = followsPause && !p.view.ResumableIn(q.Experiment, q.Submission).OK(); r.overtook {
		p.slicer.overtaking[q.User] += r.gpus
	}
	a.Borrowed, a.Overtook = r.borrowed, r.overtook
	if p.plan.Assignments = append(p.plan.Assignments, a); p.slicer.gathered {
		p.slicer.addVictim(r)
	}
	return r
}
