package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// NodeReason is how one machine stands to what an experiment needs.
type NodeReason struct {
	Node     string          `json:"node"` // ID
	Name     string          `json:"name"`
	Sentence message.Message `json:"sentence"`
}

// Explanation is everything there is to say about why an experiment waits.
type Explanation struct {
	Experiment uint64          `json:"experiment"`
	Status     fsm.Status      `json:"status,omitempty"` // empty when there is no such experiment
	Sentence   message.Message `json:"sentence"`         // as Reason gives it
	// Nodes has a line for each machine, in the order of their names; only for a waiting experiment.
	Nodes []NodeReason `json:"nodes,omitempty"`
	// Cards has a line for each GPU; only for a waiting experiment that needs any.
	Cards []CardReason `json:"-"`
	// Blocking are the experiments it waits for: parents, running ones of its batch, or those that hold what it needs.
	Blocking []uint64 `json:"blocking,omitempty"`
	// Start says what would start it now; zero when nothing has to happen.
	Start message.Message `json:"start,omitzero"`
	// Summary is the cause in a few words, such as "all 16 GPUs busy"; zero when Sentence is short already.
	Summary message.Message `json:"summary,omitzero"`
	// Line is its 1-based position in the queue, or 0 if it waits for neither slots nor a limit.
	Line int `json:"line,omitempty"`
	// Estimate is the start of a pending experiment, and nil for others. StartsBy is a promised
	// latest start, zero for none.
	Estimate *Estimate `json:"estimate,omitempty"`
	StartsBy time.Time `json:"starts_by,omitzero"`
	// Hints are changes of the submission with which it would start now.
	Hints []message.Message `json:"hints,omitempty"`
	// Copying is set while it waits for a copy of its inputs.
	Copying *Copying `json:"copying,omitempty"`
	// Waited says why one that has started waited as long as it did.
	Waited []message.Message `json:"waited,omitempty"`
	// End is the end of a running experiment, and nil for others.
	End *Estimate `json:"end,omitempty"`
}

// Why explains at length what Reason says in a sentence.
func Why(in Input, id uint64) Explanation {
	queue := in.View.Queue()
	p := watching(in, queue, id)
	ex := p.explainer()
	x := Explanation{Experiment: id, Sentence: ex.reason(id, map[*need]said{})}
	e := in.View.Experiment(id)
	if e == nil {
		return x
	}
	x.Status = e.Status
	switch o := p.outcomes[id]; {
	case e.Status == fsm.Held:
		x.Start = message.New("plan.release")
		if why := in.View.BlockedByData(e); !why.IsZero() {
			x.Hints = append(x.Hints, why)
		}
	case e.Status == fsm.Pending && !in.View.BlockedByData(e).IsZero(): // the machines make no difference
	case e.Status == fsm.Pending:
		start, planned := newEstimator(in).start(queue, id)
		if len(planned) == 0 {
			planned = p.claimedBy(id)
		}
		x.Estimate, x.StartsBy = &start, p.reserver.startsBy(id)
		ex.explain(e, o, planned, &x)
		if o.cause == noSlot && len(p.reserver.victims[id])+len(p.slicer.awaited[id]) == 0 && p.stager.waits[id] == nil {
			x.Hints = append(ex.hints(in, queue, o), x.Hints...)
		}
	default:
		x.Waited = ex.waited(e)
		if e.Status == fsm.Running {
			x.End = new(newEstimator(in).end(queue, e))
			if m, mount := p.outageOf(in.View.Attempt(e.Token)); m != nil {
				x.Hints = append(x.Hints, message.New("plan.runs_server_silent", "node", m.Name, "mount", mount))
			}
		}
	}
	return x
}

// claimedBy returns the IDs of the machines on which GPUs are reserved for a pending experiment.
func (s *survey) claimedBy(id uint64) (nodes []string) {
	own := func(c *claim) bool { return c.experiment != nil && c.experiment.ID == id }
	for _, m := range s.machines {
		if slices.ContainsFunc(m.cards, func(c *card) bool { return slices.ContainsFunc(c.claims, own) }) {
			nodes = append(nodes, m.ID)
		}
	}
	return nodes
}

// explain fills in x for a pending experiment. planned lists the IDs of the machines on which it is
// expected to start, if they are known.
func (ex *explainer) explain(e *fsm.Experiment, o outcome, planned []string, x *Explanation) {
	n := o.need
	if n == nil {
		n = ex.demand.needOf(o.batch, o.queued)
	}
	matches, idle := ex.s.judgeForReasons(n)
	for _, v := range matches {
		line := NodeReason{Node: v.ID, Name: v.Name, Sentence: n.line(v)}
		if v.lacking == uncopied {
			line.Sentence = ex.s.copies.inputLine(n, v)
		}
		if o.cause == starts && slices.ContainsFunc(o.on, func(on match) bool { return on.machine == v.machine }) {
			line.Sentence = message.New("plan.node_takes_it")
		}
		x.Nodes = append(x.Nodes, line)
	}
	x.Cards = ex.cardReasons(n, matches, e.ID)
	if victims := ex.reserver.victims[e.ID]; len(victims) > 0 {
		x.Blocking, x.Start = distinct(victims), message.New("plan.dependencies_end", "experiments", numbered(victims))
		return
	}
	if awaited := ex.reserver.slicer.awaited[e.ID]; len(awaited) > 0 {
		x.Blocking, x.Start = distinct(awaited), message.New("plan.next_checkpoint", "experiments", numbered(awaited))
		return
	}
	if c := ex.reserver.stager.waits[e.ID]; c != nil {
		x.Start = message.New("plan.staging_completes", "attempt", c.from.Number, "node", c.to)
		return
	}
	switch o.cause {
	case afterParents:
		if !o.preparing.IsZero() {
			x.Start = o.prepared
			return
		}
		x.Blocking, x.Start = distinct(o.parents), message.New("plan.dependencies_complete", "experiments", numbered(o.parents))
		if !all(o.parents, o.spec.After) {
			x.Start = message.New("plan.dependencies_end", "experiments", numbered(o.parents))
		}
	case notYet:
		x.Start = message.New("plan.backoff_ends", "delay", coarse(e.NotBefore.Sub(ex.s.now)))
	case enoughSiblings:
		x.Blocking, x.Start = distinct(o.running), message.New("plan.one_ends", "experiments", numbered(o.running))
	case atLimit:
		x.Blocking, x.Start = ex.missingAllowance(o.over, n)
		x.Line = ex.s.view.Position(e.ID)
	case noSlot:
		x.Copying = ex.copyingFor(e.ID)
		x.Hints = append(ex.directoryHints(n, e, matches), ex.snapshotHints(n, e, matches)...)
		if x.Start = cmp.Or(n.awaitedServers(matches), ex.missingCopies(e.ID, n, matches, idle)); !x.Start.IsZero() {
			return
		}
		if users := n.awaitedOutsiders(matches); users != nil {
			x.Start, x.Estimate.Basis = message.New("outside.ends", "users", users), message.New("outside.unknown_end")
			if ex.s.view.Scheduling().AvoidOutside && n.memory == 0 && !n.harmed {
				x.Start = message.New("outside.ends_or_fits", "ends", x.Start)
			}
			return
		}
		x.Blocking, x.Start = ex.missing(n, matches, planned)
		if x.Summary = n.summary(matches); !x.Summary.IsZero() {
			x.Line = ex.s.view.Position(e.ID)
		}
	}
}

// summary says in a few words what the slots do that could serve a need; zero if there are too few.
func (n *need) summary(matches []match) message.Message {
	t := n.tally(slices.DeleteFunc(slices.Clone(matches), func(v match) bool { return !v.fits() })...)
	switch {
	case t.machines < n.nodes:
		return message.Message{}
	case len(slices.DeleteFunc(slices.Clone(matches), func(v match) bool { return !v.fits() || !v.hasSlots(n) })) >= n.nodes &&
		slices.ContainsFunc(matches, func(v match) bool { return v.fits() && v.onlyShort(n) }):
		return message.New("plan.summary_resources")
	case t.held == t.total && t.total > 1:
		return message.New("plan.summary_all_busy", "slots", n.amount(t.total))
	case t.kept+t.reserved > 0:
		return message.New("plan.summary_kept", "busy", t.held, "slots", n.amount(t.total), "kept", t.kept+t.reserved)
	case t.free > 0:
		return message.New("plan.summary_too_few", "free", t.free, "slots", n.amount(t.total))
	}
	return message.New("plan.summary_none_free", "slots", n.amount(t.total))
}

// line is how one machine stands to a need, for a list.
func (n *need) line(v match) message.Message {
	if !v.fits() {
		return v.unfit
	}
	t := n.tally(v)
	slots := t.because(message.New("plan.node_free", "free", t.free, "slots", n.amount(t.total)))
	if !v.short.IsZero() {
		return message.New("plan.node_short", "slots", slots, "status", n.shortage(v))
	}
	return slots
}

// missing says which experiments' ends would give a need its slot, on the planned machines if there
// are any.
func (ex *explainer) missing(n *need, matches []match, planned []string) ([]uint64, message.Message) {
	fit := slices.DeleteFunc(slices.Clone(matches), func(v match) bool { return !v.fits() })
	isReserved := func(v match) bool { return n.barredBy(v.reservations) != nil }
	first := slices.IndexFunc(fit, isReserved)
	if unreserved := slices.DeleteFunc(slices.Clone(fit), isReserved); len(unreserved) >= n.nodes {
		fit, first = unreserved, -1
	}
	switch {
	case len(fit) == 0 && n.nodes == 1:
		return nil, message.New("plan.add_node", "request", n.request(ex.s))
	case len(fit) < n.nodes:
		return nil, message.New("plan.add_nodes", "nodes", n.nodes-len(fit))
	case first >= 0:
		return nil, message.New("plan.reservation_ends", "reservation", n.barredBy(fit[first].reservations).reservation.Name())
	}
	near := nearest(n, fit)
	slices.SortStableFunc(near, func(a, b match) int {
		return compareBool(slices.Contains(planned, b.ID), slices.Contains(planned, a.ID))
	})
	if n.nodes > 1 {
		return n.missingOn(near[:n.nodes])
	}
	best := near[0]
	if !best.short.IsZero() {
		return n.missingOn([]match{best})
	}
	all, one := n.tally(fit...), n.tally(best)
	blocking := distinct(append(all.heldBy, all.keptFor...))
	more := max(1, n.gpus-one.free)
	if n.gpus <= 1 || len(fit) == 1 {
		one = all
	}
	slots := n.additional(more)
	if len(fit) == 1 || n.gpus > 1 {
		slots = message.New("plan.on_node", "slots", slots, "node", best.Name)
	}
	return blocking, whenEnded(slots, distinct(append(one.last, one.keptFor...)), more)
}

// missingOn returns the slots, cores and memory that a need lacks on each of some machines, and the
// experiments that hold them.
func (n *need) missingOn(matches []match) ([]uint64, message.Message) {
	var slots []message.Message
	var holders []uint64
	more := 0
	for _, v := range matches {
		if !v.hasSlots(n) {
			t, lack := n.tally(v), max(1, n.gpus)-v.has(n)
			slots = append(slots, message.New("plan.on_node", "slots", n.additional(lack), "node", v.Name))
			holders = append(holders, append(t.last, t.keptFor...)...)
			more += lack
		}
		if !v.short.IsZero() {
			running, waiting := n.holdersOf(v)
			lack := message.New("plan.more_resources", "resources", amountOf(v.short, v.short, true))
			slots = append(slots, message.New("plan.on_node", "slots", lack, "node", v.Name))
			holders = slices.Concat(holders, running, waiting)
			more += len(running) + len(waiting)
		}
	}
	holders = distinct(holders)
	return holders, whenEnded(few(slots), holders, more)
}

// whenEnded says that so many more slots would be free, and names the experiments whose end would free them.
func whenEnded(slots any, holders []uint64, more int) message.Message {
	switch {
	case len(holders) == 0:
		return message.New("plan.slots_free", "slots", slots)
	case len(holders) == 1:
		return message.New("plan.slots_free_when_ended", "slots", slots, "experiment", holders[0])
	case more == 1:
		return message.New("plan.slots_free_when_one_ended", "slots", slots, "experiments", numbered(holders))
	}
	return message.New("plan.slots_free_when_enough_ended", "slots", slots, "experiments", numbered(holders))
}
