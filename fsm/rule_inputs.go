package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// MaxInputs is the maximum number of inputs, and of local data directories, of a submission.
const MaxInputs = 256

// Grace periods of a tree that no run refers to.
const (
	submissionGrace = time.Hour      // between its registration and the submission
	cancelGrace     = 24 * time.Hour // for retrying a run that was cancelled before it started
)

// claimInputs checks that the submitter may use all inputs, and ends their grace periods, because
// the new experiments now keep them and the code.
func (t *tx) claimInputs(s *Spec) Result {
	if len(s.Inputs) > MaxInputs || len(s.LocalData) > MaxInputs {
		return refuse(Invalid, message.New("state.too_many_inputs", "most", MaxInputs))
	}
	for _, in := range s.Inputs {
		switch tree := t.tree(in.Tree); {
		case tree == nil:
			return refuse(NotFound, t.view().Unavailable(in))
		case tree.Kind != in.Kind:
			return refuse(Invalid, message.New("state.tree_differs"))
		case !t.view().MayUse(t.by, in.Tree):
			return refuse(Forbidden, message.New("state.input_private", "input", in.Name(), "user", tree.Owner))
		}
	}
	// Nothing is written before all checks have passed, since a group continues after a rejection.
	if deleted := t.deletedCode.get(s.Code); deleted != nil {
		t.drop(deleted) // it was shipped again
	}
	for _, in := range s.Inputs {
		if tree := t.tree(in.Tree); !tree.KeepUntil.IsZero() {
			tree.KeepUntil = time.Time{}
			t.put(tree)
		}
	}
	return ok()
}

// MissingInput returns the first required dataset that is not complete on a machine, or nil.
// Environments are left to the planner and the worker.
func (v View) MissingInput(s *Spec, node string) *Input {
	for i := range s.Inputs {
		if in := &s.Inputs[i]; in.Kind == TreeDataset && !in.Optional && !v.trees.get(in.Tree).CompleteOn(node) {
			return in
		}
	}
	return nil
}

// keepForRetry starts the grace period of the inputs of an experiment that ends without having run.
func (t *tx) keepForRetry(e *Experiment) {
	if e.Attempts > 0 || !e.Status.Ended() || t.trees.first() == nil {
		return
	}
	if old := t.experiments.get(e.ID); old == nil || old.Status.Ended() {
		return
	}
	until := t.now.Add(cancelGrace)
	for _, in := range t.batches.get(e.Batch).Spec.Inputs {
		if old := t.trees.get(in.Tree); old != nil && old.Kind == TreeEnvironment && old.RetryUntil.Before(until) {
			tree := t.tree(in.Tree)
			tree.RetryUntil = until
			t.put(tree)
		}
	}
}

// needed reports whether a tree's last copy must be kept.
func (f *tables) needed(tree *Tree, now time.Time) bool {
	if tree.IsDirectory() {
		return f.treeUses.get(tree.ID).active > 0
	}
	return f.treeUses.get(tree.ID).kept > 0 || tree.KeepUntil.After(now) || tree.RetryUntil.After(now) || f.isCurrent(tree.ID)
}

// unused reports whether a tree's record can be dropped, which makes machines delete their copies.
func (f *tables) unused(tree *Tree, now time.Time) bool {
	switch {
	case tree.Kind == TreeEnvironment:
		return !f.needed(tree, now)
	case tree.IsDirectory():
		return !f.needed(tree, now) && !tree.CachedUntil.After(now)
	case f.treeUses.get(tree.ID).active > 0 || tree.KeepUntil.After(now) || f.isCurrent(tree.ID):
		return false
	}
	return len(f.datasetsOf(tree.ID)) == 0 || len(tree.Sources()) == 0
}

// HasUnusedTrees reports whether CollectTrees would drop anything at time now.
func (v View) HasUnusedTrees(now time.Time) bool {
	for _, tree := range v.trees.all() {
		if v.unused(tree, now) {
			return true
		}
	}
	return false
}

// CollectTrees drops the trees that have become unused without a command that noticed it, such as
// those whose grace period has ended.
type CollectTrees struct{}

// Kind implements Command.
func (*CollectTrees) Kind() string { return "collect-trees" }

func (*CollectTrees) apply(t *tx) Result {
	t.collectTrees()
	return ok()
}

func (t *tx) collectTrees() {
	for _, tree := range slices.Collect(values(t.trees.all())) {
		t.collectTree(tree.ID)
	}
}

// collectTree drops a tree if it is unused.
func (t *tx) collectTree(id string) {
	tree := t.trees.get(id)
	if tree == nil || !t.unused(tree, t.now) {
		return
	}
	t.drop(tree)
	for _, old := range t.datasetsOf(id) {
		d := old.clone()
		d.Versions = slices.DeleteFunc(d.Versions, func(v DatasetVersion) bool { return v.Tree == id })
		t.put(d)
	}
}

// redateTrees applies a SetClock to trees and datasets.
func (t *tx) redateTrees(r redating, old tables) {
	for id := range old.trees.all() {
		tree := t.tree(id)
		for i := range tree.Holders {
			r.move(&tree.Holders[i].Since)
		}
		for _, until := range []*time.Time{&tree.KeepUntil, &tree.RetryUntil} {
			if latest := r.to.Add(cancelGrace); until.After(latest) {
				*until = latest
				r.moved = true
			}
		}
		if latest := r.to.Add(latestCached); tree.CachedUntil.After(latest) {
			tree.CachedUntil = latest
			r.moved = true
		}
		r.move(&tree.CreatedAt)
		if r.changed() {
			t.put(tree)
		}
	}
	for _, x := range old.datasets.all() {
		d := x.clone()
		for i := range d.Versions {
			r.move(&d.Versions[i].CreatedAt)
		}
		r.move(&d.CreatedAt)
		if r.changed() {
			t.put(d)
		}
	}
}
