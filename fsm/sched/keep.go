package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// slot is a GPU or a CPU slot that a pending experiment could use once the runs on it have ended.
type slot struct {
	*machine
	card *card // nil for a CPU slot
	// resources is set if it stands for the experiment's cores and memory, not for a GPU or CPU
	// slot.
	resources bool
	runs      []*run
	// free is when the runs are expected to finish, and limit is when their time limits expire.
	// Runs that would be preempted for the experiment are ignored.
	free, limit time.Duration
	// guessed is set if free is only a guess. taken is set if the slot is being vacated for another
	// experiment first.
	guessed, taken bool
}

// slotOf returns the slot that an experiment gets when runs have ended.
func (rs *reserver) slotOf(q *fsm.Queued, m *machine, c *card, runs []*run) slot {
	s := slot{machine: m, card: c, runs: runs, free: rs.s.at, limit: rs.s.at}
	for _, r := range runs {
		if !rs.makesWay(r, q, m) {
			free, paused := rs.slicer.freeAt(r, q)
			s.free, s.limit = max(s.free, free), max(s.limit, r.limit)
			s.guessed = s.guessed || (!paused && r.basis == forecast.BasisNone)
		}
	}
	return s
}

// slotsOf appends a machine's slots, omitting those reserved for others.
func (rs *reserver) slotsOf(slots []slot, q *fsm.Queued, n *need, v match) []slot {
	if !v.fits() || n.barredBy(v.reservations) != nil {
		return slots
	}
	add := func(c *card, runs []*run) { slots = append(slots, rs.slotOf(q, v.machine, c, runs)) }
	if n.gpus == 0 {
		if v.slots(n) > 0 {
			add(nil, nil)
		}
		for i, r := range v.onCPU {
			if !r.awaited {
				add(nil, v.onCPU[i:i+1])
			}
		}
	}
	for _, c := range v.asked {
		s := n.standing(c)
		next := n.barredBy(c.claims)
		switch {
		case s == usable:
			add(c, nil)
		case (s == held || s == short) && next == nil:
			add(c, c.runs)
		case next != nil && next.index == closed && next.experiment != q:
			f := next.experiment.Forecast
			slots = append(slots, slot{machine: v.machine, card: c, free: rs.s.at + f.Expected, limit: never, guessed: !f.Informative(), taken: true})
		}
	}
	return slots
}

// makesWay reports whether a run was backfilled onto reserved slots on the condition that it is
// preempted for an experiment such as q.
func (rs *reserver) makesWay(r *run, q *fsm.Queued, on *machine) bool {
	if r.backfill != fsm.BackfillStoppable {
		return false
	}
	// A run on promised machines may be first in its priority. If it were preempted for anything
	// but the promise, it would be readmitted immediately.
	forPromise := q == rs.promised && slices.Contains(rs.s.promise.Nodes, on.ID)
	if rs.promised != nil && !forPromise && q.Priority <= rs.promised.Priority && slices.ContainsFunc(rs.promisedSlots, func(s slot) bool { return s.hosts(r) }) {
		return false
	}
	return rs.yields(r, q)
}

// soonest returns the slots that a need is expected to get first, on as many machines as it
// requires, or nil if there are too few. Slots whose time limits expire by the promised time are
// preferred over all others.
func (rs *reserver) soonest(q *fsm.Queued, n *need, matches []match, promised time.Duration) []slot {
	want := max(1, n.gpus)
	var options []option
	var slots []slot
	sooner := func(a, b slot) int {
		return cmp.Or(compareBool(a.limit > promised, b.limit > promised), cmp.Compare(a.free, b.free), cmp.Compare(len(a.runs), len(b.runs)))
	}
	for _, v := range matches {
		slots = rs.slotsOf(slots[:0], q, n, v)
		if len(slots) < want {
			continue
		}
		slices.SortStableFunc(slots, sooner)
		// The run that ends last may free more GPUs than are missing. In that case, leave that many
		// of the earlier slots to others.
		last := want - 1
		for last+1 < len(slots) && slots[last].free > rs.s.at && !slots[last].taken && slices.Equal(slots[last].runs, slots[last+1].runs) {
			last++
		}
		if chosen := rs.withResources(q, n, slots[last+1-want:last+1], slots, func(slot) bool { return true }, sooner); chosen != nil {
			options = cheapest(options, n.nodes, option{chosen, rs.costOf(chosen), want - v.has(n)})
		}
	}
	return slotsIn(options, n.nodes)
}

// unbounded reports whether a slot is held by a run without a time limit.
func unbounded(slots []slot) bool {
	return slices.ContainsFunc(slots, func(s slot) bool { return s.limit >= never })
}

const (
	// unknownDelay is the delay that a run of unknown length adds, besides a third of its age.
	unknownDelay = 4 * time.Hour
	// idleWeight is the weight of the time that slots stay idle, relative to the wait for them.
	idleWeight = 2
)

// costOf returns the cost of waiting for slots. Where time limits bound the wait, it is the wait.
// Otherwise the runs of unknown length add up, since any of them may turn out to be the long one,
// and the mean time for which the slots stay idle counts too, since hardly anything can backfill
// them.
func (rs *reserver) costOf(slots []slot) time.Duration {
	var wait, guesses, busy time.Duration
	var counted []*run
	for _, s := range slots {
		left := max(0, s.free-rs.s.at)
		if s.guessed {
			left = unknownDelay + left/3
			if len(s.runs) == 0 || !slices.Contains(counted, s.runs[0]) {
				guesses = min(never/4, guesses+left)
				counted = append(counted, s.runs...)
			}
		}
		wait = max(wait, left)
		busy += left / time.Duration(len(slots))
	}
	if !unbounded(slots) {
		return wait
	}
	wait = min(never/4, max(wait, guesses))
	return wait + idleWeight*max(0, wait-busy)
}

// option holds the slots of one machine, the cost of getting them, and how many of them are held.
type option struct {
	slots []slot
	cost  time.Duration
	held  int
}

// cheapest inserts a copy of o into options, which holds the few cheapest so far. The earlier
// option wins a tie.
func cheapest(options []option, few int, o option) []option {
	i := len(options)
	for i > 0 && cmp.Or(cmp.Compare(o.cost, options[i-1].cost), cmp.Compare(o.held, options[i-1].held)) < 0 {
		i--
	}
	if i == few {
		return options
	}
	o.slots = slices.Clone(o.slots)
	return slices.Insert(options, i, o)[:min(few, len(options)+1)]
}

func slotsIn(options []option, machines int) (slots []slot) {
	for i := 0; len(options) == machines && i < machines; i++ {
		slots = append(slots, options[i].slots...)
	}
	return slots
}

// keep claims slots for an experiment. Other work is admitted if it finishes before the last slot
// is expected to be free, or before the promised time.
func (rs *reserver) keep(q *fsm.Queued, slots []slot, promised time.Duration) *claim {
	c := rs.open(&claim{experiment: q, start: rs.s.at, known: true, limitBy: promised, forecastBy: promised})
	for _, s := range slots {
		c.start = max(c.start, s.free)
		c.known = c.known && !s.guessed
		for _, r := range s.runs {
			if r.stopping || rs.makesWay(r, q, s.machine) {
				continue
			}
			c.stoppable = true
			// A backfilled run that overruns must not admit another that may overrun, or the wait
			// would be unbounded.
			free, paused := rs.slicer.freeAt(r, q)
			if r.backfill != fsm.BackfillForecast {
				c.forecastBy = max(c.forecastBy, free)
			}
			c.pausable = c.pausable || (!paused && (r.basis == forecast.BasisNone || free-rs.s.at > rs.s.pauses.slice))
		}
	}
	// A run may never write a checkpoint, so it must not enter where a latest start is promised.
	if q == rs.promised && !unbounded(slots) {
		c.pausable = false
	}
	c.limitBy = max(c.limitBy, c.start)
	if rs.s.limits.NoBackfill {
		c.limitBy = 0
		c.forecastBy = 0
		c.stoppable = false
		c.pausable = false
	}
	rs.put(c, slots)
	return c
}

func (rs *reserver) put(c *claim, slots []slot) {
	for _, s := range slots {
		s.changes++
		if s.resources {
			here := slices.DeleteFunc(slices.Clone(slots), func(o slot) bool { return o.machine != s.machine })
			s.resourceClaims = append(s.resourceClaims, resourceClaim{c, runsOn(here)})
		} else if s.card != nil {
			if recipient := s.card.recipient(); recipient == 0 || recipient == c.experiment.ID { // otherwise the recipient goes first
				s.card.claims = append(s.card.claims, c)
			}
		} else if !slices.ContainsFunc(s.slotClaims, func(o *claim) bool { return o.experiment == c.experiment }) {
			s.slotClaims = append(s.slotClaims, c)
		}
	}
}

// clear preempts the runs that were backfilled onto an experiment's slots, once nothing else blocks
// it there.
func (rs *reserver) clear(q *fsm.Queued, slots []slot) bool {
	held := false
	for _, s := range slots {
		if s.taken || slices.ContainsFunc(s.runs, func(r *run) bool { return !r.stopping && !rs.makesWay(r, q, s.machine) }) {
			return false
		}
		held = held || len(s.runs) > 0
	}
	if held {
		rs.vacate(q, slots)
	}
	return held
}

// starves reports whether later experiments could indefinitely take, piece by piece, the slots that
// a need waits for.
func (rs *reserver) starves(n *need) bool {
	return n.large() || n.outsized || (n.gpus > 0 && rs.s.packed)
}

// keepFor reserves slots for the first pending experiment that would otherwise starve. Only one
// experiment may do so, because ten large ones would block every small one.
func (rs *reserver) keepFor(q *fsm.Queued, n *need) {
	if q == rs.promised {
		if cleared := rs.clear(q, rs.promisedSlots); cleared {
			return
		}
	}
	if !rs.starves(n) || rs.keeping || n.sought {
		return
	}
	n.sought = true
	slots := rs.soonestOfAll(q, n)
	if slots == nil && q != rs.promised {
		return
	}
	rs.keeping = true
	// While there is a promise, no second machine is emptied for a time that nothing bounds.
	second := rs.promised != nil && q.Priority <= rs.promised.Priority && unbounded(slots)
	if q == rs.promised && (second || slots == nil) {
		slots = rs.promisedSlots
		second = false
	}
	cleared := rs.clear(q, slots)
	if !cleared && !second {
		rs.keep(q, slots, 0)
	}
}

// keepAmong is the number of machines, beyond those that it needs, among which an experiment
// chooses where to wait. In a larger cluster, forecasting all running work would take longer than
// the rest of the plan.
const keepAmong = 64

func (rs *reserver) soonestOfAll(q *fsm.Queued, n *need) []slot {
	if n.avoids() || len(rs.s.machines) <= keepAmong {
		return rs.soonest(q, n, rs.s.judgeAll(n), never)
	}
	var matches []match
	for _, m := range slices.SortedStableFunc(slices.Values(rs.s.machines), func(a, b *machine) int { return cmp.Compare(b.room, a.room) }) {
		if v := rs.s.judge(n, m); v.fits() && n.barredBy(m.reservations) == nil {
			matches = append(matches, v)
			if len(matches) == n.nodes+keepAmong {
				break
			}
		}
	}
	return rs.soonest(q, n, matches, never)
}
