package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// grade orders cards that can be given: idle ones, those on which nobody would preempt it, then the most free memory in whole GiB.
func (n *need) grade(a, b *card) int {
	if a.plain() && b.plain() && a.tier == b.tier && a.free == b.free {
		return 0
	}
	return cmp.Or(cmp.Compare(a.rank(), b.rank()), compareBool(n.atRisk(a), n.atRisk(b)), cmp.Compare(len(a.runs), len(b.runs)),
		cmp.Compare((b.free+gib/2)/gib, (a.free+gib/2)/gib))
}

func (n *need) atRisk(c *card) bool {
	return n.entryTo(c.claims) == byStopping || n.entryTo(c.on.reservations) > byLimit
}

// better is grade, and then the free memory exactly. Cards of one machine are compared in the order of their indexes by a stable sort.
func (n *need) better(a, b *card) int { return cmp.Or(n.grade(a, b), cmp.Compare(b.free, a.free)) }

// judgeAll judges all machines, and rules out the one to avoid, and those that fail such work, as long as others could serve.
func (s *survey) judgeAll(n *need) []verdict {
	verdicts := make([]verdict, 0, len(s.machines))
	others := 0
	for _, m := range s.machines {
		v := n.judge(m)
		if v.fits() && m.ID != n.avoid && n.faults[m.ID] == nil {
			others++
		}
		verdicts = append(verdicts, v)
	}
	if others < n.nodes {
		return verdicts
	}
	for i := range verdicts {
		v := &verdicts[i]
		f := n.faults[v.ID]
		fits := v.fits()
		switch {
		case !fits:
		case f != nil && v.ID == n.avoid:
			v.unfit = message.New("plan.node_faulty_again", "reason", f.Why(s.view))
		case f != nil && f.Until.After(s.now):
			v.unfit = message.New("plan.node_faulty", "reason", f.Why(s.view), "delay", seconds(f.Until.Sub(s.now)))
		case f != nil && v.tries:
			v.unfit = message.New("plan.node_faulty_tries", "reason", f.Why(s.view))
		case n.strictly && v.ID == n.avoid:
			v.unfit, v.avoided = message.New("plan.node_avoided"), true
		}
		v.faulty = fits && !v.fits() && !v.avoided
	}
	return verdicts
}

// shortlist is among how many of the best machines, beyond those that it needs, an experiment chooses by its run time.
const shortlist = 15

// pick gives the machines that take an experiment now, in the order of their names; nil if not as many can as it needs.
func (p *pass) pick(q *fsm.Queued, n *need) []verdict {
	offers := p.bestOffers(n, n.nodes+shortlist)
	if len(offers) < n.nodes {
		return nil
	}
	type choice struct {
		*verdict
		misfit time.Duration
	}
	choices := make([]choice, 0, shortlist+1)
	for _, v := range offers {
		choices = append(choices, choice{v, p.misfit(q, n, v)})
	}
	prefer := func(a, b choice) int {
		if c := n.prefer(a.verdict, b.verdict); c != 0 {
			return c
		}
		if a.misfit != b.misfit {
			return cmp.Compare(a.misfit, b.misfit)
		}
		return cmp.Or(n.tighter(a.verdict, b.verdict), byName(a.machine, b.machine))
	}
	if n.nodes == 1 {
		return []verdict{*slices.MinFunc(choices, prefer).verdict}
	}
	slices.SortFunc(choices, prefer)
	var best []verdict
	for _, c := range choices[:n.nodes] {
		best = append(best, *c.verdict)
	}
	slices.SortFunc(best, func(a, b verdict) int { return byName(a.machine, b.machine) })
	return best
}

// bestOffers gives at most so many of the best machines that can take a need now. All are judged once, and then only those again that have
// changed: within a pass a machine can only get worse.
func (p *pass) bestOffers(n *need, most int) []*verdict {
	if n.offers == nil || n.avoids() {
		n.offers = p.offers(n)
	}
	for i := 0; i < min(most, len(n.offers)); {
		v := n.offers[i]
		if v.judged == v.changes {
			i++
			continue
		}
		if *v = n.judge(v.machine); !v.enough(n) {
			copy(n.offers[1:], n.offers[:i])
			n.offers = n.offers[1:]
			continue
		}
		for j := i; j+1 < len(n.offers) && n.prefer(n.offers[j], n.offers[j+1]) > 0; j++ {
			n.offers[j], n.offers[j+1] = n.offers[j+1], n.offers[j]
		}
	}
	return n.offers[:min(most, len(n.offers))]
}

func (p *pass) offers(n *need) []*verdict {
	var verdicts []verdict
	if n.avoids() || n.gpus == 0 {
		verdicts = p.judgeAll(n)
	} else {
		p.withRoom = slices.DeleteFunc(p.withRoom, func(m *machine) bool { return m.room == 0 })
		verdicts = make([]verdict, 0, len(p.withRoom))
		for _, m := range p.withRoom {
			if m.room >= n.gpus {
				verdicts = append(verdicts, n.judge(m))
			}
		}
	}
	offers := make([]*verdict, 0, len(verdicts))
	for i := range verdicts {
		if verdicts[i].enough(n) {
			offers = append(offers, &verdicts[i])
		}
	}
	slices.SortStableFunc(offers, func(a, b *verdict) int { return cmp.Or(n.prefer(a, b), n.tighter(a, b)) })
	return offers
}

func byName(a, b *machine) int { return cmp.Compare(a.place, b.place) }

// prefer compares two machines that can both take the need; negative means a.
func (n *need) prefer(a, b *verdict) int {
	if n.avoids() {
		if c := cmp.Or(compareBool(n.faults[a.ID] != nil, n.faults[b.ID] != nil), compareBool(a.ID == n.avoid, b.ID == n.avoid)); c != 0 {
			return c
		}
	}
	if c := compareBool(n.owns(b.machine), n.owns(a.machine)); c != 0 {
		return c
	}
	switch n.gpus {
	case 0:
		return cmp.Or(cmp.Compare(b.cpuSlots, a.cpuSlots), cmp.Compare(a.cpu, b.cpu))
	case 1:
		return n.grade(a.give[0], b.give[0])
	}
	// The worst card that would be used decides: four idle cards beat three idle and a foreign one.
	x, y := a.give[n.gpus-1], b.give[n.gpus-1]
	if x.plain() && y.plain() {
		return cmp.Compare(x.tier, y.tier)
	}
	return cmp.Or(cmp.Compare(x.tier, y.tier), compareBool(n.atRisk(x), n.atRisk(y)))
}

// misfit says how badly an experiment's end fits that of the work on a machine. Runs that end together leave a whole machine free for a
// large one, while one long run on each machine blocks them all. Best is to end just before the others, and next to end soon after them.
func (p *pass) misfit(q *fsm.Queued, n *need, v *verdict) time.Duration {
	if n.gpus == 0 || q.Forecast.Basis == fsm.BasisNone || p.limits.NoGrouping {
		return 0
	}
	if !v.timed {
		v.busyUntil, v.timed = p.busyUntil(v.machine), true
	}
	longer := p.at + q.Forecast.Expected - v.busyUntil
	if longer > 0 {
		return never + longer
	}
	return -longer
}

// tighter decides between machines that are otherwise equal. Several GPUs go where fewest are left over, which leaves the roomier machine
// whole for the next large experiment.
func (n *need) tighter(a, b *verdict) int {
	if n.gpus == 1 {
		return cmp.Compare(b.give[0].free, a.give[0].free)
	}
	return cmp.Compare(len(a.give), len(b.give))
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// take books the slots of an experiment in the survey.
func (p *pass) take(q *fsm.Queued, n *need, on []verdict) Assignment {
	r := &run{experiment: q.ID, batch: q.Submission, gpus: n.gpusAtOnce(), start: p.at}
	p.setEnd(r, p.at, q.Forecast)
	p.runs = append(p.runs, r)
	slots, entered := make([]fsm.Slot, len(on)), unrestricted
	for i, v := range on {
		slots[i].Node, v.tries = v.ID, v.tries || n.faults[v.ID] != nil
		v.changes++
		if n.gpus == 0 {
			for _, c := range v.slotClaims {
				if e := n.entry(c); e != barred && v.freeSlots() <= len(v.slotClaims) {
					entered = max(entered, e)
				}
			}
			v.onCPU = append(v.onCPU, r)
			p.freeSlots--
		}
		for _, c := range v.asked {
			if !slices.Contains(v.give[:n.gpus], c) {
				continue
			}
			c.runs, slots[i].GPUs, entered = append(c.runs, r), append(slots[i].GPUs, c.UUID), max(entered, n.entryTo(c.claims))
			if r.share = n.shareOn(c); r.share == 0 {
				p.freeCards--
				v.room--
			}
		}
	}
	if p.view.Version() >= fsm.VersionOfScheduling {
		r.backfill = backfillOf(entered)
	}
	p.packed = p.packed || r.share > 0
	a := Assignment{Experiment: q.ID, Node: slots[0].Node, GPUs: slots[0].GPUs, Backfill: r.backfill, Share: r.share}
	a.Others = append(a.Others, slots[1:]...)
	return a
}

// nearest gives the machines in the order of how much they can give of what is asked of each; equals by name.
func nearest(n *need, fit []verdict) []verdict {
	fit = slices.Clone(fit)
	slices.SortStableFunc(fit, func(a, b verdict) int { return cmp.Compare(b.has(n), a.has(n)) })
	return fit
}
