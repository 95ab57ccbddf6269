package sched

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// loadAll builds the machines' GPUs and places the open attempts on them and on CPU slots. With
// skipFull it skips machines that have no free capacity. In a large cluster with a queue that is
// nearly all of them, and a plan inspects only a few.
func (s *survey) loadAll(skipFull bool) {
	var parts []fsm.OpenPart // of one node
	flush := func() {
		if len(parts) == 0 {
			return
		}
		m := s.byID[parts[0].Node]
		if m != nil && skipFull && fills(parts, m) {
			m.full = true
			for i := range parts {
				s.countNotLoaded(&parts[i], 1)
			}
			return
		}
		if m != nil {
			m.addCards()
		}
		for i := range parts {
			s.addPart(&parts[i], m)
		}
	}
	for p := range s.view.OpenParts() {
		if len(parts) > 0 && parts[0].Node != p.Node {
			flush()
			parts = parts[:0]
		}
		parts = append(parts, p)
	}
	flush()
	for _, m := range s.machines {
		if !m.full && m.cards == nil {
			m.addCards()
		}
	}
	for _, m := range s.machines {
		s.addFormerHolders(m)
	}
}

// holding is the number of GPUs that a workload holds, with one of its batches.
type holding struct {
	batch *fsm.Batch
	gpus  int64
}

func (s *survey) countNotLoaded(p *fsm.OpenPart, sign int64) {
	if s.notLoaded == nil {
		return
	}
	h := s.notLoaded[p.Workload]
	if h == nil {
		h = &holding{batch: p.Batch}
		s.notLoaded[p.Workload] = h
	}
	h.gpus += sign * int64(len(p.GPUs))
}

// fills reports whether attempts hold all GPUs of a machine and affect a plan in no other way.
func fills(parts []fsm.OpenPart, m *machine) bool {
	held := 0
	for i := range parts {
		p := &parts[i]
		if !p.Ordinary || p.Throttled || !p.Within(m.Node) {
			return false
		}
		held += len(p.GPUs)
	}
	return held == len(m.GPUs)
}

// load returns m with its GPUs and runs populated. A plan must call it before reading them.
func (s *survey) load(m *machine) *machine {
	if m.full {
		m.full = false
		m.addCards()
		for p := range s.view.OpenPartsOn(m.ID) {
			s.countNotLoaded(&p, -1)
			s.addPart(&p, m)
		}
	}
	return m
}

// addPart adds the slots that an attempt holds on one machine. m is nil if the machine was removed.
func (s *survey) addPart(p *fsm.OpenPart, m *machine) {
	r := s.runOf(p)
	r.gpus += int64(len(p.GPUs))
	if m == nil {
		return
	}
	m.reserveFor(r)
	if len(p.GPUs) == 0 {
		m.onCPU = append(m.onCPU, r)
	}
	for _, uuid := range p.GPUs {
		if c := m.card(uuid); c != nil {
			c.runs = append(c.runs, r)
		}
	}
}

func (s *survey) runOf(p *fsm.OpenPart) *run {
	a := p.Attempt
	if !p.Ordinary && s.gangs[a] != nil {
		return s.gangs[a]
	}
	r := s.newRun()
	r.experiment, r.batch, r.attempt = p.Experiment, p.Batch, a
	if !p.Ordinary {
		r.share, r.backfill, r.stopping, r.assigned = a.Share, a.Backfill, !a.Preempting.IsZero(), a.State == fsm.AttemptAssigned
		r.borrowed, r.overtook = a.Borrowed, a.Overtook
		if a.Pause != nil && (a.Pause.Committed() || !r.stopping) {
			r.request = request{waiter: a.Pause.For, made: min(0, a.Pause.At.Sub(s.began))}
		}
		if len(a.Gang) > 0 {
			s.gangs[a] = r
		}
	}
	return r
}

// newRun adds an empty run.
func (s *survey) newRun() *run {
	if len(s.spareRuns) == 0 {
		s.spareRuns = make([]run, 1+len(s.runs)/4)
	}
	r := &s.spareRuns[0]
	s.runs, s.spareRuns = append(s.runs, r), s.spareRuns[1:]
	return r
}

// addFormerHolders handles a machine that has rejoined under a new ID. It has the same GPUs, which
// attempts under its old ID may still hold.
func (s *survey) addFormerHolders(m *machine) {
	for _, c := range m.cards {
		if len(c.runs) > 0 {
			continue
		}
		for _, a := range s.view.Holders(c.UUID) {
			if former := s.byID[a.Node]; former != nil {
				s.load(former)
			}
			c.runs = append(c.runs, s.runs[slices.IndexFunc(s.runs, func(r *run) bool { return r.attempt == a })])
		}
	}
}

// notReported is the state of a GPU that its machine does not report.
const notReported = "not reported"

func (m *machine) addCards() {
	all, cards, runs := make([]card, len(m.GPUs)), make([]*card, len(m.GPUs)), make([]*run, len(m.GPUs))
	for i := range m.GPUs {
		g, c := &m.GPUs[i], &all[i]
		c.GPU, c.on, c.total, c.state, c.runs = g, m, g.Memory, notReported, runs[i:i:i+1]
		at := i // machines report their GPUs in inventory order
		if i >= len(m.reported) || m.reported[i].UUID != g.UUID {
			at = slices.IndexFunc(m.reported, func(x GPUHealth) bool { return x.UUID == g.UUID })
		}
		if at >= 0 {
			c.measure(&m.reported[at])
		}
		cards[i], m.hasInstances = c, m.hasInstances || c.instance()
	}
	slices.SortStableFunc(cards, func(a, b *card) int { return cmp.Compare(a.Index, b.Index) })
	m.cards = cards
}

func (c *card) measure(h *GPUHealth) {
	c.state, c.foreignUser, c.astray = cmp.Or(h.State, "without a state"), h.ForeignUser, h.Astray
	c.total, c.shared, c.exclusive = cmp.Or(h.MemoryTotal, c.Memory), h.Shared, h.Exclusive
	c.free = c.total - min(h.MemoryUsed, c.total)
	c.foreign, c.foreignMemory = h.Foreign, h.ForeignMemory
	if c.on.avoidOutside {
		c.outside = h.Outside
	}
	switch {
	case c.foreign || c.outside != nil:
		c.tier = tierForeign
	case h.Utilization > idleUse || (h.MemoryUsed > c.total/100*idleMemory && !h.Shared):
		c.tier = tierInUse
	}
}
