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
	// waived lists the optional inputs that too few machines can get.
	waived []input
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

// isOptional reports whether a run can start without an input. Without its snapshot, a run uses the
// environment that the machine has at the same path.
func isOptional(in *fsm.Input) bool { return in.Optional || in.Kind == fsm.TreeEnvironment }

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
		parts = append(parts, in.Tree, in.Dataset.Owner, in.Dataset.Name, in.Path, strconv.FormatBool(in.Optional))
	}
	return strings.Join(append(parts, spec.LocalData...), "\x00")
}

// require adds a submission's inputs to a new need. An optional input is treated as required while
// enough machines have it or can get it, so it decides where a run starts but never whether.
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
	for _, optional := range []bool{false, true} {
		for i := range all {
			given := &all[i]
			st := s.copies.locate(given.Tree)
			if isOptional(given) != optional || slices.ContainsFunc(n.inputs.trees, func(in input) bool { return in.locatedTree == st }) {
				continue
			}
			in := input{locatedTree: st, name: given.Name(), spec: given}
			if !s.prepared && NeedsPreparing(st.Tree) {
				in.view = ViewKey(user, given.Tree)
			}
			if !optional || s.attainable(n, in) {
				n.inputs.trees = append(n.inputs.trees, in)
			} else {
				n.inputs.waived = append(n.inputs.waived, in)
			}
		}
	}
}

// mostFailures is the number of failed copies after which a machine no longer counts on getting an
// optional input.
const mostFailures = 2

// attainable reports whether enough machines that suit a need have an optional input or can get it.
func (s *survey) attainable(n *need, in input) bool {
	// A machine that restarts or misses a few reports must not change what a run gets.
	returns := func(m *machine) bool { return !m.online && m.quiet < s.limits.AvoidFor }
	sourced := in.online || slices.ContainsFunc(in.offline, returns)
	able := 0
	for _, m := range s.machines {
		if !incompatible(in.Tree, m.Node, n.gpus > 0).IsZero() {
			continue
		}
		if !s.copies.holds(m, in.locatedTree) {
			h := in.Holder(m.ID)
			if !sourced || (s.copies.backsOff(h) && h.Failures >= mostFailures) || s.copies.spaceOn(m, append(s.copies.missingOn(n, m), in)) > m.cacheRoom() {
				continue
			}
		}
		isRequested := n.node == "" || m.ID == n.nodeID
		suits := returns(m) && !m.NoExec && !m.Draining && len(m.GPUs) >= n.gpus && isRequested
		if !suits {
			v := s.judge(n, m)
			suits = v.eligible() || v.lacking == unchecked || v.lacking == unscanned || v.lacking == unanswered
		}
		if suits {
			able++
			if able == n.nodes {
				return true
			}
		}
	}
	return false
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
	for _, in := range n.inputs.waived {
		// Without its snapshot, the run would get the same environment from a shared directory.
		if h := in.Holder(m.ID); in.CompleteOn(m.ID) && h.Original && n.uses(in, m) {
			if why := IncompatibleAtPath(in.Tree, m.Node, n.node != "", n.gpus > 0); !why.IsZero() {
				return unable, why
			}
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

// whyWaived returns the reason why a machine does not get a need's waived inputs, or the zero
// message.
func (ct *copyTracker) whyWaived(n *need, m *machine) message.Message {
	missing := ct.missingOn(n, m)
	for _, in := range n.inputs.waived {
		if why := incompatible(in.Tree, m.Node, n.gpus > 0); !why.IsZero() {
			return why
		}
		if !ct.holds(m, in.locatedTree) {
			missing = append(missing, in)
		}
	}
	return ct.obstacles(missing, m)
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
	return n.usesSnapshot(m) || in.Kind != fsm.TreeEnvironment
}
