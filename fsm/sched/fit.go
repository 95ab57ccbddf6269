package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Fit is what would become of a submission that was made now.
type Fit struct {
	Now int     `json:"now"` // how many would start at once
	On  []FitOn `json:"on"`  // where, in the order of the first on each
	// Waiting is what the rest waits for; zero when all would start.
	Waiting message.Message `json:"waiting"`
	// Backfilled says that some would start on slots that are kept for others.
	Backfilled bool `json:"backfilled,omitempty"`
	// Start is when the first of those that wait would start. It is zero if all would start now.
	Start Estimate `json:"start,omitzero"`
}

// FitOn is a node that would take some of them.
type FitOn struct {
	Node  string `json:"node"` // ID
	Name  string `json:"name"`
	Count int    `json:"count"` // experiments
	GPUs  []int  `json:"gpus"`  // indexes, in the order in which they would be given
}

// Preview says how many of count experiments of a spec would start at once if a user submitted them now.
func Preview(in Input, user string, spec *fsm.Spec, count int) Fit {
	in.prepared = true
	stored, ids := in.View.NextBatch(user, spec, count), make([]uint64, count)
	for i := range ids {
		ids[i] = stored.ID + uint64(i)
	}
	queue := in.View.QueueWith(stored)
	p := watching(in, queue, ids...)
	ex, b := p.explainer(), p.demand.batchOf(stored)
	f := Fit{On: []FitOn{}}
	if i := slices.IndexFunc(ids, func(id uint64) bool { return p.outcomes[id].cause != starts }); i >= 0 {
		f.Start, _ = newEstimator(in).start(queue, ids[i])
	}
	switch {
	case b.lost != 0:
		f.Waiting = message.New("plan.none_ever_starts", "reason", p.lostParent(b))
		return f
	case !b.preparing.IsZero():
		f.Waiting = b.preparing
		return f
	case len(b.parents) > 0:
		f.Waiting = message.New("plan.all_wait_for_dependencies", "experiments", numbered(b.parents))
		if !all(b.parents, spec.After) {
			f.Waiting = message.New("plan.all_wait_for_ends", "experiments", numbered(b.parents))
		}
		return f
	}
	for _, a := range p.plan.Assignments {
		if !p.watch[a.Experiment] {
			continue
		}
		f.Now++
		f.Backfilled = f.Backfilled || a.Backfill != ""
		for _, s := range append([]fsm.Slot{{Node: a.Node, GPUs: a.GPUs}}, a.Others...) {
			ex.note(&f, s)
		}
	}
	next := stored.ID + uint64(f.Now)
	over, n := p.outcomes[next].over, p.outcomes[next].need
	switch rest := count - f.Now; {
	case rest == 0:
	case len(p.reserver.victims[next]) > 0:
		f.Waiting = message.New("plan.preempts", "experiments", numbered(p.reserver.victims[next]))
	case len(p.slicer.awaited[next]) > 0:
		f.Waiting = message.New("plan.awaits_pause", "experiments", numbered(p.slicer.awaited[next]))
	case b.full():
		f.Waiting = message.New("plan.others_wait_for_max_parallel", "others", rest, "max_parallel", spec.MaxParallel)
	case over != nil && f.Now == 0:
		f.Waiting = over.atLimit(n)
	case over != nil:
		f.Waiting = message.New("plan.others_wait_for_limit", "others", rest, "reason", over.atLimit(n))
	case f.Now == 0:
		s := ex.noSlot(n)
		f.Waiting = s.reason
		if c := ex.copyingFor(ids...); c != nil {
			f.Waiting = message.New("plan.would_copy", "inputs", c.What, "nodes", few(c.Nodes), "left", c.Left)
			if !s.onlyCopies && ex.bookings[next].queued {
				f.Waiting = message.New("plan.would_also_copy", "reason", s.reason, "inputs", c.What, "nodes", few(c.Nodes), "left", c.Left)
			}
		}
	default:
		f.Waiting = message.New("plan.others_wait_for_slots", "others", rest)
		if c := ex.copyingFor(ids...); c != nil {
			f.Waiting = message.New("plan.others_wait_for_copies", "others", rest, "inputs", c.What, "nodes", few(c.Nodes), "left", c.Left)
		}
	}
	return f
}

func (ex *explainer) note(f *Fit, s fsm.Slot) {
	i := slices.IndexFunc(f.On, func(on FitOn) bool { return on.Node == s.Node })
	if i < 0 {
		i = len(f.On)
		f.On = append(f.On, FitOn{Node: s.Node, Name: ex.s.nameOf(s.Node), GPUs: []int{}})
	}
	f.On[i].Count++
	for _, g := range ex.s.view.Node(s.Node).GPUs {
		if slices.Contains(s.GPUs, g.UUID) {
			f.On[i].GPUs = append(f.On[i].GPUs, g.Index)
		}
	}
}
