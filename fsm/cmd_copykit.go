package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// CopyKit attaches a snapshot of one machine's checkout to a batch of cvlab-kit configs, so that
// machines without a checkout can run it.
type CopyKit struct {
	Batch uint64 `json:"batch"`
	Code  string `json:"code"`
	// Tree is the owner's snapshot of the checkout's environment, or "" if it uses the system's.
	Tree string `json:"tree,omitempty"`
}

// Kind implements Command.
func (*CopyKit) Kind() string { return "copy-kit" }

func (c *CopyKit) apply(t *tx) Result {
	old := t.batches.get(c.Batch)
	tree := t.tree(c.Tree)
	switch {
	case old == nil:
		return refuse(NotFound, message.New("state.experiment_not_found", "experiment", c.Batch))
	case !old.Spec.UsesMachineKit() || old.Spec.Environment != "":
		return ok() // another machine was faster
	case c.Code == "" || (c.Tree != "" && (tree == nil || tree.Kind != TreeEnvironment)):
		return refuse(Invalid, message.New("state.tree_differs"))
	}
	b := *old
	b.Spec.Code = c.Code
	b.Spec.KitCopy = true
	if tree != nil {
		b.Spec.Environment = tree.Path
		b.Spec.Inputs = append(slices.Clip(b.Spec.Inputs), Input{Tree: c.Tree, Kind: tree.Kind, Path: tree.Path, Optional: true})
	}
	by := t.by
	t.by = b.User
	r := t.claimInputs(&b.Spec)
	t.by = by
	if r.Refused() {
		return r
	}
	t.replaceInputs(&b)
	return ok()
}

// replaceInputs stores a batch that has other inputs or code than before.
func (t *tx) replaceInputs(b *Batch) {
	for ordinal := range b.Count { // its uses are counted again with the new inputs
		e := t.experiment(b.Member(ordinal))
		t.changeUses(t.edit, e, useOf(e), treeUse{})
	}
	t.put(b)
	for ordinal := range b.Count { // the indexes hold the batch
		e := t.experiment(b.Member(ordinal))
		t.changeUses(t.edit, e, treeUse{}, useOf(e))
		if !e.Status.Ended() {
			t.storeExperiment(e)
		}
	}
}

// UsesMachineKit reports whether a spec runs the checkout of cvlab-kit that its machine has.
func (s *Spec) UsesMachineKit() bool { return s.NeedsKit() && s.Code == "" }

// WithoutKitCopy returns the spec as it was before CopyKit.
func (s *Spec) WithoutKitCopy() *Spec {
	if !s.KitCopy {
		return s
	}
	own := *s
	own.Code = ""
	own.Environment = ""
	own.KitCopy = false
	own.Inputs = slices.DeleteFunc(slices.Clone(s.Inputs), func(in Input) bool { return in.Kind == TreeEnvironment })
	return &own
}

// On returns the spec as a machine runs it: one with its own checkout needs no copy. n may be nil.
func (s *Spec) On(n *Node) *Spec {
	if n != nil && n.Kit {
		return s.WithoutKitCopy()
	}
	return s
}
