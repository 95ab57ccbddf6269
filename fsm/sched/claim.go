package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
)

// reserver withholds slots during one pass, for reservations and for pending experiments that would
// otherwise starve. It decides what may backfill those slots, what is preempted, and which
// experiment gets the promise.
type reserver struct {
	s      *survey
	slicer *slicer
	stager *stager
	plan   *Plan // receives preemptions, the promise and the time to plan again

	// claims starts with the claims of reservations, whose count is in reservations. keeping is set
	// once a pending experiment reserves slots.
	claims       []*claim
	reservations int
	keeping      bool
	scratch      []entry
	lastEntries  string
	// promised holds the promise, on promisedSlots.
	promised      *fsm.Queued
	promisedSlots []slot
	// first, oldest and oldestLarge are the candidates for the next promise.
	first, oldest, oldestLarge waiter
	// largestRuns holds the GPUs of each user's largest open attempt. It is nil until it is needed.
	largestRuns map[string]int64
	// victims maps each pending experiment to the experiments that are preempted for it.
	victims map[uint64][]uint64
}

// claim reserves slots for a pending experiment or a reservation. Other work may use them only if
// it will not cause a delay.
type claim struct {
	// index is the claim's position in need.entries, or closed for a claim that admits no other
	// work.
	index       int
	experiment  *fsm.Queued
	reservation *fsm.Reservation
	// start is when the slots are expected to be needed. known is set if that is more than a guess.
	start time.Duration
	known bool
	// Work is admitted if its time limit expires by limitBy, if it is forecast to finish by
	// forecastBy, or if stoppable is set and it is preemptible.
	limitBy, forecastBy time.Duration
	stoppable           bool
	// pausable admits resumable work. handover marks a closed claim on GPUs that pauses free.
	pausable, handover bool
}

const closed = -1

// entry specifies whether and why an experiment may use a claim's slots. A greater value has a
// higher risk of delaying the claim's owner.
type entry = byte

const (
	asOwner entry = iota
	unrestricted
	byLimit
	byForecast
	byPausing
	byStopping
	barred
)

func backfillOf(e entry) fsm.Backfill {
	switch e {
	case byLimit:
		return fsm.BackfillLimit
	case byForecast:
		return fsm.BackfillForecast
	case byPausing:
		return fsm.BackfillPausable
	case byStopping:
		return fsm.BackfillStoppable
	}
	return ""
}

const (
	// unknownClearance is how long before a reservation work of unknown length may still start on
	// its machines. Without this bound, maintenance planned for next month would empty the lab
	// today.
	unknownClearance = 24 * time.Hour
	// Earlier runs below smokeTest may have been tests, which say nothing about the real run.
	// A run with such a history starts until smokeClearance before a reservation.
	smokeTest      = 5 * time.Minute
	smokeClearance = time.Hour
	// A run that is admitted by the history of its program has a time limit of at most limitPerGap
	// times the gap, which bounds the delay if the history misleads.
	limitPerGap = 3
)

// gapFor returns the time that must be left before a claim's start to admit an experiment by its
// forecast. A program's history does not show what its next run was asked to do, so it admits no
// run without a time limit, unless a reservation will preempt the run anyway.
func (c *claim) gapFor(q *fsm.Queued) time.Duration {
	f := q.Forecast
	switch limit := time.Duration(q.Submission.Spec.TimeLimit); {
	case f.Basis == forecast.BasisProgress && f.Reliable(), f.Basis == forecast.BasisSweep && f.Reliable() && f.Expected >= smokeTest:
		return f.High
	case c.reservation != nil && !f.Informative():
		return unknownClearance
	case c.reservation != nil && f.Expected < smokeTest:
		return max(f.High, smokeClearance)
	case c.reservation != nil:
		return f.High
	case limit > 0 && f.Informative():
		return max(f.High, limit/limitPerGap)
	}
	return never
}

// entryOf returns a pending experiment's entry for a claim.
func (rs *reserver) entryOf(c *claim, q *fsm.Queued) entry {
	spec := &q.Submission.Spec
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
		// A recently preempted experiment must not retake the slots that it was preempted for.
		if c.stoppable && (q.Class != fsm.ClassPreempted || c.reservation != nil || rs.s.now.Sub(q.QueuedAt) >= settleTime) {
			return byStopping
		}
	case c.gapFor(q) < c.forecastBy-rs.s.at:
		return byForecast
	}
	if c.pausable && rs.s.mayBorrow(q) {
		return byPausing
	}
	return barred
}

// entriesOf returns an experiment's entry for each claim so far. The entries are part of its need,
// so equal needs still get equal results.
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
	c.index = len(rs.claims)
	rs.claims = append(rs.claims, c)
	return c
}

func (n *need) entry(c *claim) entry {
	switch {
	case c.handover && c.experiment.ID == n.recipient:
		return unrestricted
	case c.index == closed:
		return barred
	case c.index >= len(n.entries): // the claim came later in the queue
		return unrestricted
	}
	return n.entries[c.index]
}

// entryTo returns the need's least certain entry among claims.
func (n *need) entryTo(claims []*claim) entry {
	worst := unrestricted
	for _, c := range claims {
		worst = max(worst, n.entry(c))
	}
	return worst
}

// barredBy returns the first of claims that bars the need, or nil if there is none.
func (n *need) barredBy(claims []*claim) *claim {
	for _, c := range claims {
		if n.entry(c) == barred {
			return c
		}
	}
	return nil
}

// owns reports whether the machine is currently reserved for the need's user.
func (n *need) owns(m *machine) bool {
	return len(m.reservations) > 0 && slices.ContainsFunc(m.reservations, func(c *claim) bool { return n.entry(c) == asOwner })
}

// claimReservations adds a claim for each reservation to its machines, and preempts work that
// blocks a due reservation. Preemption starts StopTime early, so that the machines are free in
// time.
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
		if a == nil { // started by a simulation, so newer than the reservation
			a = &fsm.Attempt{Experiment: r.experiment, Node: m.ID, Token: fsm.Token{RecoveryEpoch: c.reservation.Made.RecoveryEpoch + 1}}
		}
		if rs.s.timer.timed(r).limit > c.start && rs.s.view.Evicts(c.reservation, a) {
			rs.preempt(r, fsm.Preempt{Reservation: c.reservation.ID})
		}
	}
}
