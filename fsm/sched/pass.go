package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// cause is why an experiment waits, or what becomes of it.
type cause int

const (
	noSlot cause = iota
	starts
	neverStarts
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
	on     []verdict  // the machines that take it, in the order of ranks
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
	batches map[uint64]*batch
	needs   map[needKey]*need
	// lastBatch and lastNeed were seen last: neighbours in the queue mostly share them.
	lastBatch *batch
	lastNeed  *need
	waiting   waiting
	// freeCards and freeSlots bound what is left to give, and withRoom has the machines of those cards, so a full cluster costs little to plan.
	freeCards, freeSlots int
	withRoom             []*machine
	// packed says that some run has a share of a card.
	packed bool
	// siblings are the experiments that run, of each batch with max_parallel.
	siblings map[uint64][]uint64

	// claims begin with those of so many reservations. keeping is set once a waiting experiment keeps slots.
	claims       []*claim
	reservations int
	keeping      bool
	scratch      []entry
	lastEntries  string
	// promised has the promise and promisedSeats; first and oldest could get the next one.
	promised      *fsm.Queued
	promisedSeats []seat
	first, oldest waiter
	// victims are the experiments that are preempted for each one that waits.
	victims map[uint64][]uint64

	// allowances are the limits of all whose experiments were seen.
	allowances allowances
	// watch are the experiments whose outcome is wanted.
	watch    map[uint64]bool
	outcomes map[uint64]outcome
}

func (s *survey) newPass() *pass {
	p := &pass{
		survey: s, batches: map[uint64]*batch{}, needs: map[needKey]*need{}, siblings: map[uint64][]uint64{}, victims: map[uint64][]uint64{},
		outcomes: map[uint64]outcome{}, allowances: s.newAllowances(),
	}
	for _, r := range s.runs {
		if p.packed = p.packed || r.share > 0; r.batch.Spec.MaxParallel > 0 {
			p.siblings[r.batch.ID] = append(p.siblings[r.batch.ID], r.experiment)
		}
	}
	for _, m := range s.machines {
		if !m.out.IsZero() {
			continue
		}
		p.freeSlots += m.freeSlots()
		m.room = 0
		for _, c := range m.cards {
			if (len(c.runs) == 0 || c.runs[0].share > 0) && c.state == StateOK {
				m.room++
			}
		}
		if p.freeCards += m.room; m.room > 0 {
			p.withRoom = append(p.withRoom, m)
		}
	}
	p.claimReservations()
	p.reservations = len(p.claims)
	return p
}

// walk decides about each experiment of a queue.
func (p *pass) walk(queue []*fsm.Queued) {
	promised := -1
	if p.promise != nil {
		promised = slices.IndexFunc(queue, func(q *fsm.Queued) bool { return q.ID == p.promise.Experiment })
	}
	for _, q := range queue {
		if promised >= 0 && q.Priority == queue[promised].Priority {
			p.honor(queue[promised])
			promised = -1
		}
		if len(p.watch) == 0 && p.hopeless(q) {
			continue
		}
		o := p.visit(q)
		if p.watch[q.ID] {
			p.outcomes[q.ID] = o
		}
		if p.most > 0 && len(p.plan.Assignments) == p.most {
			return
		}
	}
	p.makePromise()
}

// hopeless says whether looking at an experiment would change nothing: no card is left and others come first for what is kept, a limit is used up,
// or another of its batch has found no slot. That is nearly all of a long queue.
func (p *pass) hopeless(q *fsm.Queued) bool {
	if q == p.promised {
		return false
	}
	if q.Ordinary && p.hasGPU && p.freeCards == 0 && q.Priority < fsm.Urgent && (p.keeping || q.Slots == 1 && !p.packed) && p.oldest.Queued != nil && q.ID > p.oldest.ID {
		return true
	}
	if q.Ordinary && p.hasGPU && p.allowances.usedUp(q) {
		return true
	}
	b := p.lastBatch
	if b == nil || b.id != q.Batch {
		b = p.batches[q.Batch]
	}
	return b != nil && b.stuck && (q.Ordinary || q.Attempts == 0) && q.Priority == b.spec.Priority
}

// excuse puts back what machines have failed that are taken for broken.
func (p *pass) excuse() {
	excused := map[uint64]bool{}
	for _, f := range p.faults {
		ids := slices.DeleteFunc(f.excuses(p.view), func(id uint64) bool { return excused[id] })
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
	case len(b.parents) > 0:
		return afterParents
	case !q.Ordinary && q.NotBefore.After(p.now):
		return notYet
	case b.full():
		return enoughSiblings
	}
	return noSlot
}

func (p *pass) visit(q *fsm.Queued) outcome {
	b := p.batchOf(q.Submission)
	o := outcome{batch: b, queued: q, cause: p.hindrance(q, b)}
	switch o.cause {
	case neverStarts:
		p.plan.Cancels = append(p.plan.Cancels, Cancel{Experiment: q.ID, Reason: p.lostParent(b)})
	case notYet:
		p.wake(q.NotBefore)
	case noSlot:
		p.place(q, &o)
		b.stuck = (o.cause == noSlot || o.cause == atLimit) && (q.Ordinary || q.Attempts == 0) && q.Priority == b.spec.Priority
	}
	return o
}

// place looks for the slots of an experiment that is ready.
func (p *pass) place(q *fsm.Queued, o *outcome) {
	n := p.needOf(o.batch, q)
	if o.over = o.overLimit(n, q.ID); o.over != nil {
		o.cause, o.need, o.ahead = atLimit, n, o.over.waiting
		o.over.waiting++
		p.allowances.stopped[q.Workload] = o.allowances
		if n.large() {
			p.reserve(o.batch, n, q.ID)
		}
		return
	}
	o.need, o.ahead = n, *p.waiting.of(n)
	if o.on = p.find(q, n); o.on != nil {
		o.cause = starts
		p.plan.Assignments = append(p.plan.Assignments, p.take(q, n, o.on))
		o.use(n, q.ID)
		return
	}
	*p.waiting.of(n)++
	if p.makeRoom(q, n) {
		o.cause = preempts
		o.use(n, q.ID)
		return
	}
	p.noteWaiter(q, n)
	p.keepFor(q, n)
	if n.large() {
		p.reserve(o.batch, n, q.ID)
	}
	if n.strictly {
		p.wake(q.NotBefore.Add(p.limits.AvoidFor))
	}
	for _, id := range sortedKeys(n.faults) {
		p.wake(n.faults[id].Until)
	}
}

func (p *pass) find(q *fsm.Queued, n *need) []verdict {
	if n.full = n.full || n.gpus*n.nodes > p.freeCards || n.gpus == 0 && n.nodes > p.freeSlots; n.full {
		return nil
	}
	on := p.pick(q, n)
	n.full = on == nil
	return on
}

func (p *pass) wake(at time.Time) {
	if d := at.Sub(p.now); d > 0 && (p.plan.Wake == 0 || d < p.plan.Wake) {
		p.plan.Wake = d
	}
}
