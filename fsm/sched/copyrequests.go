package sched

import (
	"iter"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// usersOfTrees returns, for each tree that some machine lacks, the pending experiments that need
// it, without repeating equal neighbors. Placing the experiments from queue[last] on would neither
// start a copy nor explain one.
func (p *pass) usersOfTrees(queue []*fsm.Queued) (users map[string][]*fsm.Queued, last int) {
	type status struct{ lacked, matters bool }
	users = map[string][]*fsm.Queued{}
	statuses := map[string]status{}
	for i, q := range queue {
		if p.stager.unplaced(q) {
			last = i + 1
		}
		inputs := p.view.WithScan(q.Experiment, &q.Submission.Spec)
		for j := range inputs {
			id := inputs[j].Tree
			s, known := statuses[id]
			if !known {
				st := p.copies.locate(id)
				s.lacked = slices.ContainsFunc(p.machines, func(m *machine) bool { return !m.NoExec && !p.copies.holds(m, st) })
				s.matters = s.lacked && (len(p.watch) > 0 || slices.ContainsFunc(p.machines, func(m *machine) bool { return p.copies.couldReceive(m, st) }))
				statuses[id] = s
			}
			if s.matters {
				last = i + 1
			}
			if !s.lacked {
				continue
			}
			if list := users[id]; len(list) == 0 || list[len(list)-1].Batch != q.Batch || list[len(list)-1].Attempts+q.Attempts > 0 {
				users[id] = append(list, q)
			}
		}
	}
	return users, last
}

// cancelUnused withdraws the copies that no pending experiment could use, and wakes the planner
// when a failed copy may be retried. A copy that merely seems too slow continues: estimates change,
// and what has arrived would be lost.
func (p *pass) cancelUnused(users map[string][]*fsm.Queued) {
	for _, d := range p.copies.transfers {
		if d.requested {
			continue
		}
		uses := func(q *fsm.Queued) bool {
			n := p.demand.needOf(p.demand.batchOf(q.Submission), q)
			if !d.to.online { // it cannot be judged, and may return
				return n.node == "" || n.nodeID == d.to.ID
			}
			return p.judge(n, d.to).lacking != noShortage && slices.ContainsFunc(n.inputs.trees, func(in input) bool { return in.locatedTree == d.locatedTree })
		}
		if !slices.ContainsFunc(users[d.ID], uses) {
			p.plan.Unwanted = append(p.plan.Unwanted, Copy{Tree: d.ID, Node: d.to.ID})
		}
	}
	for id := range users { // the earliest time is the same in any order
		if t := p.copies.locate(id).Tree; t != nil {
			for i := range t.Holders {
				if h := &t.Holders[i]; h.State == fsm.HolderFailed {
					p.plan.wake(p.now, retryAt(h))
				}
			}
		}
	}
}

// retryPins asks again for the pinned copies that have failed, since a pin stays in effect.
func (p *pass) retryPins() {
	for t, h := range FailedPins(p.view) {
		st := p.copies.locate(t.ID)
		m := p.byID[h.Node]
		switch {
		case p.copies.backsOff(h):
			p.plan.wake(p.now, retryAt(h))
		case m != nil && m.online && st.online && st.transfers[m] == nil:
			d := p.copies.estimate(st, m, p.copies.copiesTo(m))
			d.requested = true
			p.copies.add(d)
			p.plan.Wanted = append(p.plan.Wanted, Copy{Tree: t.ID, Node: m.ID})
		}
	}
}

// FailedPins iterates over the pinned holders that have failed. While there are any, a plan may be
// needed even though no experiment is pending.
func FailedPins(v fsm.View) iter.Seq2[*fsm.Tree, *fsm.Holder] {
	return func(yield func(*fsm.Tree, *fsm.Holder) bool) {
		for t := range v.Trees() {
			for i := range t.Holders {
				if h := &t.Holders[i]; h.Pinned && h.State == fsm.HolderFailed && !yield(t, h) {
					return
				}
			}
		}
	}
}
