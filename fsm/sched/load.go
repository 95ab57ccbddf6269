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
	r.experiment = p.Experiment
	r.batch = p.Batch
	r.attempt = a
	if !p.Ordinary {
		r.share = a.Share
		r.backfill = a.Backfill
		r.stopping = !a.Preempting.IsZero()
		r.assigned = a.State == fsm.AttemptAssigned
		r.borrowed = a.Borrowed
		r.overtook = a.Overtook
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
	s.runs = append(s.runs, r)
	s.spareRuns = s.spareRuns[1:]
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
	all := make([]card, len(m.GPUs))
	cards := make([]*card, len(m.GPUs))
	runs := make([]*run, len(m.GPUs))
	for i := range m.GPUs {
		g := &m.GPUs[i]
		c := &all[i]
		c.GPU = g
		c.on = m
		c.total = g.Memory
		c.state = notReported
		c.runs = runs[i : i : i+1]
		at := i // machines report their GPUs in inventory order
		if i >= len(m.reported) || m.reported[i].UUID != g.UUID {
			at = slices.IndexFunc(m.reported, func(x GPUHealth) bool { return x.UUID == g.UUID })
		}
		if at >= 0 {
			c.measure(&m.reported[at])
		}
		cards[i] = c
		m.hasInstances = m.hasInstances || c.instance()
	}
	slices.SortStableFunc(cards, func(a, b *card) int { return cmp.Compare(a.Index, b.Index) })
	m.cards = cards
}

func (c *card) measure(h *GPUHealth) {
	c.state = cmp.Or(h.State, "without a state")
	c.foreignUser = h.ForeignUser
	c.astray = h.Astray
	c.total = cmp.Or(h.MemoryTotal, c.Memory)
	c.shared = h.Shared
	c.exclusive = h.Exclusive
	c.free = c.total - min(h.MemoryUsed, c.total)
	c.foreign = h.Foreign
	c.foreignMemory = h.ForeignMemory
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
