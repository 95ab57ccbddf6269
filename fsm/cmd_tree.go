package fsm

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Limits on the text in a tree's record, in bytes.
const (
	maxTreeID   = 128
	maxTreePath = 4096
)

// RegisterTree records a tree and the machine that has it. Registering it again only adds the
// holder and renews its grace period. The entry must be from the owner or from that machine.
type RegisterTree struct {
	Tree TreeInfo `json:"tree"`
	Node string   `json:"node"`
	// Original is the path of the user's directory, or empty if the machine has a copy.
	Original string `json:"original,omitempty"`
	// Home is the owner's home directory on Node, for the snapshot of an environment.
	Home string `json:"home,omitempty" since:"18"`
}

// Kind implements Command.
func (*RegisterTree) Kind() string { return "register-tree" }

func (c *RegisterTree) apply(t *tx) Result {
	if t.by != c.Node && t.by != c.Tree.Owner {
		return refuse(Forbidden, message.New("state.tree_not_yours"))
	}
	if t.trees.get(c.Tree.ID) == nil && c.Original == "" {
		if why := t.view().SnapshotRefusal(c.Tree.Owner); !why.IsZero() {
			return refuse(Forbidden, why)
		}
	}
	tree, refusal := t.register(c.Tree, c.Node, c.Original)
	if tree == nil {
		return refusal
	}
	tree.KeepUntil = t.now.Add(submissionGrace)
	if c.Home != "" {
		tree.Taken = Taken{Node: c.Node, Home: c.Home, At: t.now}
	}
	t.put(tree)
	return ok()
}

// register returns a new or existing tree with a complete holder added, or else a rejection.
func (t *tx) register(info TreeInfo, node, original string) (*Tree, Result) {
	p := info.Platform
	switch {
	case info.ID == "" || len(info.ID) > maxTreeID || info.Owner == "" || len(info.Lineage)+len(info.Path) > 3*maxTreePath,
		info.Kind != TreeDataset && info.Kind != TreeEnvironment,
		len(p.Arch)+len(p.Glibc)+len(p.CUDA) > maxTreeID || len(p.Targets) > maxTreePath,
		original != "" && !validTreePath(original):
		return nil, refuse(Invalid, message.New("state.tree_invalid"))
	case !t.isMember(node):
		return nil, refuse(NotFound, message.New("state.named_node_not_member", "node", node))
	}
	tree := t.tree(info.ID)
	if tree == nil {
		tree = &Tree{TreeInfo: info, CreatedAt: t.now}
	} else if tree.Owner != info.Owner || tree.Kind != info.Kind {
		return nil, refuse(Conflict, message.New("state.tree_differs"))
	}
	// A copy is not given up for an original, which its user may change at any time.
	if h := tree.Holder(node); original == "" || h == nil || h.State != HolderComplete || h.Original {
		t.complete(tree, node, original)
	}
	tree.Holder(node).Reason = message.Message{}
	return tree, ok()
}

func validTreePath(p string) bool { return path.IsAbs(p) && len(p) <= maxTreePath }

func (t *tx) isMember(node string) bool {
	n := t.nodes.get(node)
	return n != nil && !n.Removed
}

// tree returns a copy to change, or nil.
func (t *tx) tree(id string) *Tree {
	old := t.trees.get(id)
	if old == nil {
		return nil
	}
	c := *old
	c.Holders = slices.Clone(old.Holders)
	return &c
}

// enter moves a machine's holder into a state, and adds the holder if necessary.
func (t *Tree) enter(node string, state HolderState, now time.Time) *Holder {
	i, found := slices.BinarySearchFunc(t.Holders, node, func(h Holder, node string) int { return strings.Compare(h.Node, node) })
	if !found {
		t.Holders = slices.Insert(t.Holders, i, Holder{Node: node})
	}
	h := &t.Holders[i]
	if h.State != state {
		h.State = state
		h.Since = now
	}
	if state == HolderWanted {
		h.Original = false
		h.Path = ""
	}
	return h
}

func (t *Tree) leave(node string) {
	t.Holders = slices.DeleteFunc(t.Holders, func(h Holder) bool { return h.Node == node })
}

// lose removes a machine's content. A pinned tree is fetched again.
func (t *Tree) lose(node string, now time.Time) {
	if t.Holder(node).Pinned {
		t.enter(node, HolderWanted, now)
	} else {
		t.leave(node)
	}
}

func (t *tx) complete(tree *Tree, node, original string) {
	h := tree.enter(node, HolderComplete, t.now)
	h.Original = original != ""
	h.Path = original
	h.Reason = message.Message{}
	h.Failures = 0
	h.Requested = false
	h.Syncing = h.Syncing && h.Original
}

// WantTree asks machines to get a tree, or to try again after a failure.
type WantTree struct {
	Tree  string   `json:"tree"`
	Nodes []string `json:"nodes"`
	// Requested is set if a user asks, who must be allowed to use the tree unless Admin is set.
	Requested bool `json:"requested,omitempty"`
	Admin     bool `json:"admin,omitempty"`
	// Local asks for the tree on the machines' own disks, even if they see it on a file server.
	Local bool `json:"local,omitempty" since:"19"`
}

// Kind implements Command.
func (*WantTree) Kind() string { return "want-tree" }

func (c *WantTree) apply(t *tx) Result {
	tree := t.tree(c.Tree)
	if tree == nil || (c.Requested && !c.Admin && !t.view().MayUse(t.by, c.Tree)) {
		return refuse(NotFound, message.New("state.tree_not_found"))
	}
	for _, node := range c.Nodes {
		if !t.isMember(node) {
			return refuse(NotFound, message.New("state.named_node_not_member", "node", node))
		}
		if !tree.CompleteOn(node) {
			h := tree.enter(node, HolderWanted, t.now)
			h.Requested = h.Requested || c.Requested
		}
		if h := tree.Holder(node); c.Local && (h.State != HolderComplete || h.Original) {
			h.Syncing = true
		}
	}
	t.put(tree)
	return ok()
}

// CompleteTree is a machine's own report that it has a whole tree, whether or not it was asked to.
type CompleteTree struct {
	Tree string `json:"tree"`
	Node string `json:"node"`
	// Original is as in RegisterTree.
	Original string `json:"original,omitempty"`
	// Final ends Holder.Syncing, even if the machine still has only the original.
	Final bool `json:"final,omitempty" since:"19"`
	// Reason says why an original could not be copied, or how the source of a copy has changed.
	Reason message.Message `json:"reason,omitzero" since:"19"`
}

// Kind implements Command.
func (*CompleteTree) Kind() string { return "complete-tree" }

func (c *CompleteTree) apply(t *tx) Result {
	tree, refusal := t.reportedTree(c.Tree, c.Node)
	if tree == nil {
		return refusal
	}
	if c.Original != "" && !validTreePath(c.Original) {
		return refuse(Invalid, message.New("state.tree_invalid"))
	}
	t.complete(tree, c.Node, c.Original)
	h := tree.Holder(c.Node)
	h.Syncing = h.Syncing && !c.Final
	h.Reason = t.stored(c.Reason)
	t.put(tree)
	return ok()
}

// reportedTree returns a tree that a machine reports on, or else a rejection.
func (t *tx) reportedTree(id, node string) (*Tree, Result) {
	tree := t.tree(id)
	switch {
	case t.by != node || !t.isMember(node):
		return nil, refuse(Forbidden, message.New("state.tree_not_yours"))
	case tree == nil:
		return nil, refuse(NotFound, message.New("state.tree_not_found"))
	}
	return tree, ok()
}

// FailTree is a machine's own report that it could not get a tree, or that what it had is lost or
// has changed. Unlike DropTree, it leaves the reason for users to see.
type FailTree struct {
	Tree   string          `json:"tree"`
	Node   string          `json:"node"`
	Reason message.Message `json:"reason"`
}

// Kind implements Command.
func (*FailTree) Kind() string { return "fail-tree" }

func (c *FailTree) apply(t *tx) Result {
	tree, refusal := t.reportedTree(c.Tree, c.Node)
	if tree == nil {
		return refusal
	}
	if tree.Holder(c.Node) == nil {
		return refuse(Conflict, message.New("state.tree_not_held", "node", t.nameOf(c.Node)))
	}
	h := tree.enter(c.Node, HolderFailed, t.now)
	h.Since = t.now
	h.Reason = t.stored(c.Reason)
	h.Failures++
	t.put(tree)
	t.collectTree(tree.ID)
	return ok()
}

// DropReason is why a holder is dropped.
type DropReason string

// Values of DropReason.
const (
	// DropEvicted frees space. The machine deletes its copy only after the command has succeeded.
	DropEvicted DropReason = "evicted"
	// DropLost reports content that is missing or has changed, and is never rejected.
	DropLost DropReason = "lost"
	// DropUnwanted calls off a transfer. It is the only reason that others than the machine may
	// give.
	DropUnwanted DropReason = "unwanted"
)

// DropTree removes a machine from a tree's holders. It succeeds if the machine is not one of them.
type DropTree struct {
	Tree   string     `json:"tree"`
	Node   string     `json:"node"`
	Reason DropReason `json:"reason"`
}

// Kind implements Command.
func (*DropTree) Kind() string { return "drop-tree" }

func (c *DropTree) apply(t *tx) Result {
	switch {
	case c.Reason != DropEvicted && c.Reason != DropLost && c.Reason != DropUnwanted:
		return refuse(Invalid, message.New("state.tree_invalid"))
	case c.Reason != DropUnwanted && t.by != c.Node:
		return refuse(Forbidden, message.New("state.tree_not_yours"))
	}
	tree := t.tree(c.Tree)
	h := tree.Holder(c.Node)
	if h == nil {
		return ok()
	}
	if c.Reason == DropEvicted {
		if why := t.view().Unevictable(c.Tree, c.Node); !why.IsZero() {
			return refuse(Conflict, why)
		}
	}
	isAwaited := h.Requested && h.State == HolderWanted
	if c.Reason == DropUnwanted && (h.State == HolderComplete || h.Pinned || isAwaited) {
		return refuse(Conflict, message.New("state.tree_still_wanted", "node", t.nameOf(c.Node)))
	}
	tree.lose(c.Node, t.now)
	t.put(tree)
	t.collectTree(tree.ID)
	return ok()
}

// Unevictable returns the reason why a machine must keep a tree, or the zero message.
func (v View) Unevictable(id, node string) message.Message {
	tree := v.trees.get(id)
	h := tree.Holder(node)
	switch {
	case h == nil:
		return message.Message{}
	case h.Pinned:
		return message.New("state.tree_pinned")
	case h.State != HolderComplete:
		return message.Message{}
	case h.Original:
		return message.New("state.tree_original")
	case v.TreeInUse(id, node):
		return message.New("state.tree_in_use")
	}
	replaces := func(o Holder) bool { return o.Node != node && tree.canReplace(o) }
	if v.needed(tree, v.Time()) && !slices.ContainsFunc(tree.Sources(), replaces) {
		return message.New("state.tree_last_copy")
	}
	return message.Message{}
}

// dropHoldersOn forgets what a removed machine held.
func (t *tx) dropHoldersOn(node string) {
	for _, old := range slices.Collect(values(t.datasets.all())) {
		if i := slices.Index(old.Pins, node); i >= 0 {
			d := old.clone()
			d.Pins = slices.Delete(d.Pins, i, i+1)
			t.put(d)
		}
	}
	var held []string
	for tree := range t.view().TreesOn(node) {
		held = append(held, tree.ID)
	}
	for _, id := range held {
		tree := t.tree(id)
		tree.leave(node)
		t.put(tree)
		t.collectTree(id)
	}
}
