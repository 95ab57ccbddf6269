package sched

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// inputs is what a need requires on a machine besides its slots.
type inputs struct {
	// trees lists the datasets and environments that must be complete, each tree once.
	trees       []input
	directories []directory
	// denied is set if the user has lost access to a dataset.
	denied message.Message
	// terminal is nil unless the need has directories, and no copies of its own yet.
	terminal *terminal
}

type input struct {
	*locatedTree
	name message.Message
	spec *fsm.Input
	view string // the ViewKey, if the tree needs preparing
}

// directory is a local data directory with its key in health reports.
type directory struct {
	path, key string
}

// inputText returns a string that is equal for submissions with equal inputs, and empty if there
// are none.
func inputText(b *batch, spec *fsm.Spec) string {
	if len(spec.Inputs)+len(spec.LocalData)+len(spec.Directories()) == 0 {
		return ""
	}
	parts := append(make([]string, 0, 8), b.user)
	if len(spec.Directories()) > 0 { // each batch has its own scan
		parts = append(parts, strconv.FormatUint(b.id, 10))
	}
	for _, in := range spec.Inputs {
		parts = append(parts, in.Tree, in.Dataset.Owner, in.Dataset.Name, in.Path)
	}
	return strings.Join(append(parts, spec.LocalData...), "\x00")
}

// require adds a submission's inputs to a new need.
func (s *survey) require(n *need, b *batch, spec *fsm.Spec) {
	user := b.user
	n.inputs = &inputs{denied: s.view.Denied(user, spec), terminal: s.terminalOf(b.id, spec)}
	all := spec.Inputs
	if t := n.inputs.terminal; t != nil {
		all = slices.Concat(all, t.copies)
	}
	for _, path := range spec.LocalData {
		n.inputs.directories = append(n.inputs.directories, directory{path, Directory{user, path}.Key()})
	}
	for i := range all {
		given := &all[i]
		st := s.copies.locate(given.Tree)
		if slices.ContainsFunc(n.inputs.trees, func(in input) bool { return in.locatedTree == st }) {
			continue
		}
		in := input{locatedTree: st, name: given.Name(), spec: given}
		if !s.prepared && NeedsPreparing(st.Tree) {
			in.view = ViewKey(user, given.Tree)
		}
		n.inputs.trees = append(n.inputs.trees, in)
	}
}

// shortage is the way in which a machine that has suitable slots lacks the inputs of a need.
type shortage int

const (
	noShortage shortage = iota
	uncopied            // it lacks trees, and all of them can be copied to it now
	unchecked           // it has not reported on a local data directory yet
	unscanned           // the submitting machine has yet to read its directories
	unprepared          // it has the trees, and is preparing the user's view of one
	unanswered          // a file server that the need depends on does not respond there
	unable              // it cannot get the inputs now, or cannot use them
)

// shortageOf returns how a machine lacks the inputs of a need, and the message that says so.
func (ct *copyTracker) shortageOf(n *need, m *machine) (shortage, message.Message) {
	if !n.inputs.denied.IsZero() {
		return unable, n.inputs.denied
	}
	for _, in := range n.inputs.trees {
		if why := incompatible(in.Tree, m.Node, n.gpus > 0); !why.IsZero() && n.uses(in, m) {
			return unable, why
		}
	}
	pending := ""
	for _, d := range n.inputs.directories {
		switch has, checked := m.inputs.Directories[d.key]; {
		case checked && !has:
			return unable, message.New("plan.node_no_directory", "path", d.path)
		case !checked:
			pending = d.path
		}
	}
	if pending != "" {
		return unchecked, message.New("plan.node_checks_directory", "path", pending)
	}
	if t := n.inputs.terminal; t != nil && t.lacking != noShortage && t.inPlace != m.ID {
		return t.lacking, t.why
	}
	missing := ct.missingOn(n, m)
	if len(missing) == 0 {
		if in := n.preparing(m); in != nil {
			return unprepared, message.New("layer.node_prepares", "input", in.name)
		}
		return noShortage, message.Message{}
	}
	if why := ct.obstacles(missing, m); !why.IsZero() {
		return unable, why
	}
	return uncopied, message.New("plan.node_no_copy", "inputs", namesOfInputs(missing))
}

// preparing returns a tree of a need whose view a machine has not reported yet, or nil.
func (n *need) preparing(m *machine) *input {
	for i, in := range n.inputs.trees {
		if in.view != "" && n.uses(in, m) && !m.inputs.Directories[in.view] {
			return &n.inputs.trees[i]
		}
	}
	return nil
}

// obstacles returns the reason why some trees cannot all be copied to a machine now, or the zero
// message.
func (ct *copyTracker) obstacles(missing []input, m *machine) message.Message {
	for _, in := range missing {
		if why := ct.obstacle(in, m); !why.IsZero() {
			return why
		}
	}
	space := ct.spaceOn(m, missing)
	room := m.cacheRoom()
	if space > room {
		why := message.New("plan.node_no_room", "inputs", namesOfInputs(missing), "size", bytesize.GiB(uint64(space)), "room", bytesize.GiB(uint64(room)))
		return withAdvice(why, m.diskAdvice)
	}
	return message.Message{}
}

// spaceOn returns the cache space for those of some trees that are not on their way to a machine.
func (ct *copyTracker) spaceOn(m *machine, trees []input) (space int64) {
	for _, in := range trees {
		if in.transfers[m] == nil {
			space += ct.spaceFor(in.locatedTree, m)
		}
	}
	return space
}

// missingOn returns the trees of a need that a machine does not have.
func (ct *copyTracker) missingOn(n *need, m *machine) (missing []input) {
	if n.inputs == nil {
		return nil
	}
	for _, in := range n.inputs.trees {
		if !ct.holds(m, in.locatedTree) && n.uses(in, m) {
			missing = append(missing, in)
		}
	}
	return missing
}

// obstacle returns the reason why a tree cannot be copied to a machine now, or the zero message.
func (ct *copyTracker) obstacle(in input, m *machine) message.Message {
	switch h := in.Holder(m.ID); {
	case !in.online && len(in.offline) == 0:
		return message.New("plan.node_no_source", "reason", ct.view.Unavailable(*in.spec))
	case !in.online:
		var names []string
		for _, source := range in.offline {
			names = append(names, source.Name)
		}
		slices.Sort(names)
		return message.New("plan.node_sources_offline", "input", in.name, "nodes", few(names), "count", len(names))
	case ct.backsOff(h):
		return message.New("plan.node_copy_failed", "input", in.name, "reason", h.Reason, "delay", coarse(retryAt(h).Sub(ct.clock.now)))
	}
	return message.Message{}
}

func namesOfInputs(list []input) any {
	names := make([]message.Message, len(list))
	for i, in := range list {
		names[i] = in.name
	}
	return few(names)
}

// uses reports whether the need uses an input on a machine; see fsm.Spec.On.
func (n *need) uses(in input, m *machine) bool {
	if t := n.inputs.terminal; t != nil && in.spec.IsCopy() {
		return t.inPlace != m.ID
	}
	return n.usesSnapshot(m) || in.spec.Kind != fsm.TreeEnvironment
}
