package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// explainer turns the outcomes of a finished pass into messages.
type explainer struct {
	s         *survey
	demand    *demand
	reserver  *reserver
	outcomes  map[uint64]outcome
	bookings  map[uint64]booking
	freeCards int // after the pass
}

// explainer must be called after walk.
func (p *pass) explainer() *explainer {
	return &explainer{p.survey, &p.demand, &p.reserver, p.outcomes, p.bookings, p.placer.freeCards}
}

// Reason says why an experiment waits, naming machines and numbers. Of one that does not wait it says what it does instead.
func Reason(in Input, id uint64) message.Message { return Reasons(in, []uint64{id})[id] }

// Reasons gives the reasons of many experiments for the price of one plan.
func Reasons(in Input, ids []uint64) map[uint64]message.Message {
	p := watching(in, in.View.Queue(), ids...)
	reasons := make(map[uint64]message.Message, len(ids))
	ex, ofNeed := p.explainer(), map[*need]said{}
	for _, id := range ids {
		reasons[id] = ex.reason(id, ofNeed)
	}
	return reasons
}

// said is what there is to say of a need that found no slot; never means that no end of work gives it one.
type said struct {
	reason message.Message
	never  bool
	// onlyCopies is set if it has no slot only because machines lack its inputs. idle is a machine
	// that could take it after a copy that is not in progress, or nil.
	onlyCopies bool
	idle       *machine
}

// reason is that of one watched experiment; ofNeed remembers what was said of the same need before.
func (ex *explainer) reason(id uint64, ofNeed map[*need]said) message.Message {
	e := ex.s.view.Experiment(id)
	if e == nil {
		return message.New("plan.experiment_not_found", "experiment", id)
	}
	if e.Status != fsm.Pending {
		return ex.notWaiting(e)
	}
	if why := ex.s.view.BlockedByData(e); !why.IsZero() {
		return why
	}
	if victims := ex.reserver.victims[id]; len(victims) > 0 {
		return message.New("plan.preempts", "experiments", numbered(victims))
	}
	if awaited := ex.reserver.slicer.awaited[id]; len(awaited) > 0 {
		return message.New("plan.awaits_pause", "experiments", numbered(awaited))
	}
	if c := ex.reserver.stager.waits[id]; c != nil {
		return message.New("plan.staging", "attempt", c.from.Number, "node", c.to, "size", bytesize.GiB(c.from.DiskBytes))
	}
	o := ex.outcomes[id]
	switch o.cause {
	case starts:
		return message.New("plan.starts", "nodes", few(namesOf(o.on)))
	case neverStarts:
		return message.New("plan.will_be_cancelled", "reason", ex.s.lostParent(o.batch))
	case givenUp:
		return ex.s.failures.givesUp(o.queued, o.need)
	case afterParents:
		if !o.preparing.IsZero() {
			return o.preparing
		}
		return waitsFor(o.spec, o.parents)
	case notYet:
		return ex.backoff(e)
	case enoughSiblings:
		return message.New("plan.max_parallel_reached",
			"running", len(o.running), "experiments", numbered(o.running), "max_parallel", o.spec.MaxParallel)
	}
	s, known := ofNeed[o.need]
	switch {
	case o.cause == atLimit:
		s = said{reason: o.over.atLimit(o.need), never: !o.over.Allows(o.need.gpusAtOnce())}
	case !known:
		s = ex.noSlot(o.need)
		ofNeed[o.need] = s
	}
	reason := s.reason
	if ahead := ex.s.view.Position(id) - 1; o.ahead > 0 && !s.never {
		reason = message.New("plan.queued_behind", "ahead", ahead, "reason", s.reason)
	}
	return ex.withCopies(id, o.need, s, reason)
}

// waitsFor says what a spec's experiments wait for, of others.
func waitsFor(s *fsm.Spec, parents []uint64) message.Message {
	switch {
	case all(parents, s.After):
		return message.New("plan.waits_for_dependencies", "experiments", numbered(parents))
	case all(parents, s.AfterFailure):
		return message.New("plan.waits_for_failures", "experiments", numbered(parents))
	}
	return message.New("plan.waits_for_ends", "experiments", numbered(parents))
}

// all says whether a list has every one of some numbers.
func all(of, list []uint64) bool {
	return !slices.ContainsFunc(of, func(id uint64) bool { return !slices.Contains(list, id) })
}

// Delay classifies the wait reasons on which their readers act.
type Delay int

// Values of Delay. It is zero for any other reason.
const (
	DelayCopying Delay = iota + 1 // Copies has an entry for the experiment
	DelayStalled                  // a machine makes no progress in starting it
)

var delays = message.Causes[Delay]{
	"plan.copying":      DelayCopying,
	"plan.also_copying": DelayCopying,
	"plan.stalled":      DelayStalled,
}

// DelayOf decodes a wait reason.
func DelayOf(reason message.Message) Delay { return delays.Of(reason) }

func (ex *explainer) notWaiting(e *fsm.Experiment) message.Message {
	switch e.Status {
	case fsm.Held:
		return message.New("plan.waits_for_release", "reason", e.Message)
	case fsm.Running:
		if a := ex.s.view.Attempt(e.Token); a != nil {
			if m := ex.s.stalledBy(a); m != nil && !ex.demand.substitute(a) {
				return message.New("plan.stalled", "node", m.Name, "duration", coarse(ex.s.now.Sub(a.AssignedAt)))
			}
			if !a.Preempting.IsZero() {
				return message.New("plan.being_stopped", "reason", a.Preempting)
			}
			var names []string
			for _, part := range a.Parts() {
				names = append(names, ex.s.nameOf(part.Node))
			}
			return message.New("plan.runs", "nodes", few(names), "attempt", a.Number)
		}
	}
	return message.New("plan.has_status", "status", message.Word(e.Status))
}

func namesOf(matches []match) []string {
	names := make([]string, 0, len(matches))
	for _, v := range matches {
		names = append(names, v.Name)
	}
	return names
}

func (s *survey) nameOf(id string) string {
	if n := s.view.Node(id); n != nil {
		return n.Name
	}
	return id
}

func (ex *explainer) backoff(e *fsm.Experiment) message.Message {
	delay, attempt := coarse(e.NotBefore.Sub(ex.s.now)), e.Attempts+1
	if e.Class == "" {
		return message.New("plan.backoff", "delay", delay, "attempt", attempt)
	}
	return message.New("plan.backoff_after", "delay", delay, "attempt", attempt, "last_attempt", e.Attempts, "class", message.Word(e.Class))
}

// noSlot says what a need asks for and how near the cluster is to giving it.
func (ex *explainer) noSlot(n *need) said {
	matches, idle := ex.s.judgeForReasons(n)
	fit := slices.DeleteFunc(slices.Clone(matches), func(v match) bool { return !v.fits() })
	request := n.request(ex.s)
	if slices.ContainsFunc(matches, func(v match) bool { return v.obstacle == lacksOutput }) {
		request = message.New("plan.staying_on_node", "request", request, "node", ex.s.nameOf(n.home))
	}
	if i := slices.IndexFunc(matches, func(v match) bool { return v.avoided }); i >= 0 {
		request = message.New("plan.avoiding_node", "request", request, "node", matches[i].Name)
	}
	if i := slices.IndexFunc(matches, func(v match) bool { return v.faulty }); i >= 0 {
		request = message.New("plan.avoiding_faulty", "request", request, "node", matches[i].Name)
	}
	because := func(status message.Message, never bool) said {
		return said{reason: message.New("plan.insufficient_resources", "request", request, "status", status), never: never}
	}
	switch {
	case len(ex.s.machines) == 0:
		return because(message.New("plan.cluster_empty"), true)
	case n.node != "" && n.nodeID == "":
		return because(message.New("plan.node_not_found", "node", n.node), true)
	case len(fit) < n.nodes:
		if status := ex.s.copies.onlyCopies(n, matches, len(fit), idle); !status.IsZero() {
			s := because(status, false)
			s.onlyCopies = true
			return s
		}
		status := n.unfitNodes(matches)
		if users := n.awaitedOutsiders(matches); users != nil {
			status = message.New("outside.awaited", "users", users, "status", status)
		}
		return because(status, true)
	}
	s := because(n.nearness(fit), false)
	if i := slices.IndexFunc(idle, func(m *machine) bool { return ex.s.copies.copying(n, m) == nil }); i >= 0 {
		s.idle = idle[i]
	}
	// A free machine beside a waiting run needs an explanation.
	excluded := func(v match) bool {
		unsuitable := !v.fits() && n.excluded.any() && n.freeButUnsuitable(v.machine)
		return unsuitable || (v.lacking == unable || v.lacking == unanswered || v.lacking == unprepared || v.lacking == unscanned) && v.enoughSlots(n)
	}
	if i := slices.IndexFunc(matches, excluded); i >= 0 {
		s.reason = message.New("plan.free_but_excluded", "reason", s.reason, "node", matches[i].Name, "state", matches[i].unfit)
	}
	return s
}

// nearness says how near the machines that could serve a need are to it.
func (n *need) nearness(fit []match) message.Message {
	near := nearest(n, fit)
	if n.nodes > 1 {
		return n.gangNearness(near)
	}
	best := near[0]
	if best.onlyShort(n) {
		return message.New("plan.node_has", "node", best.Name, "status", n.shortage(best))
	}
	if t := n.tally(best); t.free > 0 && n.gpus > 1 {
		return t.because(message.New("plan.most_free", "node", best.Name, "free", t.free, "total", t.total))
	}
	t := n.tally(fit...)
	switch {
	case t.machines > 1:
		return t.because(message.New("plan.none_free_of_nodes", "slots", n.amount(t.total), "nodes", t.machines))
	case t.total > 1:
		return t.because(message.New("plan.none_free", "slots", n.amount(t.total), "node", best.Name))
	case n.gpus == 0:
		return t.because(message.New("plan.only_cpu_slot_taken", "node", best.Name))
	}
	return t.because(message.New("plan.only_gpu_taken", "node", best.Name))
}

// gangNearness says how many of the machines have what a gang needs of each, and which is the next of the others.
func (n *need) gangNearness(near []match) message.Message {
	able := slices.IndexFunc(near, func(v match) bool { return !v.enough(n) })
	next := near[able]
	if next.onlyShort(n) {
		return message.New("plan.gang_nodes_short", "ready", able, "nodes", len(near), "node", next.Name, "status", n.shortage(next))
	}
	t := n.tally(next)
	if able == 0 {
		return t.because(message.New("plan.gang_no_node_ready", "nodes", len(near), "node", next.Name, "free", t.free, "total", t.total))
	}
	return t.because(message.New("plan.gang_nodes_ready", "ready", able, "nodes", len(near), "node", next.Name, "free", t.free, "total", t.total))
}
