package sched

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// resourceClaim withholds the cores and memory that a claim's experiment needs on one machine.
type resourceClaim struct {
	*claim
	// awaited are the runs whose end the experiment waits for. What they have reserved is its own
	// afterwards, so only the rest is withheld now.
	awaited []*run
}

// resources returns what the run has reserved on each of its machines.
func (r *run) resources() fsm.Resources { return r.batch.Spec.Resources() }

// reserveFor records a run's reservation, if it has one.
func (m *machine) reserveFor(r *run) {
	if !r.resources().IsZero() {
		m.reserving = append(m.reserving, r)
	}
}

// reservedWithout returns what the machine's runs have reserved, apart from some of them.
func (m *machine) reservedWithout(gone []*run) (sum fsm.Resources) {
	for _, r := range m.reserving {
		if !slices.Contains(gone, r) {
			sum = sum.Plus(r.resources())
		}
	}
	return sum
}

// claimedAgainst returns the claims for which binds is true. An experiment with several claims,
// such as the promised one, counts once.
func (m *machine) claimedAgainst(binds func(*claim) bool) (claims []resourceClaim) {
	for _, c := range m.resourceClaims {
		isCounted := slices.ContainsFunc(claims, func(o resourceClaim) bool { return o.experiment.ID == c.experiment.ID })
		if binds(c.claim) && !isCounted {
			claims = append(claims, c)
		}
	}
	return claims
}

func (n *need) isBarred(c *claim) bool { return n.entry(c) == barred }

// available returns what a run could reserve once some runs are gone, without delaying the
// experiments with claims. Each may start before the runs that the others await have ended.
func (m *machine) available(claims []resourceClaim, gone ...*run) fsm.Resources {
	least := m.leftBeside(nil, gone)
	lower := func(r fsm.Resources) {
		least = fsm.Resources{CPUs: min(least.CPUs, r.CPUs), Memory: min(least.Memory, r.Memory)}
	}
	for i := range claims {
		lower(m.leftBeside(claims[i:i+1], gone))
	}
	if len(claims) > 1 {
		lower(m.leftBeside(claims, gone))
	}
	return least
}

// leftBeside returns what is not reserved once the experiments with claims have started, and some
// other runs are gone.
func (m *machine) leftBeside(claims []resourceClaim, gone []*run) fsm.Resources {
	var claimed fsm.Resources
	for _, c := range claims {
		claimed = claimed.Plus(c.experiment.Submission.Spec.Resources())
		gone = slices.Concat(gone, c.awaited)
	}
	return m.Capacity.Minus(claimed.Plus(m.reservedWithout(gone)))
}

// shortOn returns the cores and memory that the need lacks on a machine now.
func (n *need) shortOn(m *machine) fsm.Resources {
	if n.resources.IsZero() {
		return fsm.Resources{}
	}
	return n.resources.Minus(m.available(m.claimedAgainst(n.isBarred)))
}

// takeResources books a new run's reservation on a machine. It returns the need's least certain
// entry among the claims whose cores or memory the run borrows; those claims then await its end.
func (n *need) takeResources(m *machine, r *run) entry {
	worst := unrestricted
	if len(m.resourceClaims) > 0 && !m.available(m.claimedAgainst(func(*claim) bool { return true })).Covers(n.resources) {
		for i := range m.resourceClaims {
			c := &m.resourceClaims[i]
			if e := n.entry(c.claim); e > unrestricted && e != barred {
				worst = max(worst, e)
				c.awaited = append(c.awaited, r)
			}
		}
	}
	m.reserveFor(r)
	return worst
}

// crowded reports whether reservations leave a run without one less than half of its usual share
// of a machine's memory. It may still start there, but would be the first to be stopped.
func (n *need) crowded(m *machine) bool {
	if n.resources.Memory > 0 || len(m.reserving) == 0 {
		return false
	}
	usual := m.Capacity.Memory / uint64(max(1, len(m.GPUs), n.gpus)) * uint64(n.gpus)
	if n.gpus == 0 {
		usual = m.Capacity.Memory / uint64(max(1, len(m.GPUs)+m.CPUSlots))
	}
	return m.Capacity.Minus(m.reservedWithout(nil)).Memory < usual/2
}

// noteShortage records whether a need that found no place could have slots but for cores or memory.
// Smaller reservations could then pass it forever.
func (pl *placer) noteShortage(n *need) {
	lacksSlots := n.gpus > pl.freeCards || (n.gpus == 0 && pl.freeSlots == 0)
	if n.resources.IsZero() || n.probed || lacksSlots {
		return
	}
	n.probed = true
	n.outsized = slices.ContainsFunc(pl.s.judgeAll(n), func(v match) bool { return v.fits() && v.onlyShort(n) })
}

// onlyShort reports whether the machine has the slots for a need, but not the cores or memory.
func (v match) onlyShort(n *need) bool { return !v.short.IsZero() && v.hasSlots(n) }

// runsToEnd returns a minimal set of runs whose end gives a need its cores and memory on a machine,
// preferring earlier candidates. It reports false if all of them are not enough.
func (n *need) runsToEnd(m *machine, candidates []*run) ([]*run, bool) {
	claims := m.claimedAgainst(n.isBarred)
	enough := func(gone []*run) bool { return m.available(claims, gone...).Covers(n.resources) }
	if !enough(candidates) {
		return nil, false
	}
	gone := slices.Clone(candidates)
	for i := range slices.Backward(gone) {
		if rest := slices.Delete(slices.Clone(gone), i, i+1); enough(rest) {
			gone = rest
		}
	}
	return gone, true
}

// withResources completes the slots that were chosen from all slots of one machine with a slot for
// the need's cores and memory. It counts only on runs that pass usable, in the given order, and
// returns nil if they hold too little.
func (rs *reserver) withResources(q *fsm.Queued, n *need, chosen, all []slot, usable func(slot) bool, order func(a, b slot) int) []slot {
	if n.resources.IsZero() {
		return chosen
	}
	m := chosen[0].machine
	var holders []slot
	for i := range m.reserving {
		if s := rs.slotOf(q, m, nil, m.reserving[i:i+1]); usable(s) {
			holders = append(holders, s)
		}
	}
	onChosen := runsOn(chosen)
	slices.SortStableFunc(holders, func(a, b slot) int {
		return cmp.Or(compareBool(slices.Contains(onChosen, b.runs[0]), slices.Contains(onChosen, a.runs[0])), order(a, b))
	})
	gone, enough := n.runsToEnd(m, runsOn(holders))
	if !enough {
		return nil
	}
	// The slots of those runs are freed anyway, so other slots need not be withheld.
	freed := func(s slot) bool {
		return len(s.runs) > 0 && !slices.ContainsFunc(s.runs, func(r *run) bool { return !slices.Contains(gone, r) })
	}
	slots := slices.DeleteFunc(slices.Clone(all), func(s slot) bool { return !freed(s) })
	slots = append(slots, slices.DeleteFunc(slices.Clone(chosen), freed)...)
	s := rs.slotOf(q, m, nil, gone)
	s.resources = true
	return append(slots[:len(chosen)], s)
}

func runsOn(slots []slot) (runs []*run) {
	for _, s := range slots {
		runs = append(runs, s.runs...)
	}
	return runs
}

// tooSmall returns why a machine could not make the need's reservation even if it were empty, or
// the zero message if it could.
func (n *need) tooSmall(m *machine) (obstacle, message.Message) {
	switch {
	case m.Capacity.Covers(n.resources):
		return unclassified, message.Message{}
	case m.Capacity.IsZero():
		return unknownCapacity, message.New("plan.node_no_capacity")
	}
	return unclassified, message.New("plan.node_too_small", "resources", amountOf(m.Capacity, n.resources.Minus(m.Capacity), false))
}

// noneLargeEnough explains that the need's reservation exceeds every machine that runs experiments.
// It returns the zero message if it does not.
func (n *need) noneLargeEnough(matches []match) message.Message {
	var closest *machine
	for _, v := range matches {
		switch {
		case v.NoExec:
		case v.Capacity.IsZero() || v.Capacity.Covers(n.resources):
			return message.Message{}
		case closest == nil || n.part(v.Capacity) > n.part(closest.Capacity):
			closest = v.machine
		}
	}
	if closest == nil {
		return message.Message{}
	}
	return message.New("plan.no_node_large_enough", "node", closest.Name, "resources", amountOf(closest.Capacity, n.resources, false))
}

// part returns the fraction of the need's reservation that r covers, by its scarcer resource.
func (n *need) part(r fsm.Resources) float64 {
	part := 1.0
	if n.resources.CPUs > 0 {
		part = min(part, float64(r.CPUs)/float64(n.resources.CPUs))
	}
	if n.resources.Memory > 0 {
		part = min(part, float64(r.Memory)/float64(n.resources.Memory))
	}
	return part
}

// holdersOf returns the experiments that have reserved or claimed what a machine is short of.
func (n *need) holdersOf(v match) (running, waiting []uint64) {
	for _, r := range v.reserving {
		if has := r.resources(); (v.short.CPUs > 0 && has.CPUs > 0) || (v.short.Memory > 0 && has.Memory > 0) {
			running = append(running, r.experiment)
		}
	}
	for _, c := range v.claimedAgainst(n.isBarred) {
		waiting = append(waiting, c.experiment.ID)
	}
	return running, waiting
}

// shortage describes what a machine has left of the resources that it is short of, and why.
func (n *need) shortage(v match) message.Message {
	var uses []message.Message
	running, waiting := n.holdersOf(v)
	if len(running) > 0 {
		uses = append(uses, message.New("plan.resources_held", "experiments", numbered(running)))
	}
	if len(waiting) > 0 {
		uses = append(uses, message.New("plan.resources_kept", "experiments", numbered(waiting)))
	}
	left := message.New("plan.resources_left", "resources", amountOf(n.resources.Minus(v.short), v.short, false))
	return message.New("plan.with_uses", "status", left, "uses", uses)
}

// amountOf describes those fields of r that are set in which. Requests are rounded up and offers
// down, so that an insufficient offer never reads like the request.
func amountOf(r, which fsm.Resources, up bool) message.Message {
	cores := message.New("plan.cores", "count", r.CPUs)
	memory := message.New("plan.host_memory", "size", bytesize.MemoryBound(r.Memory, up))
	switch {
	case which.Memory == 0:
		return cores
	case which.CPUs == 0:
		return memory
	}
	return message.New("plan.cores_and_memory", "cores", cores, "memory", memory)
}
