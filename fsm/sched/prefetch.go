package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

const (
	// unknownWait stands for the length of a run without a forecast. It exceeds every copy, so an
	// idle machine is preferred to such a run, and a machine with one of them to one with two.
	unknownWait = 60 * 24 * time.Hour
	// lead is how long before it is needed a copy should be complete, on top of a margin of its own
	// duration.
	lead = 10 * time.Minute
	// mostCopies and mostCopiesEach bound the prefetches in the cluster and to one machine.
	mostCopies     = 32
	mostCopiesEach = 3
	// prefetchSteps bounds the slots that one plan compares in order to place the whole queue.
	// After that it places only the first experiment of each need, for as many steps again.
	prefetchSteps = 200_000
)

// schedule is the expected use of one GPU or CPU slot.
type schedule struct {
	// free is when the runs on it and those booked on it have ended. booked is set if there are any
	// of the latter.
	free   time.Duration
	booked bool
	// From idleFrom to idleTo it is unused, because the first run booked on it waits for a copy.
	idleFrom, idleTo time.Duration
}

// candidateSlot is a slot that suits a need. It is open if the need could have it now.
type candidateSlot struct {
	*schedule
	open bool
}

// from returns when a run could get the slot if its inputs are complete at time ready.
func (b candidateSlot) from(now, ready time.Duration) time.Duration {
	switch {
	case max(b.idleFrom, ready) < b.idleTo:
		return b.idleFrom
	case b.open && !b.booked:
		return now
	}
	return b.free
}

// candidate is a machine that has suitable slots for a need, and has its inputs or can get them.
type candidate struct {
	*machine
	slots   []candidateSlot
	missing []input
	// reserved is when no reservation, lost attempt or lack of cores or memory keeps the need
	// away any longer.
	reserved time.Duration
}

// placement is how a candidate would serve the next experiment of a need.
type placement struct {
	*candidate
	// ready is when it has the inputs, free when it has the slots, and copying how much of the time
	// until ready is for copies that nobody has asked for yet.
	ready, free, copying time.Duration
}

// cost favors a machine that needs no new copy. A copy must gain at least a tenth of its duration,
// since forecasts are not more precise than that.
func (a placement) cost() time.Duration { return max(a.ready, a.free) + a.copying/10 }

// booking is where a pending experiment is expected to start.
type booking struct {
	need *need
	on   []*machine
	// queued is set if it waits longer for slots than for copies.
	queued bool
}

// prefetcher decides which trees to copy where. It places the experiments that the pass has left
// waiting, in queue order, each on the machines where it would start first, and asks for the copies
// that this requires. It claims nothing: the pass never sees these placements.
type prefetcher struct {
	*pass
	schedules  map[*machine][]schedule // the GPUs in order, and then the CPU slots
	candidates map[candidateKey][]candidate
	// intended holds the copies that placements rely on but that have not been asked for.
	intended map[*machine][]*treeCopy
	// siblings and extra count the placements against max_parallel and GPU limits.
	siblings   map[uint64]int
	extra      map[*allowance]int64
	placements []placement
	times      []time.Duration
	steps      int
}

type candidateKey struct {
	*need
	urgent bool
}

// prefetch adds the copies to start and to cancel to the plan. It must be called after walk, and
// returns the amount of work that it did.
func (p *pass) prefetch(queue []*fsm.Queued) int {
	if !p.copies.hasTrees && !slices.ContainsFunc(queue, p.stager.unplaced) {
		return 0
	}
	started := p.plan.started()
	queue = slices.DeleteFunc(slices.Clone(queue), func(q *fsm.Queued) bool { return started[q.ID] })
	users, last := p.usersOfTrees(queue)
	p.cancelUnused(users)
	p.retryPins()
	f := prefetcher{
		pass: p, schedules: map[*machine][]schedule{}, candidates: map[candidateKey][]candidate{}, intended: map[*machine][]*treeCopy{},
		siblings: map[uint64]int{}, extra: map[*allowance]int64{},
	}
	promised := p.reserver.promised
	if last > 0 && promised != nil && !started[promised.ID] {
		f.place(promised) // its claim binds the experiments ahead of it too
	}
	for i := 0; i < last && f.steps < 2*prefetchSteps; i++ {
		if queue[i] != promised {
			f.place(queue[i])
		}
	}
	return f.steps
}

// place books the slots on which an experiment would start first, if only slots and inputs keep it
// from starting.
func (f *prefetcher) place(q *fsm.Queued) {
	b := f.demand.batchOf(q.Submission)
	if f.hindrance(q, b) != noSlot || len(f.reserver.victims[q.ID]) > 0 {
		return
	}
	n := f.demand.needOf(b, q)
	// Runs beyond a limit start only when others end, and can then take their slots.
	if most := b.spec.MaxParallel; (most > 0 && len(b.running)+f.siblings[b.id] >= most) ||
		(n.gpus > 0 && slices.ContainsFunc(b.allowances, func(a *allowance) bool { return !a.room(f.extra[a]+n.gpusAtOnce(), q.ID) })) {
		return
	}
	key := candidateKey{n, q.Priority == fsm.Urgent}
	candidates, seen := f.candidates[key]
	if !seen {
		candidates = f.candidatesFor(q, n)
		f.candidates[key] = candidates
	} else if f.steps > prefetchSteps {
		return
	}
	chosen := f.choose(n, candidates)
	if chosen == nil {
		return
	}
	if b.spec.MaxParallel > 0 {
		f.siblings[b.id]++
	}
	for _, a := range b.allowances {
		f.extra[a] += n.gpusAtOnce()
	}
	ready, free := f.at, f.at
	for _, a := range chosen {
		ready, free = max(ready, a.ready), max(free, a.free)
	}
	start := max(ready, free)
	length := unknownWait
	if q.Forecast.Basis != forecast.BasisNone {
		length = min(length, q.Forecast.Expected)
	}
	var staged []slot
	for _, a := range chosen {
		next := f.book(a, max(1, n.gpus), ready, start, min(never, start+length))
		f.requestCopies(a, next || start-f.at <= 2*(ready-f.at)+lead)
		// Files are sent to another machine only if the start there is more than a guess.
		if next && f.stager.unplaced(q) && (n.isHome(a.ID) || start-f.at <= lead) {
			staged = append(staged, slot{machine: a.machine})
		}
	}
	if len(staged) == len(chosen) {
		f.stager.stage(q, staged)
	}
	if f.watch[q.ID] {
		booked := booking{need: n, queued: free > ready}
		for _, a := range chosen {
			booked.on = append(booked.on, a.machine)
		}
		f.bookings[q.ID] = booked
	}
}

// choose returns the machines on which the next experiment of a need would start first, or nil if
// there are too few.
func (f *prefetcher) choose(n *need, candidates []candidate) []placement {
	f.placements = f.placements[:0]
	for i := range candidates {
		c := &candidates[i]
		a, fits := f.placementOn(c)
		if !fits {
			continue
		}
		f.times = f.times[:0]
		for _, b := range c.slots {
			f.times = append(f.times, b.from(f.at, a.ready))
		}
		f.steps += len(f.times)
		if n.gpus > 1 {
			slices.Sort(f.times)
			a.free = f.times[n.gpus-1]
		} else {
			a.free = slices.Min(f.times)
		}
		a.free = max(a.free, c.reserved)
		f.placements = append(f.placements, a)
	}
	sooner := func(a, b placement) int {
		return cmp.Or(cmp.Compare(a.cost(), b.cost()), cmp.Compare(len(a.missing), len(b.missing)), compareBool(!n.isHome(a.ID), !n.isHome(b.ID)))
	}
	switch {
	case len(f.placements) < n.nodes:
		return nil
	case n.nodes == 1:
		f.placements[0] = slices.MinFunc(f.placements, sooner)
	default:
		slices.SortStableFunc(f.placements, sooner)
	}
	return f.placements[:n.nodes]
}

// placementOn returns when a candidate would have its missing trees, and whether it has room for
// them.
func (f *prefetcher) placementOn(c *candidate) (placement, bool) {
	a := placement{candidate: c, ready: f.at}
	space := int64(0)
	added := 0
	for _, in := range c.missing {
		d := f.expected(in.locatedTree, c.machine)
		if d == nil {
			d = f.copies.estimate(in.locatedTree, c.machine, f.copies.copiesTo(c.machine)+added)
			a.copying = max(a.copying, d.arrives-f.at)
			space += d.space
			added++
			f.steps += 10
		}
		a.ready = max(a.ready, d.arrives)
	}
	if added == 0 {
		return a, true
	}
	for _, d := range f.intended[c.machine] {
		space += d.space
	}
	return a, space <= c.cacheRoom()
}

// expected returns the copy of a tree to a machine that is in progress or intended, or nil.
func (f *prefetcher) expected(st *locatedTree, m *machine) *treeCopy {
	if d := st.transfers[m]; d != nil {
		return d
	}
	f.steps += len(f.intended[m])
	if i := slices.IndexFunc(f.intended[m], func(d *treeCopy) bool { return d.locatedTree == st }); i >= 0 {
		return f.intended[m][i]
	}
	return nil
}

// book takes a machine's earliest slots from start to end, and reports whether the experiment is
// the next to run on one of them.
func (f *prefetcher) book(a placement, count int, ready, start, end time.Duration) (next bool) {
	slices.SortStableFunc(a.slots, func(x, y candidateSlot) int { return cmp.Compare(x.from(f.at, a.ready), y.from(f.at, a.ready)) })
	free := a.slots[count-1].from(f.at, a.ready)
	for _, b := range a.slots[:count] {
		switch {
		case start < b.idleTo: // it passes the run that waits for a copy
			next = true
			b.idleFrom = end
			b.free = max(b.free, end)
			continue
		case !b.booked && ready == start:
			b.idleFrom = max(free, a.reserved)
			b.idleTo = start
		default:
			b.idleFrom, b.idleTo = 0, 0
		}
		next = next || !b.booked
		b.booked = true
		b.free = end
	}
	return next
}

// requestCopies notes the copies that a placement relies on, and asks for them if they are due. A
// copy that is not due would only take cache space for a guess that may still change.
func (f *prefetcher) requestCopies(a placement, due bool) {
	m := a.machine
	for _, in := range a.missing {
		if in.transfers[m] != nil {
			continue
		}
		d := f.expected(in.locatedTree, m)
		if d == nil {
			d = f.copies.estimate(in.locatedTree, m, f.copies.copiesTo(m))
			f.intended[m] = append(f.intended[m], d)
		}
		if due && f.copies.prefetches(m.incoming) < mostCopiesEach && f.copies.prefetches(f.copies.transfers) < mostCopies {
			f.intended[m] = slices.DeleteFunc(f.intended[m], func(o *treeCopy) bool { return o == d })
			f.copies.add(d)
			f.plan.Wanted = append(f.plan.Wanted, Copy{Tree: in.ID, Node: m.ID})
		}
	}
}

// candidatesFor returns the machines on which an experiment could start once slots are free and
// copies are complete, in the order of their names.
func (f *prefetcher) candidatesFor(q *fsm.Queued, n *need) (list []candidate) {
	f.steps += 20 * len(f.machines)
	for _, v := range f.judgeAll(n) {
		if !v.eligible() && !v.avoided {
			continue
		}
		c := candidate{machine: v.machine, slots: f.slotsOn(q, n, v), missing: f.copies.missingOn(n, v.machine)}
		if v.avoided {
			c.reserved = q.NotBefore.Add(f.limits.AvoidFor).Sub(f.began)
		}
		c.reserved = max(c.reserved, f.resourcesFree(n, v))
		for _, r := range v.reservations {
			if n.entry(r) == barred {
				c.reserved = max(c.reserved, min(never, r.reservation.To.Sub(f.began)))
			}
		}
		if len(c.slots) >= max(1, n.gpus) {
			list = append(list, c)
		}
	}
	return list
}

// resourcesFree returns when a machine is expected to have the cores and memory for a need.
func (f *prefetcher) resourcesFree(n *need, v match) time.Duration {
	if v.short.IsZero() {
		return 0
	}
	byEnd := slices.SortedStableFunc(slices.Values(v.reserving), func(a, b *run) int { return cmp.Compare(f.endOf(a), f.endOf(b)) })
	if gone, enough := n.runsToEnd(v.machine, byEnd); enough {
		return f.endOf(gone...)
	}
	return f.at + unknownWait
}

// endOf returns when the last of runs is expected to end.
func (f *prefetcher) endOf(runs ...*run) time.Duration {
	last := f.at
	for _, r := range runs {
		if f.timer.timed(r).basis == forecast.BasisNone {
			return f.at + unknownWait
		}
		last = max(last, min(r.end, f.at+unknownWait))
	}
	return last
}

func (f *prefetcher) slotsOn(q *fsm.Queued, n *need, v match) (slots []candidateSlot) {
	schedules := f.schedulesOf(v.machine)
	if n.gpus == 0 {
		for i := len(v.cards); i < len(schedules); i++ {
			slots = append(slots, candidateSlot{schedule: &schedules[i]})
		}
		return slots
	}
	for i, c := range v.cards {
		standing := n.standing(c)
		isTooSmall := standing == short && len(c.runs) == 0
		if !n.asked(c) || standing == unwell || standing == foreign || isTooSmall {
			continue
		}
		preempts := q.Priority == fsm.Urgent && !slices.ContainsFunc(c.runs, func(r *run) bool { return !f.reserver.yields(r, q) })
		slots = append(slots, candidateSlot{&schedules[i], standing == usable || preempts})
	}
	return slots
}

func (f *prefetcher) schedulesOf(m *machine) []schedule {
	if schedules, known := f.schedules[m]; known {
		return schedules
	}
	schedules := make([]schedule, len(m.cards)+m.CPUSlots)
	for i, c := range m.cards {
		schedules[i].free = f.endOf(c.runs...)
	}
	for i := range m.CPUSlots {
		schedules[len(m.cards)+i].free = f.endOf(m.onCPU[min(i, len(m.onCPU)):min(i+1, len(m.onCPU))]...)
	}
	f.schedules[m] = schedules
	return schedules
}
