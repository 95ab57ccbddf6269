package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// batch is one submission as a pass sees it; its experiments share all of it.
type batch struct {
	id      uint64
	spec    *fsm.Spec
	need    *need             // of the last of its experiments that had no attempt yet
	faults  map[string]*Fault // of machines that fail it, by node ID
	running []uint64          // its experiments that run, those of this plan included
	parents []uint64          // not completed yet
	lost    uint64            // a parent that can never complete, so that it can never start; 0 for none
	// allowances are the limits of its person and its project.
	allowances []*allowance
	// stuck is set once one of its experiments, as it was submitted, has found no slot or a limit used up.
	stuck bool
}

func (b *batch) full() bool { return b.spec.MaxParallel > 0 && len(b.running) >= b.spec.MaxParallel }

func (p *pass) needOf(b *batch, q *fsm.Queued) *need {
	e, entries := q.Experiment, p.entriesOf(q)
	if (q.Ordinary || e.Attempts == 0) && b.need != nil && b.need.entries == entries {
		return b.need
	}
	k := p.keyOf(b.spec)
	k.entries, k.share, k.leastMemory = entries, p.shareOf(q, &k), e.LeastMemory
	if e.Attempts == 0 {
		b.need = p.intern(k, b, nil)
		return b.need
	}
	if e.AvoidNode != "" {
		k.avoid, k.strictly = e.AvoidNode, e.NotBefore.Add(p.limits.AvoidFor).After(p.now)
	}
	lacks := p.lacksOf(e)
	for _, id := range sortedKeys(lacks) {
		k.lackText += id + lacks[id].Reason.Encode()
	}
	return p.intern(k, b, lacks)
}

// lacksOf gives the machines that lacked something lately. Later they are tried again: somebody may have brought it there.
func (p *pass) lacksOf(e *fsm.Experiment) map[string]fsm.Lack {
	lacks := map[string]fsm.Lack{}
	for _, l := range e.Lacks {
		if again := l.At.Add(p.limits.AvoidFor); again.After(p.now) {
			lacks[l.Node] = l
			p.wake(again)
		}
	}
	return lacks
}

func (p *pass) intern(k needKey, b *batch, lacks map[string]fsm.Lack) *need {
	k.faultText = faultText(b.faults)
	if p.lastNeed != nil && p.lastNeed.needKey == k {
		return p.lastNeed
	}
	n := p.needs[k]
	if n == nil {
		n = newNeed(p.view, k, b.spec)
		n.faults, n.lacks = b.faults, lacks
		p.needs[k] = n
	}
	p.lastNeed = n
	return n
}

func newNeed(v fsm.View, k needKey, spec *fsm.Spec) *need {
	n := &need{needKey: k, where: spec.Where}
	if k.gpus > 0 {
		n.indexes = indexesOf(spec.Device)
	}
	if k.node == "" {
		return n
	}
	if named := v.FindNode(k.node); named != nil {
		n.nodeID = named.ID
	}
	return n
}

func (p *pass) batchOf(stored *fsm.Batch) *batch {
	if p.lastBatch != nil && p.lastBatch.id == stored.ID {
		return p.lastBatch
	}
	b := p.batches[stored.ID]
	if b == nil {
		b = p.newBatch(stored)
	}
	p.lastBatch = b
	return b
}

func (p *pass) newBatch(stored *fsm.Batch) *batch {
	id, spec := stored.ID, &stored.Spec
	b := &batch{id: id, spec: spec, allowances: p.allowancesOf(stored.User, spec.ProjectName()), running: p.siblings[id], faults: p.faultsWith(id, spec)}
	b.parents, b.lost = p.view.Waits(spec)
	b.parents = slices.DeleteFunc(b.parents, func(id uint64) bool { return p.ended[id] && !slices.Contains(spec.AfterFailure, id) })
	if stored.Count > 1 { // else nobody asks for it again
		p.batches[id] = b
	}
	return b
}

// lostParent says why a batch can never start.
func (p *pass) lostParent(b *batch) message.Message {
	switch e := p.view.Experiment(b.lost); {
	case e == nil:
		return message.New("plan.dependency_not_found", "experiment", b.lost)
	case e.Status == fsm.Failed:
		return message.New("plan.dependency_failed", "experiment", b.lost)
	case e.Outcome() == fsm.Completed:
		return message.New("plan.dependency_completed", "experiment", b.lost)
	}
	return message.New("plan.dependency_cancelled", "experiment", b.lost)
}
