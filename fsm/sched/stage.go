package sched

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

const (
	// usualStaging and slowestStaging are in bytes per second. An experiment stops waiting for a
	// machine that is slower than the latter.
	usualStaging, slowestStaging = 100 << 20, 10 << 20
	// mostMoves is how often the files follow an experiment to other machines during one wait.
	mostMoves = 2
)

// stager decides, during one pass, where the files of earlier attempts are staged.
type stager struct {
	s    *survey
	plan *Plan
	// waits holds the experiments that would start, or pause others, if their files were staged.
	waits map[uint64]*staging
}

// staging is a copy in progress.
type staging struct {
	from    *fsm.Attempt
	to      string // the names of the machines
	arrives time.Duration
}

// source is like View.StagingSource. A look-ahead stages nothing, and counts the copy as run time.
func (st *stager) source(q *fsm.Queued) *fsm.Attempt {
	if q.Ordinary || st.s.ended != nil {
		return nil
	}
	return st.s.view.StagingSource(q.Experiment)
}

// unplaced reports whether an experiment has files to stage, and no machine for them yet.
func (st *stager) unplaced(q *fsm.Queued) bool {
	return st.source(q) != nil && q.Staging == nil && st.waits[q.ID] == nil
}

// stage asks the machines of some slots for an experiment's files. It returns nil if there is
// nothing to wait for.
func (st *stager) stage(q *fsm.Queued, slots []slot) *staging {
	s := st.s
	from := st.source(q)
	since := st.s.now
	if from == nil {
		return nil
	}
	var ids, names []string // in the order of the ranks
	for _, slot := range slices.SortedFunc(slices.Values(slots), func(a, b slot) int { return byName(a.machine, b.machine) }) {
		if !slices.Contains(ids, slot.ID) {
			ids, names = append(ids, slot.ID), append(names, slot.Name)
		}
	}
	switch asked := q.Staging != nil && slices.Equal(q.Staging.Nodes, ids); {
	case asked && len(q.Staging.Done) < len(ids):
		since = q.Staging.Since
	case asked, q.Staging != nil && q.Staging.Moves >= mostMoves:
		return nil
	default:
		st.plan.Stages = append(st.plan.Stages, fsm.Stage{Token: q.Token, Nodes: ids})
	}
	// A rank gets its own files and those of rank 0.
	size := min(from.DiskBytes, from.Parts()[0].DiskBytes+from.DiskBytes/uint64(len(ids)))
	end := func(rate uint64) time.Time { return since.Add(time.Duration(size/rate) * time.Second) }
	deadline := end(slowestStaging).Add(s.limits.Stalled)
	if !deadline.After(s.now) {
		return nil
	}
	st.plan.wake(s.now, deadline)
	return &staging{from, strings.Join(names, ", "), end(usualStaging).Sub(s.began)}
}

// await is like stage, and reports whether the experiment waits for the copy. A recipient and the
// holder of the promise do not, because their GPUs are set aside only for a limited time.
func (st *stager) await(q *fsm.Queued, n *need, slots []slot) bool {
	if promise := st.s.promise; n.recipient != 0 || (promise != nil && promise.Experiment == q.ID) {
		return false
	}
	c := st.stage(q, slots)
	if c != nil {
		st.waits[q.ID] = c
	}
	return c != nil
}

// awaitFiles reports whether an experiment that has found slots waits for its files. It keeps its
// turn: the slots admit only work that ends before the copy is expected to.
func (p *pass) awaitFiles(q *fsm.Queued, n *need, on []match) bool {
	if p.stager.source(q) == nil {
		return false
	}
	slots := make([]slot, len(on))
	for i, v := range on {
		slots[i].machine = v.machine
	}
	if !p.stager.await(q, n, slots) {
		return false
	}
	until := p.stager.waits[q.ID].arrives
	if q.Priority == fsm.Urgent { // it would preempt that work
		until = 0
	}
	p.reserver.keep(q, p.reserver.soonest(q, n, on, never), until)
	return true
}
