package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// placer chooses the machines and GPUs for an experiment that can start now, and books them.
type placer struct {
	s *survey
	// freeCards and freeSlots bound what is left to give, and withRoom has the machines of those cards, so a full cluster costs little to plan.
	freeCards, freeSlots int
	withRoom             []*machine
}

func newPlacer(s *survey) placer {
	pl := placer{s: s}
	for _, m := range s.machines {
		if !m.out.IsZero() {
			continue
		}
		pl.freeSlots += m.freeSlots()
		m.room = 0
		for _, c := range m.cards {
			if (len(c.runs) == 0 || c.runs[0].share > 0) && c.state == StateOK {
				m.room++
			}
		}
		if pl.freeCards += m.room; m.room > 0 {
			pl.withRoom = append(pl.withRoom, m)
		}
	}
	return pl
}

func (pl *placer) find(q *fsm.Queued, n *need) []match {
	if n.full = n.full || n.gpus*n.nodes > pl.freeCards || n.gpus == 0 && n.nodes > pl.freeSlots; n.full {
		return nil
	}
	on := pl.pick(q, n)
	n.full = on == nil
	return on
}

// score packs criteria into one number, the weightiest first; a smaller score is better. A plan for a large cluster compares machines a
// hundred thousand times, and one number is far cheaper to compare than the cards behind it.
type score uint64

// then adds a criterion of so many bits that decides among equals.
func (s score) then(value uint64, bits int) score { return s<<bits | score(min(value, 1<<bits-1)) }

// thenMost adds one of which more is better.
func (s score) thenMost(value uint64, bits int) score {
	return s.then(1<<bits-1-min(value, 1<<bits-1), bits)
}

// unless adds a drawback.
func (s score) unless(drawback bool) score {
	if drawback {
		return s.then(1, 1)
	}
	return s.then(0, 1)
}

// grade adds how good a card is that can be given: idle, one on which nobody would preempt it, then the most free memory in whole GiB.
func (n *need) grade(s score, c *card) score {
	return s.then(uint64(c.rank()), 2).unless(n.atRisk(c)).then(uint64(len(c.runs)), 8).thenMost((c.free+gib/2)/gib, 32)
}

func (n *need) atRisk(c *card) bool {
	return n.entryTo(c.claims) > byForecast || n.entryTo(c.on.reservations) > byLimit
}

// better is grade, and then the free memory exactly. Cards of one machine are compared in the order of their indexes by a stable sort.
func (n *need) better(a, b *card) int {
	if a.tier != b.tier || !a.plain() || !b.plain() {
		if c := cmp.Compare(n.grade(0, a), n.grade(0, b)); c != 0 {
			return c
		}
	}
	return cmp.Compare(b.free, a.free)
}

// judgeAll judges all machines, and rules out the one to avoid, and those that fail such work, as long as others could serve.
func (s *survey) judgeAll(n *need) []match {
	matches := make([]match, 0, len(s.machines))
	others := 0
	for _, m := range s.machines {
		v := s.judge(n, m)
		if v.eligible() && m.ID != n.avoid && n.faults[m.ID] == nil {
			others++
		}
		matches = append(matches, v)
	}
	if others < n.nodes || n.stayHome(matches) {
		return matches
	}
	for i := range matches {
		v := &matches[i]
		f := n.faults[v.ID]
		before := v.unfit
		switch {
		case !v.eligible():
		case f != nil && v.ID == n.avoid:
			v.unfit = message.New("plan.node_faulty_again", "reason", f.Why(s.view))
		case f != nil && f.Until.After(s.now):
			v.unfit = message.New("plan.node_faulty", "reason", f.Why(s.view), "delay", coarse(f.Until.Sub(s.now)))
		case f != nil && v.tries:
			v.unfit = message.New("plan.node_faulty_tries", "reason", f.Why(s.view))
		case n.strictly && v.ID == n.avoid:
			v.unfit, v.avoided = message.New("plan.node_avoided"), true
		}
		if v.unfit != before {
			v.faulty, v.lacking = !v.avoided, noShortage
		}
	}
	return matches
}

// stayHome rules out the other machines if the need stays on its home and that can serve.
func (n *need) stayHome(matches []match) bool {
	home := slices.IndexFunc(matches, func(v match) bool { return n.stays && v.ID == n.home })
	if home < 0 || !matches[home].eligible() || n.faults[n.home] != nil {
		return false
	}
	for i := range matches {
		if v := &matches[i]; i != home && v.eligible() {
			v.unfit, v.lacking = message.New("plan.node_lacks_output", "node", matches[home].Name), noShortage
			v.obstacle = lacksOutput
		}
	}
	return true
}

// shortlist is among how many of the best machines, beyond those that it needs, an experiment chooses by its run time.
const shortlist = 15

// offer is a machine that can take a need now.
type offer struct {
	match
	// score says how well. Among equals, an experiment goes by misfit, then by the least surplus, then by name.
	score   score
	surplus int64
	// busyUntil is runTimer.busyUntil of the machine, once timed is set.
	busyUntil time.Duration
	timed     bool
}

func (n *need) offerOf(v match) offer {
	o := offer{match: v, surplus: int64(len(v.give))}
	if n.avoids() {
		o.score = o.score.unless(n.faults[v.ID] != nil).unless(v.ID == n.avoid || n.home != "" && !n.isHome(v.ID))
	}
	// A machine whose memory others have reserved is better only than a GPU with a foreign process.
	foreign := n.gpus > 0 && v.give[n.gpus-1].tier == tierForeign
	switch o.score = o.score.unless(!n.owns(v.machine)).unless(foreign).unless(n.crowded(v.machine)); n.gpus {
	case 0:
		o.score = o.score.thenMost(uint64(v.cpuSlots), 24).then(uint64(max(0, v.cpu)*(1<<30)), 32)
	case 1:
		o.score, o.surplus = n.grade(o.score, v.give[0]), -int64(v.give[0].free)
	default:
		// The worst card that would be used decides: four idle cards beat three idle and a foreign one. Then they go where fewest are left over,
		// which leaves the roomier machine whole for the next large experiment.
		worst := v.give[n.gpus-1]
		o.score = o.score.then(uint64(worst.tier), 2).unless(n.atRisk(worst))
	}
	return o
}

// pick gives the machines that take an experiment now, in the order of their names; nil if not as many can as it needs.
func (pl *placer) pick(q *fsm.Queued, n *need) []match {
	offers := pl.bestOffers(n, n.nodes+shortlist)
	if len(offers) < n.nodes {
		return nil
	}
	prefer := func(a, b *offer) int {
		if a.score != b.score {
			return cmp.Compare(a.score, b.score)
		}
		if x, y := pl.misfit(q, n, a), pl.misfit(q, n, b); x != y {
			return cmp.Compare(x, y)
		}
		if a.surplus != b.surplus {
			return cmp.Compare(a.surplus, b.surplus)
		}
		return byName(a.machine, b.machine)
	}
	if n.nodes == 1 {
		return []match{slices.MinFunc(offers, prefer).match}
	}
	var best []match
	for _, o := range slices.SortedFunc(slices.Values(offers), prefer)[:n.nodes] {
		best = append(best, o.match)
	}
	slices.SortFunc(best, func(a, b match) int { return byName(a.machine, b.machine) })
	return best
}

// bestOffers gives at most so many of the best machines that can take a need now. All are judged once, and then only those again that have
// changed: within a pass a machine can only get worse.
func (pl *placer) bestOffers(n *need, most int) []*offer {
	if n.offers == nil || n.avoids() {
		n.offers = pl.offers(n)
	}
	for i := 0; i < min(most, len(n.offers)); {
		o := n.offers[i]
		if o.judged == o.changes {
			i++
			continue
		}
		v := pl.s.judge(n, o.machine)
		if !v.enough(n) {
			copy(n.offers[1:], n.offers[:i])
			n.offers = n.offers[1:]
			continue
		}
		*o = n.offerOf(v)
		for j := i; j+1 < len(n.offers) && o.score > n.offers[j+1].score; j++ {
			n.offers[j], n.offers[j+1] = n.offers[j+1], n.offers[j]
		}
	}
	return n.offers[:min(most, len(n.offers))]
}

func (pl *placer) offers(n *need) []*offer {
	var all []offer
	add := func(v match) {
		if v.enough(n) {
			all = append(all, n.offerOf(v))
		}
	}
	if n.avoids() || n.gpus == 0 {
		for _, v := range pl.s.judgeAll(n) {
			add(v)
		}
	} else {
		pl.withRoom = slices.DeleteFunc(pl.withRoom, func(m *machine) bool { return m.room == 0 })
		all = make([]offer, 0, len(pl.withRoom))
		for _, m := range pl.withRoom {
			if m.room >= n.gpus {
				add(pl.s.judge(n, m))
			}
		}
	}
	offers := make([]*offer, len(all))
	for i := range all {
		offers[i] = &all[i]
	}
	slices.SortStableFunc(offers, func(a, b *offer) int { return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.surplus, b.surplus)) })
	return offers
}

func byName(a, b *machine) int { return cmp.Compare(a.place, b.place) }

// misfit says how badly an experiment's end fits that of the work on a machine. Runs that end together leave a whole machine free for a
// large one, while one long run on each machine blocks them all. Best is to end just before the others, and next to end soon after them.
// A run of unknown length goes where the work ends last.
func (pl *placer) misfit(q *fsm.Queued, n *need, o *offer) time.Duration {
	if n.gpus == 0 || pl.s.limits.NoGrouping {
		return 0
	}
	if !o.timed {
		o.busyUntil, o.timed = pl.s.timer.busyUntil(o.machine), true
	}
	if !q.Forecast.Informative() && q.Submission.Spec.TimeLimit == 0 {
		return never - o.busyUntil
	}
	longer := pl.s.at + q.Forecast.Expected - o.busyUntil
	if longer > 0 {
		return never + longer
	}
	return -longer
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
func (pl *placer) take(q *fsm.Queued, n *need, on []match) Assignment {
	r := pl.s.newRun()
	r.experiment, r.batch, r.gpus, r.start = q.ID, q.Submission, n.gpusAtOnce(), pl.s.at
	r.queued = q
	pl.s.timer.setEnd(r, pl.s.at, q.Forecast)
	slots, entered := make([]fsm.Slot, len(on)), unrestricted
	for i, v := range on {
		slots[i].Node, v.tries = v.ID, v.tries || n.faults[v.ID] != nil
		v.changes++
		entered = max(entered, n.takeResources(v.machine, r))
		slots[i].GPUs = slices.Grow(slots[i].GPUs, n.gpus)
		if n.gpus == 0 {
			for _, c := range v.slotClaims {
				if e := n.entry(c); e != barred && v.freeSlots() <= len(v.slotClaims) {
					entered = max(entered, e)
				}
			}
			v.onCPU = append(v.onCPU, r)
			pl.freeSlots--
		}
		for _, c := range v.asked {
			if !slices.Contains(v.give[:n.gpus], c) {
				continue
			}
			c.runs, slots[i].GPUs, entered = append(c.runs, r), append(slots[i].GPUs, c.UUID), max(entered, n.entryTo(c.claims))
			if r.share = n.shareOn(c); r.share == 0 {
				pl.freeCards--
				v.room--
			}
		}
	}
	r.backfill = backfillOf(entered)
	pl.s.packed = pl.s.packed || r.share > 0
	a := Assignment{Experiment: q.ID, Node: slots[0].Node, GPUs: slots[0].GPUs, Backfill: r.backfill, Share: r.share}
	a.Others = append(a.Others, slots[1:]...)
	return a
}

// nearest gives the machines in the order of how much they can give of what is asked of each; equals by name.
func nearest(n *need, fit []match) []match {
	fit = slices.Clone(fit)
	slices.SortStableFunc(fit, func(a, b match) int {
		return cmp.Or(cmp.Compare(b.has(n), a.has(n)), compareBool(b.short.IsZero(), a.short.IsZero()))
	})
	return fit
}
