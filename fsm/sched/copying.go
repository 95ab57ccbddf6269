package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// Copying describes the copies in progress that a pending experiment waits for.
type Copying struct {
	// What names the inputs, and Nodes the machines that receive them.
	What  message.Message `json:"what"`
	Nodes []string        `json:"nodes"`
	// Done and Total are sums in bytes. Rate is in bytes per second, and 0 until it is reported.
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
	Rate  int64 `json:"rate,omitempty"`
	// Left is the time until the last copy is complete.
	Left time.Duration `json:"left"`
}

// Copies returns the copies that the given experiments wait for. Those without any are omitted.
func Copies(in Input, ids []uint64) map[uint64]Copying {
	ex := watching(in, in.View.Queue(), ids...).explainer()
	all := map[uint64]Copying{}
	for _, id := range ids {
		if c := ex.copyingFor(id); c != nil {
			all[id] = *c
		}
	}
	return all
}

// IsCopying reports whether a wait reason describes a copy in progress.
func IsCopying(reason message.Message) bool { return DelayOf(reason) == DelayCopying }

// copyingFor returns the copies to the machines where watched experiments of one submission are
// expected to start.
func (ex *explainer) copyingFor(ids ...uint64) *Copying {
	var n *need
	var on []*machine
	for _, id := range ids {
		if b, booked := ex.bookings[id]; booked && ex.outcomes[id].cause == noSlot {
			n = b.need
			on = append(on, b.on...)
		}
	}
	slices.SortFunc(on, byName)
	return ex.s.copies.copying(n, slices.Compact(on)...)
}

// copying returns the copies of a need's inputs to some machines, or nil if none is in progress.
func (ct *copyTracker) copying(n *need, on ...*machine) *Copying {
	var c Copying
	var trees []input
	for _, m := range on {
		for _, in := range ct.missingOn(n, m) {
			d := in.transfers[m]
			if d == nil || !ct.active(d) {
				continue
			}
			if !slices.Contains(trees, in) {
				trees = append(trees, in)
			}
			c.Nodes = append(c.Nodes, m.Name)
			c.Done += d.done
			c.Total += d.total
			c.Rate += d.rate
			c.Left = max(c.Left, d.arrives-ct.clock.at)
		}
	}
	if trees == nil {
		return nil
	}
	c.What = message.New("plan.inputs", "inputs", namesOfInputs(trees))
	c.Nodes = slices.Compact(c.Nodes)
	c.Left = coarse(c.Left)
	return &c
}

// progress returns a text such as "42% of 5 GiB, about 3m left".
func (c *Copying) progress() message.Message {
	percent := int64(0)
	if c.Total > 0 {
		percent = part(100, c.Done, c.Total)
	}
	return message.New("plan.copy_progress", "percent", percent, "size", bytesize.GiB(uint64(c.Total)), "left", c.Left)
}

// withCopies adds the effect of copies to the reason why a watched experiment has no slot.
func (ex *explainer) withCopies(id uint64, n *need, s said, reason message.Message) message.Message {
	b := ex.bookings[id]
	c := ex.copyingFor(id)
	switch {
	case c != nil && (!b.queued || s.onlyCopies):
		return message.New("plan.copying", "inputs", c.What, "nodes", few(c.Nodes), "progress", c.progress())
	case c != nil:
		return message.New("plan.also_copying", "reason", reason, "inputs", c.What, "nodes", few(c.Nodes), "progress", c.progress())
	case s.idle == nil || b.on == nil || slices.ContainsFunc(b.on, func(m *machine) bool { return len(ex.s.copies.missingOn(n, m)) > 0 }):
		return reason
	}
	return message.New("plan.waiting_beats_copying", "reason", reason, "inputs", namesOfInputs(ex.s.copies.missingOn(n, s.idle)), "node", s.idle.Name,
		"duration", ex.s.copies.copyTime(n, s.idle))
}

// onlyCopies returns what a need waits for if enough machines have free slots and merely lack its
// inputs, or have yet to report on them. It returns the zero message otherwise.
func (ct *copyTracker) onlyCopies(n *need, matches []match, fit int, idle []*machine) message.Message {
	if i := slices.IndexFunc(matches, func(v match) bool { return v.lacking == unprepared }); i >= 0 {
		return message.New("layer.preparing", "node", matches[i].Name, "input", n.preparing(matches[i].machine).name)
	}
	if i := slices.IndexFunc(matches, func(v match) bool { return v.lacking == unscanned && v.enoughSlots(n) }); i >= 0 {
		return matches[i].unfit
	}
	if fit+len(idle) >= n.nodes {
		return message.New("plan.awaits_copy", "inputs", namesOfInputs(ct.missingOn(n, idle[0])))
	}
	if slices.ContainsFunc(matches, func(v match) bool { return v.lacking == unchecked }) {
		var paths []string
		for _, d := range n.inputs.directories {
			paths = append(paths, d.path)
		}
		return message.New("plan.checks_directories", "paths", few(paths))
	}
	return message.Message{}
}

// missingCopies returns what would start a watched experiment that waits for its inputs rather than
// for slots, or the zero message.
func (ex *explainer) missingCopies(id uint64, n *need, matches []match, idle []*machine) message.Message {
	fit := 0
	for _, v := range matches {
		if v.fits() {
			fit++
		}
	}
	switch c := ex.copyingFor(id); {
	case c != nil && (!ex.bookings[id].queued || fit < n.nodes):
		return message.New("plan.copy_completes", "inputs", c.What, "nodes", few(c.Nodes))
	case fit >= n.nodes:
	case fit+len(idle) >= n.nodes:
		return message.New("plan.copy_completes", "inputs", namesOfInputs(ex.s.copies.missingOn(n, idle[0])), "nodes", idle[0].Name)
	case slices.ContainsFunc(matches, func(v match) bool { return v.lacking > uncopied && v.lacking != unanswered }):
		return message.New("plan.node_with_inputs_needed", "request", n.request(ex.s))
	}
	return message.Message{}
}

// copyTime returns how long it would take to copy the inputs that a machine lacks.
func (ct *copyTracker) copyTime(n *need, m *machine) (took time.Duration) {
	for _, in := range ct.missingOn(n, m) {
		took += ct.estimate(in.locatedTree, m, 0).arrives - ct.clock.at
	}
	return coarse(took)
}

// judgeForReasons is like judgeAll, but a busy machine that could get the inputs counts as merely
// busy, since it gets them while an experiment waits for it. It also returns the machines that lack
// nothing but a copy.
func (s *survey) judgeForReasons(n *need) (matches []match, idle []*machine) {
	matches = s.judgeAll(n)
	for i, v := range matches {
		if v.lacking != uncopied {
			continue
		}
		if v.enoughSlots(n) {
			idle = append(idle, v.machine)
		} else {
			matches[i].unfit = message.Message{}
		}
	}
	return matches, idle
}

// inputLine returns the line of a machine that could get the inputs of a need.
func (ct *copyTracker) inputLine(n *need, v match) message.Message {
	copies := message.New("plan.node_would_copy", "inputs", namesOfInputs(ct.missingOn(n, v.machine)), "duration", ct.copyTime(n, v.machine))
	if c := ct.copying(n, v.machine); c != nil {
		copies = message.New("plan.node_receives", "inputs", c.What, "progress", c.progress())
	}
	v.unfit = message.Message{}
	return message.New("plan.node_with_inputs", "slots", n.line(v), "inputs", copies)
}
