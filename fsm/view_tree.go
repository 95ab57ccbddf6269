package fsm

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Tree returns a tree, or nil if it does not exist. Trees are not redacted: a caller that serves a
// user must reach them through a visible dataset or run, or check MayUse.
func (v View) Tree(id string) *Tree { return v.trees.get(id) }

// Trees iterates over all trees in ID order.
func (v View) Trees() iter.Seq[*Tree] { return values(v.trees.all()) }

// TreesOn iterates over the trees that have a holder on a machine, in any state.
func (v View) TreesOn(node string) iter.Seq2[*Tree, *Holder] {
	return func(yield func(*Tree, *Holder) bool) {
		for k, t := range v.holdings.from(holding{node: node}) {
			if k.node != node || !yield(t, t.Holder(node)) {
				return
			}
		}
	}
}

// TreesOnlyOn returns the needed trees that would be lost with a machine if only the machines in
// safe remained.
func (v View) TreesOnlyOn(node string, safe map[string]bool) (only []*Tree) {
	for t, h := range v.TreesOn(node) {
		remains := func(o Holder) bool { return o.Node != node && safe[o.Node] && t.canReplace(o) }
		if h.State == HolderComplete && t.canReplace(*h) && v.needed(t, v.Time()) && !slices.ContainsFunc(t.Sources(), remains) {
			only = append(only, t)
		}
	}
	return only
}

// canReplace reports whether a holder can replace another one. The original of an environment
// cannot: it is snapshotted because it is expected to change.
func (t *Tree) canReplace(h Holder) bool { return !h.Original || t.Kind == TreeDataset }

// EnvironmentSource returns the value of the environment option that takes a snapshot again, such
// as gpu1:~/envs/vision, or "" if its machine is unknown.
func (v View) EnvironmentSource(t *Tree) string {
	n := v.Node(t.Taken.Node)
	if n == nil || n.Removed || t.GivenTo != "" {
		return ""
	}
	if rest, ok := strings.CutPrefix(t.Path, t.Taken.Home+"/"); ok {
		return n.Name + ":~/" + rest
	}
	return n.Name + ":" + t.Path
}

// IsCurrent reports whether a tree is the current version of a dataset.
func (v View) IsCurrent(tree string) bool { return v.isCurrent(tree) }

// SameTrees reports in constant time that no tree or dataset has changed between two views.
func (v View) SameTrees(o View) bool {
	return o.tables != nil && v.trees == o.trees && v.datasets == o.datasets
}

// TreeUsers returns the number of experiments that refer to a tree and have not ended.
func (v View) TreeUsers(id string) int { return v.treeUses.get(id).active }

// BatchesWithInputs iterates over the batches that have data or Inputs and an experiment that
// has not ended. It visits no experiments.
func (v View) BatchesWithInputs() iter.Seq[*Batch] {
	return func(yield func(*Batch) bool) {
		for id := range v.travelers.all() {
			if !yield(v.Batch(id)) {
				return
			}
		}
	}
}

// TreeInUse reports whether an open attempt on a machine refers to a tree.
func (v View) TreeInUse(id, node string) bool {
	for k, p := range v.open.from(openKey{node: node}) {
		if k.node != node {
			break
		}
		if p.Batch != nil && slices.ContainsFunc(p.Batch.Spec.Inputs, func(in Input) bool { return in.Tree == id }) {
			return true
		}
	}
	return false
}

// MayUse reports whether a user owns a tree, or may use a dataset that has it as a version.
func (v View) MayUse(user, id string) bool {
	t := v.trees.get(id)
	return t != nil && (t.User() == user || slices.ContainsFunc(v.datasetsOf(id), func(d *Dataset) bool { return v.MayUseDataset(user, d) }))
}

// MayUseDataset reports whether a dataset is the user's own or shared with them.
func (v View) MayUseDataset(user string, d *Dataset) bool {
	return d.Owner == user || d.Lab || slices.ContainsFunc(d.Projects, func(p string) bool { return v.projects.get(p).readBy(user) })
}

// Unavailable returns the reason why no machine holds an input, or the zero message if one does.
func (v View) Unavailable(in Input) message.Message {
	if t := v.trees.get(in.Tree); t != nil && slices.ContainsFunc(t.Holders, func(h Holder) bool { return h.State == HolderComplete }) {
		return message.Message{}
	}
	if in.IsCopy() {
		return message.New("terminal.unheld", "input", in.Name())
	}
	if in.Kind != TreeDataset {
		return message.New("state.environment_gone", "path", in.Path)
	}
	switch d := v.datasetNamed(in.Dataset); {
	case d == nil:
		return message.New("state.dataset_was_removed", "dataset", in.Dataset)
	case d.Current().Tree == in.Tree:
		return message.New("state.dataset_unheld", "dataset", in.Dataset)
	}
	return message.New("state.dataset_version_gone", "dataset", in.Dataset, "version", in.Version)
}

// Dataset returns a dataset, or nil if it does not exist or is hidden.
func (v View) Dataset(name DatasetName) *Dataset { return v.redactDataset(v.datasets.get(name)) }

// Datasets iterates over the visible datasets by owner and name.
func (v View) Datasets() iter.Seq[*Dataset] {
	return func(yield func(*Dataset) bool) {
		for _, d := range v.datasets.all() {
			d = v.redactDataset(d)
			if d != nil && !yield(d) {
				return
			}
		}
	}
}

// DatasetsOf returns the visible datasets that have a tree as a version.
func (v View) DatasetsOf(tree string) []*Dataset {
	var found []*Dataset
	for _, d := range v.datasetsOf(tree) {
		d = v.redactDataset(d)
		if d != nil {
			found = append(found, d)
		}
	}
	return found
}

// ErrAmbiguousDataset is the cause of FindDataset's error if several datasets have the name.
var ErrAmbiguousDataset = errors.New("several datasets have this name")

// FindDataset resolves a name as a user typed it, or returns the reason why it cannot. NAME is the
// user's own dataset, or else the only one of that name that is shared with them. OWNER/NAME is any
// visible dataset, which an administrator may see without being allowed to use it.
func (v View) FindDataset(user, name string) (*Dataset, error) {
	key := DatasetName{Owner: user, Name: name}
	i := strings.LastIndexByte(name, '/')
	if i >= 0 {
		key = DatasetName{Owner: name[:i], Name: name[i+1:]}
	}
	if d := v.redactDataset(v.datasetNamed(key)); d != nil {
		return d, nil
	}
	var found *Dataset
	var names []string
	for d := range v.Datasets() {
		if i < 0 && d.Name == name && v.MayUseDataset(user, d) {
			found = d
			names = append(names, d.String())
		}
	}
	switch len(names) {
	case 0:
		return nil, message.Err("state.dataset_not_found", "dataset", name)
	case 1:
		return found, nil
	}
	return nil, message.Err("state.dataset_ambiguous", "dataset", name, "datasets", names).Because(ErrAmbiguousDataset)
}
