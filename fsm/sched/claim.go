package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// reserver withholds slots during one pass, for reservations and for pending experiments that would
// otherwise starve. It decides what may backfill those slots, what is preempted, and which
// experiment gets the promise.
type reserver struct {
	s    *survey
	plan *Plan // receives preemptions, the promise and the time to plan again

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
}

// claim keeps slots for a waiting experiment or for a reservation. Other work gets them only if it will not be in the way.
type claim struct {
	// index is its place in need.entries; closed for one that lets nobody in.
	index       int
	experiment  *fsm.Queued
	reservation *fsm.Reservation
	// start is when the slots are expected to be needed, and known says that this is more than a guess.
	start time.Duration
	known bool
	// Work is let in whose time limit ends by limitBy, whose forecast ends by forecastBy, or, if stoppable is set, that may be preempted.
	limitBy, forecastBy time.Duration
	stoppable           bool
}

const closed = -1

// entry says whether an experiment may use the slots of a claim, and why; a greater one is less certain to be in nobody's way.
type entry = byte

const (
	asOwner entry = iota
	unrestricted
	byLimit
	byForecast
	byStopping
	barred
)

func backfillOf(e entry) fsm.Backfill {
	switch e {
	case byLimit:
		return fsm.BackfillLimit
	case byForecast:
		return fsm.BackfillForecast
	case byStopping:
		return fsm.BackfillStoppable
	}
	return ""
}

// unknownClearance is how long before a reservation work of unknown length still starts on its machines. Without such a bound, maintenance
// that is planned for next month would empty the lab today.
const unknownClearance = 24 * time.Hour

// entryOf says how a waiting experiment stands to a claim.
func (rs *reserver) entryOf(c *claim, q *fsm.Queued) entry {
	spec, f := &q.Submission.Spec, q.Forecast
	switch {
	case c.reservation != nil && c.reservation.IsFor(q.User):
		if c.start > rs.s.at {
			return unrestricted
		}
		return asOwner
	case c.experiment != nil && q == rs.promised && c.experiment.Priority == q.Priority:
		return unrestricted
	case spec.TimeLimit > 0 && time.Duration(spec.TimeLimit) <= c.limitBy-rs.s.at:
		return byLimit
	case rs.s.view.Stoppable(q.Experiment, spec):
		// What was preempted a moment ago must not take back the slots that it was stopped for.
		if c.stoppable && (q.Class != fsm.ClassPreempted || c.reservation != nil || rs.s.now.Sub(q.QueuedAt) >= settleTime) {
			return byStopping
		}
	case f.Basis != fsm.BasisNone && f.High < c.forecastBy-rs.s.at,
		f.Basis == fsm.BasisNone && c.reservation != nil && unknownClearance < c.forecastBy-rs.s.at:
		return byForecast
	}
	return barred
}

// entriesOf gives an experiment's entry to each claim so far. It is part of its need, so equal needs still get equal answers.
func (rs *reserver) entriesOf(q *fsm.Queued) string {
	rs.scratch = rs.scratch[:0]
	for _, c := range rs.claims {
		rs.scratch = append(rs.scratch, rs.entryOf(c, q))
	}
	if rs.lastEntries != string(rs.scratch) {
		rs.lastEntries = string(rs.scratch)
	}
	return rs.lastEntries
}

func (rs *reserver) open(c *claim) *claim {
	c.index, rs.claims = len(rs.claims), append(rs.claims, c)
	return c
}

func (n *need) entry(c *claim) entry {
	switch {
	case c.index == closed:
		return barred
	case c.index >= len(n.entries): // the claim came later in the queue
		return unrestricted
	}
	return n.entries[c.index]
}

// entryTo is the least certain entry to any of some claims.
func (n *need) entryTo(claims []*claim) entry {
	worst := unrestricted
	for _, c := range claims {
		worst = max(worst, n.entry(c))
	}
	return worst
}

// barredBy gives the first of some claims that keeps the need out, nil for none.
func (n *need) barredBy(claims []*claim) *claim {
	for _, c := range claims {
		if n.entry(c) == barred {
			return c
		}
	}
	return nil
}

// owns says whether the machine is reserved now for the person who has the need.
func (n *need) owns(m *machine) bool {
	return len(m.reservations) > 0 && slices.ContainsFunc(m.reservations, func(c *claim) bool { return n.entry(c) == asOwner })
}

// claimReservations puts the reservations on their machines, and preempts what is in the way of those that are due. That begins StopTime
// early, so that the machines are free in time.
func (rs *reserver) claimReservations() {
	for r := range rs.s.view.Reservations() {
		if !r.To.After(rs.s.now) {
			continue
		}
		from := r.From.Sub(rs.s.began)
		due := from - StopTime
		c := rs.open(&claim{reservation: r, start: from, known: true, limitBy: from, forecastBy: due, stoppable: rs.s.at < due})
		rs.plan.wake(rs.s.now, r.From.Add(-StopTime))
		rs.plan.wake(rs.s.now, r.To)
		for _, id := range r.Nodes {
			m := rs.s.byID[id]
			if m == nil {
				continue
			}
			m.reservations = append(m.reservations, c)
			if rs.s.at >= due {
				rs.evict(m, c)
			}
		}
	}
	rs.reservations = len(rs.claims)
}

func (rs *reserver) evict(m *machine, c *claim) {
	runs := slices.Clone(rs.s.load(m).onCPU)
	for _, card := range m.cards {
		runs = append(runs, card.runs...)
	}
	for _, r := range runs {
		a := r.attempt
		if a == nil { // a look ahead has started it, so it is newer than the reservation
			a = &fsm.Attempt{Experiment: r.experiment, Node: m.ID, Token: fsm.Token{RecoveryEpoch: c.reservation.Made.RecoveryEpoch + 1}}
		}
		if rs.s.timed(r).limit > c.start && rs.s.view.Evicts(c.reservation, a) {
			rs.preempt(r, fsm.Preempt{Reservation: c.reservation.ID})
		}
	}
}
