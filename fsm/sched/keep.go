package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// seat is a card or a CPU slot that a waiting experiment could have once the runs on it have ended.
type seat struct {
	*machine
	card *card // nil for a CPU slot
	runs []*run
	// free is when they are expected to have ended, and limit when their time limits have. What would be preempted for it does not count.
	free, limit time.Duration
	// guessed says that nothing is known about that, and taken that it is being vacated for another experiment first.
	guessed, taken bool
}

// seatsOf appends those of a machine, leaving out what is kept for others.
func (rs *reserver) seatsOf(seats []seat, q *fsm.Queued, n *need, v verdict) []seat {
	if !v.fits() || n.barredBy(v.reservations) != nil {
		return seats
	}
	add := func(c *card, runs []*run) {
		s := seat{machine: v.machine, card: c, runs: runs, free: rs.s.at, limit: rs.s.at}
		for _, r := range runs {
			if !rs.makesWay(r, q, v.machine) {
				s.free, s.limit = max(s.free, rs.s.timed(r).end), max(s.limit, rs.s.timed(r).limit)
				s.guessed = s.guessed || r.basis == fsm.BasisNone
			}
		}
		seats = append(seats, s)
	}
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
		switch s, next := n.standing(c), n.barredBy(c.claims); {
		case s == usable:
			add(c, nil)
		case (s == held || s == short) && next == nil:
			add(c, c.runs)
		case next != nil && next.index == closed && next.experiment != q:
			f := next.experiment.Forecast
			seats = append(seats, seat{machine: v.machine, card: c, free: rs.s.at + f.Expected, limit: never, guessed: f.Basis == fsm.BasisNone, taken: true})
		}
	}
	return seats
}

// makesWay says whether a run was let onto kept slots on the condition that it is preempted for an experiment such as this.
func (rs *reserver) makesWay(r *run, q *fsm.Queued, on *machine) bool {
	if r.backfill != fsm.BackfillStoppable {
		return false
	}
	// A run on promised machines may stand first in its priority. If it were preempted for anything but the promise, it would be let in again at once.
	forPromise := q == rs.promised && slices.Contains(rs.s.promise.Nodes, on.ID)
	if rs.promised != nil && !forPromise && q.Priority <= rs.promised.Priority && slices.ContainsFunc(rs.promisedSeats, func(s seat) bool { return s.hosts(r) }) {
		return false
	}
	return rs.yields(r, q)
}

// soonest gives the seats that a need is expected to have first, on as many of the machines as it needs; nil if they have too few. Seats whose
// time limits end by a promised time come before all others.
func (rs *reserver) soonest(q *fsm.Queued, n *need, verdicts []verdict, promised time.Duration) []seat {
	want := max(1, n.gpus)
	var options []option
	var seats []seat
	for _, v := range verdicts {
		if seats = rs.seatsOf(seats[:0], q, n, v); len(seats) < want {
			continue
		}
		slices.SortStableFunc(seats, func(a, b seat) int {
			return cmp.Or(compareBool(a.limit > promised, b.limit > promised), cmp.Compare(a.free, b.free), cmp.Compare(len(a.runs), len(b.runs)))
		})
		// The run that ends last may free more cards than are missing. Then as many of the earlier ones are left to others.
		last := want - 1
		for last+1 < len(seats) && seats[last].free > rs.s.at && !seats[last].taken && slices.Equal(seats[last].runs, seats[last+1].runs) {
			last++
		}
		options = cheapest(options, n.nodes, option{seats[last+1-want : last+1], seats[last].free, want - v.has(n)})
	}
	return seatsIn(options, n.nodes)
}

// option is the seats of one machine, with what it costs to get them and how many of them are held.
type option struct {
	seats []seat
	cost  time.Duration
	held  int
}

// cheapest adds a copy of an option to the few cheapest so far; the first of equals wins.
func cheapest(options []option, few int, o option) []option {
	i := len(options)
	for i > 0 && cmp.Or(cmp.Compare(o.cost, options[i-1].cost), cmp.Compare(o.held, options[i-1].held)) < 0 {
		i--
	}
	if i == few {
		return options
	}
	o.seats = slices.Clone(o.seats)
	return slices.Insert(options, i, o)[:min(few, len(options)+1)]
}

func seatsIn(options []option, machines int) (seats []seat) {
	for i := 0; len(options) == machines && i < machines; i++ {
		seats = append(seats, options[i].seats...)
	}
	return seats
}

// keep claims seats for an experiment. Work is let in that ends before the last of them is expected to be free, or before a promised time.
func (rs *reserver) keep(q *fsm.Queued, seats []seat, promised time.Duration) *claim {
	c := rs.open(&claim{experiment: q, start: rs.s.at, known: true, limitBy: promised, forecastBy: promised})
	for _, s := range seats {
		c.start, c.known = max(c.start, s.free), c.known && !s.guessed
		for _, r := range s.runs {
			if r.stopping || rs.makesWay(r, q, s.machine) {
				continue
			}
			c.stoppable = true
			// A run that was let in and overruns must not let in the next one that may overrun, or there would be no end.
			if r.backfill != fsm.BackfillForecast {
				c.forecastBy = max(c.forecastBy, rs.s.timed(r).end)
			}
		}
	}
	c.limitBy = max(c.limitBy, c.start)
	if rs.s.limits.NoBackfill {
		c.limitBy, c.forecastBy, c.stoppable = 0, 0, false
	}
	rs.put(c, seats)
	return c
}

func (rs *reserver) put(c *claim, seats []seat) {
	for _, s := range seats {
		s.changes++
		if s.card != nil {
			s.card.claims = append(s.card.claims, c)
		} else if !slices.ContainsFunc(s.slotClaims, func(o *claim) bool { return o.experiment == c.experiment }) {
			s.slotClaims = append(s.slotClaims, c)
		}
	}
}

// clear preempts what was let onto an experiment's seats, once nothing else is in its way there.
func (rs *reserver) clear(q *fsm.Queued, seats []seat) bool {
	held := false
	for _, s := range seats {
		if s.taken || slices.ContainsFunc(s.runs, func(r *run) bool { return !r.stopping && !rs.makesWay(r, q, s.machine) }) {
			return false
		}
		held = held || len(s.runs) > 0
	}
	if held {
		rs.vacate(q, seats)
	}
	return held
}

// starves says whether later experiments could take, piece by piece and for ever, what a need waits for.
func (rs *reserver) starves(n *need) bool { return n.large() || n.gpus > 0 && rs.s.packed }

// keepFor keeps slots for the first waiting experiment that would else starve. One keeps, not all: ten large ones would stop every small one.
func (rs *reserver) keepFor(q *fsm.Queued, n *need) {
	if q == rs.promised && rs.clear(q, rs.promisedSeats) || !rs.starves(n) || rs.keeping || n.sought {
		return
	}
	n.sought = true
	seats := rs.soonestOfAll(q, n)
	if q == rs.promised {
		seats = rs.reconsider(seats)
	}
	if seats != nil {
		rs.keeping = true
		if !rs.clear(q, seats) {
			rs.keep(q, seats, 0)
		}
	}
}

// keepAmong is among how many machines, beyond those that it needs, an experiment chooses where to wait. In a larger cluster, forecasts for
// all that runs would take longer than the rest of the plan.
const keepAmong = 64

func (rs *reserver) soonestOfAll(q *fsm.Queued, n *need) []seat {
	if n.avoids() || len(rs.s.machines) <= keepAmong {
		return rs.soonest(q, n, rs.s.judgeAll(n), never)
	}
	var verdicts []verdict
	for _, m := range slices.SortedStableFunc(slices.Values(rs.s.machines), func(a, b *machine) int { return cmp.Compare(b.room, a.room) }) {
		if v := rs.s.judge(n, m); v.fits() && n.barredBy(m.reservations) == nil {
			if verdicts = append(verdicts, v); len(verdicts) == n.nodes+keepAmong {
				break
			}
		}
	}
	return rs.soonest(q, n, verdicts, never)
}
