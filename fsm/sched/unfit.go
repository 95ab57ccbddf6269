package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
)

// TooLarge returns the reason why no machines could run a spec even if they were idle, for lack of
// GPUs, GPU memory, cores or memory. It returns the zero message if some could.
func TooLarge(v fsm.View, spec *fsm.Spec) message.Message {
	n := newNeed(v, keyOf(spec, v.HasGPUs()), spec)
	n.kit = false
	n.where = nil
	var matches []match
	fit := 0
	for node := range v.Nodes() {
		if node.NoExec {
			continue
		}
		x := match{machine: &machine{Node: node}}
		x.addCards()
		x.obstacle, x.unfit = n.unfit(x.machine)
		x.asked = n.askedOf(x.machine)
		isUnknown := x.obstacle == unknownCapacity ||
			slices.ContainsFunc(x.cards, func(c *card) bool { return c.total == 0 })
		if isUnknown {
			return message.Message{}
		}
		if x.fits() && len(x.asked) < n.gpus {
			x.unfit = n.tooFew(x)
		}
		if x.fits() {
			fit++
		}
		matches = append(matches, x)
	}
	isListed := slices.ContainsFunc(matches, func(x match) bool { return n.node == "" || x.ID == n.nodeID })
	if fit >= n.nodes || !isListed {
		return message.Message{}
	}
	return n.unfitNodes(matches)
}

// unfitNodes explains why the machines cannot satisfy the need, naming a few of them.
func (n *need) unfitNodes(matches []match) message.Message {
	if why := n.noneLargeEnough(matches); !why.IsZero() && n.nodeID == "" {
		return why
	}
	type group struct {
		state message.Message
		nodes []string
	}
	var groups []group
	unfit := 0
	allLackKit := true
	for _, v := range matches {
		if v.fits() || (n.nodeID != "" && v.ID != n.nodeID) {
			continue
		}
		unfit++
		allLackKit = allLackKit && v.obstacle == lacksKit
		// A prerequisite that several machines lack is reported once, since its message includes
		// the fix.
		i := slices.IndexFunc(groups, func(g group) bool {
			return g.state == v.unfit && (v.obstacle == lacksPrerequisite || v.obstacle == closedAccount || v.lacking != noShortage)
		})
		if i < 0 {
			i = len(groups)
			groups = append(groups, group{state: v.unfit})
		}
		groups[i].nodes = append(groups[i].nodes, v.Name)
	}
	fit := len(matches) - unfit // fit applies only if no node was requested
	more := unfit
	var reasons []message.Message
	for _, g := range groups[:min(len(groups), maxNamed)] {
		reason := message.New("plan.node_state", "node", g.nodes[0], "state", g.state)
		if len(g.nodes) > 1 {
			reason = message.New("plan.nodes_lack", "first", reason, "others", few(g.nodes[1:]))
		}
		reasons = append(reasons, reason)
		more -= len(g.nodes)
	}
	if more > 0 {
		reasons = append(reasons, message.New("plan.more_nodes_unfit", "nodes", more))
	}
	switch {
	case n.nodeID != "":
		return reasons[0]
	case len(reasons) == 0:
		return message.New("plan.cluster_size", "nodes", fit)
	case fit == 0 && allLackKit:
		return message.New("plan.no_node_has_kit")
	case fit > 0:
		return message.New("plan.few_nodes_fit", "fit", fit, "nodes", len(matches), "reasons", reasons)
	}
	return message.New("plan.no_node_fits", "reasons", reasons)
}

// obstacle classifies the reasons why a machine is unfit, where that affects the explanation.
type obstacle uint8

const (
	unclassified      obstacle = iota // any other reason, or none
	lacksKit                          // it has no cvlab-kit at all
	lacksPrerequisite                 // an attempt has failed there for lack of something
	lacksOutput                       // the output of earlier attempts is on the need's home
	closedAccount                     // the user may not run under its account
	unknownCapacity                   // it has not reported its cores and memory
)

// admits reports whether a machine can satisfy the need, ignoring its GPUs.
func (n *need) admits(m *machine) bool {
	_, why := n.unfit(m)
	return why.IsZero()
}

// unfit returns the reason why a machine cannot satisfy the need, ignoring its GPUs.
func (n *need) unfit(m *machine) (obstacle, message.Message) {
	switch {
	case n.node != "" && m.ID != n.nodeID:
		return unclassified, message.New("plan.node_not_requested")
	case !m.out.IsZero():
		return unclassified, m.out
	case n.isClosed(m):
		return closedAccount, whyClosed(m.Node)
	case n.kit && !m.Kit && !m.KitProblem.IsZero():
		return unclassified, message.New("plan.node_kit_broken", "problem", m.KitProblem)
	case n.kit && !m.Kit:
		return lacksKit, message.New("plan.node_no_kit")
	}
	if l, lacks := n.lacks[m.ID]; lacks {
		return lacksPrerequisite, message.New("plan.node_lacks", "reason", l.Reason)
	}
	if why := n.lacksLibrary(m); !why.IsZero() {
		return unclassified, why
	}
	for _, key := range sortedKeys(n.where) {
		want := n.where[key]
		switch got, labelled := m.Labels[key]; {
		case key == fsm.WhereGPU:
			if !slices.ContainsFunc(m.cards, func(c *card) bool { return n.named(c) }) {
				return unclassified, message.New("plan.node_no_gpu_of_model", "model", want)
			}
		case !labelled:
			return unclassified, message.New("plan.node_no_label", "label", key)
		case got != want:
			return unclassified, message.New("plan.node_other_label", "label", key, "value", got)
		}
	}
	return n.tooSmall(m)
}

// tooFew explains why a machine's GPUs are insufficient even after all the queue's work on them has
// ended.
func (n *need) tooFew(v match) message.Message {
	if len(v.cards) == 0 {
		if n.node != "" {
			return message.New("plan.node_no_gpu_but_cpu")
		}
		return message.New("plan.node_no_gpu")
	}
	asked := len(v.asked)
	if asked >= n.gpus {
		t := n.tally(v)
		if could := n.couldServe(v.asked); could > 0 {
			return t.because(message.New("plan.node_few_gpus_usable", "gpus", could, "total", t.total))
		}
		return t.because(message.New("plan.node_no_gpu_usable", "total", t.total))
	}
	switch why, unsuitable := n.whyUnsuitable(v.cards...); {
	case unsuitable > 0 && len(v.cards) >= n.gpus:
		return message.New("plan.gpus_unsuitable", "count", unsuitable, "reason", why)
	case len(v.cards) >= n.gpus && slices.ContainsFunc(v.cards, n.alone):
		return message.New("plan.node_gpus_are_instances")
	case len(n.indexes) > 0:
		return message.New("plan.node_no_such_index", "gpus", len(v.cards))
	case n.leastMemory > n.memory && len(v.cards) >= n.gpus:
		return message.New("plan.node_few_gpus_of_size", "gpus", asked, "memory", bytesize.GiB(n.leastMemory))
	case n.memory > 0 && len(v.cards) >= n.gpus:
		if asked == 0 {
			return message.New("plan.node_no_gpu_of_size", "memory", bytesize.GiB(n.memory))
		}
		return message.New("plan.node_few_gpus_of_size", "gpus", asked, "memory", bytesize.GiB(n.memory))
	case n.where[fsm.WhereGPU] != "" && len(v.cards) >= n.gpus:
		if asked == 0 {
			return message.New("plan.node_no_gpu_of_model", "model", n.where[fsm.WhereGPU])
		}
		return message.New("plan.node_few_gpus_of_model", "gpus", asked, "model", n.where[fsm.WhereGPU])
	}
	return message.New("plan.node_gpus", "gpus", len(v.cards))
}
