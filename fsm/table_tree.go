package fsm

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// TreeKind is what a tree contains.
type TreeKind string

// Values of TreeKind.
const (
	TreeDataset     TreeKind = "dataset"
	TreeEnvironment TreeKind = "environment"
)

// Platform is what a machine provides, or the minimum that a tree requires. Empty fields are
// unknown on a machine, and require nothing on a tree.
type Platform struct {
	// Arch is named as GOARCH.
	Arch string `json:"arch,omitempty"`
	// Glibc is a version such as "2.35".
	Glibc string `json:"glibc,omitempty"`
	// CUDA is a version such as "12.4": the newest that a machine's driver supports, or the one
	// that an environment was built for.
	CUDA string `json:"cuda,omitempty"`
	// Targets lists the GPU architectures for which an environment's PyTorch was compiled, such as
	// "sm_80 sm_90 compute_90". It is empty if they are unknown, and on a machine.
	Targets string `json:"targets,omitempty" since:"18"`
}

// TreeInfo describes an immutable version of a directory.
type TreeInfo struct {
	// ID is the digest of the manifest.
	ID    string   `json:"id"`
	Kind  TreeKind `json:"kind"`
	Owner string   `json:"owner"`
	// Lineage is equal for the versions of one directory, which share unchanged files.
	Lineage string `json:"lineage,omitempty"`
	// Path is the directory that the tree was first read from.
	Path string `json:"path,omitempty"`
	// Mark identifies that directory on any machine; see localdata.Mark.
	Mark string `json:"mark,omitempty" since:"18"`
	// Bytes is the sum of the file sizes.
	Bytes uint64 `json:"bytes,omitempty"`
	Files uint64 `json:"files,omitempty"`
	// DiskBytes is the space that one copy occupies. If it is 0, Occupied estimates it.
	DiskBytes uint64 `json:"disk_bytes,omitempty"`
	// SharedBytes is the part of that space that it shares with the previous version.
	SharedBytes uint64   `json:"shared_bytes,omitempty"`
	Platform    Platform `json:"platform,omitzero"`
}

// DiskBlock is the allocation unit that disk usage assumes.
const DiskBlock = 4096

// Occupied returns the space that one copy occupies.
func (i *TreeInfo) Occupied() uint64 {
	if i.DiskBytes > 0 {
		return i.DiskBytes
	}
	// A file wastes half a block on average, and a tiny one still occupies a whole block.
	return max(i.Bytes+i.Files*DiskBlock/2, i.Files*DiskBlock)
}

// Tree is a registered tree with the machines that hold it.
type Tree struct {
	TreeInfo
	CreatedAt time.Time `json:"created_at"`
	// KeepUntil protects a tree before its submission, and RetryUntil after a run was cancelled
	// before it started.
	KeepUntil  time.Time `json:"keep_until,omitzero"`
	RetryUntil time.Time `json:"retry_until,omitzero"`
	// CachedUntil is how long the copies of a Directory stay, unless machines need the space.
	CachedUntil time.Time `json:"cached_until,omitzero"`
	// Holders are sorted by node, with at most one for each.
	Holders []Holder `json:"holders,omitempty"`
	// GivenTo is the recipient of a Transfer. Owner stays, because it is part of the manifest and
	// names the account that reads the original.
	GivenTo string `json:"given_to,omitempty"`
	// Taken describes the latest snapshot of an environment that resulted in this tree.
	Taken Taken `json:"taken,omitzero"`
}

// Taken records where and when an environment was read.
type Taken struct {
	Node string `json:"node"`
	// Home is the owner's home directory on that machine.
	Home string    `json:"home"`
	At   time.Time `json:"at"`
}

// User returns the user to whom the tree belongs now.
func (t *Tree) User() string { return cmp.Or(t.GivenTo, t.Owner) }

// HolderState is how much of a tree a machine has.
type HolderState string

// Values of HolderState.
const (
	HolderWanted   HolderState = "wanted"
	HolderComplete HolderState = "complete"
	HolderFailed   HolderState = "failed"
)

// Holder is a machine that has a tree, or should get it.
type Holder struct {
	Node  string      `json:"node"`
	State HolderState `json:"state"`
	// Since is when the holder entered its state.
	Since time.Time `json:"since"`
	// Reason explains the last failure. Failures counts them until the tree is complete. A complete
	// holder has the Reason of its last CompleteTree.
	Reason   message.Message `json:"reason,omitzero"`
	Failures int             `json:"failures,omitempty"`
	// Original is set if the machine has the tree as the user's directory at Path, not as a copy.
	// Both remain after a failure.
	Original bool   `json:"original,omitempty"`
	Path     string `json:"path,omitempty"`
	// Pinned is set if the tree is the current version of a dataset that is pinned to the machine.
	Pinned bool `json:"pinned,omitempty"`
	// Requested is set if a user asked for the copy, so the planner must not call it off.
	Requested bool `json:"requested,omitempty"`
	// Syncing is set while the machine is to replace an original on a file server with a copy.
	Syncing bool `json:"syncing,omitempty"`
}

// Holder returns a machine's holder, or nil. The tree may be nil.
func (t *Tree) Holder(node string) *Holder {
	if t != nil {
		for i := range t.Holders {
			if t.Holders[i].Node == node {
				return &t.Holders[i]
			}
		}
	}
	return nil
}

// CompleteOn reports whether a machine has the whole tree. The tree may be nil.
func (t *Tree) CompleteOn(node string) bool {
	h := t.Holder(node)
	return h != nil && h.State == HolderComplete
}

// Sources returns the holders that have the whole tree. The tree may be nil.
func (t *Tree) Sources() []Holder {
	if t == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Holders), func(h Holder) bool { return h.State != HolderComplete })
}

// Input is a tree that a run needs. The API resolves it; clients never name trees.
type Input struct {
	Tree string   `json:"tree"`
	Kind TreeKind `json:"kind"`
	// Dataset and Version identify a dataset's version, also after it is gone.
	Dataset DatasetName `json:"dataset,omitzero"`
	Version int         `json:"version,omitempty"`
	// Path is where the run sees the tree: absolute, or relative to its working directory.
	Path string `json:"path,omitempty"`
	// Sub is the subdirectory of the tree that appears at Path, or empty for all of it.
	Sub string `json:"sub,omitempty"`
	// Hub is the dataset's.
	Hub string `json:"hub,omitempty"`
	// Optional is set on a snapshot that a run may not have used: a kit copy's, or one submitted by
	// a release that started runs without their snapshots. Planner and worker ignore it.
	Optional bool `json:"optional,omitempty"`
	// Latest is set until UseLatest, if the run is to get what the original holds at its submission.
	Latest bool `json:"latest,omitempty" since:"20"`
	// Guessed is set from when the API infers a dataset from a path until it has checked that.
	Guessed bool `json:"-"`
}

// Name returns the input's name for use in messages: "dataset ana/coco", "environment /opt/env".
func (in Input) Name() message.Message {
	if in.IsCopy() {
		return message.New("terminal.input", "name", path.Base(in.Path))
	}
	if in.Kind == TreeDataset {
		return message.New("state.input_dataset", "dataset", in.Dataset)
	}
	return message.New("state.input_environment", "path", in.Path)
}

// treeUse counts the experiments that refer to a tree or to shipped code.
type treeUse struct {
	// active experiments have not ended. kept ones are active or still have their files.
	active, kept int
}

func useOf(e *Experiment) treeUse {
	switch {
	case e == nil:
	case !e.Status.Ended():
		return treeUse{active: 1, kept: 1}
	case e.HasFiles():
		return treeUse{kept: 1}
	}
	return treeUse{}
}

// countUses updates the index of uses for an experiment that changes from old, which may be nil.
func (f *tables) countUses(e *edit, old, now *Experiment) {
	if old != nil && (old.Data != now.Data || old.Copies != now.Copies) {
		f.changeUses(e, old, useOf(old), treeUse{})
		old = nil
	}
	f.changeUses(e, now, useOf(old), useOf(now))
}

func (f *tables) changeUses(e *edit, x *Experiment, was, is treeUse) {
	if was == is {
		return
	}
	b := f.batches.get(x.Batch).For(x)
	if b == nil { // see queueEntry
		return
	}
	for _, in := range b.Spec.Inputs {
		countUse(e, &f.treeUses, in.Tree, was, is)
	}
	if b.Spec.Code != "" {
		countUse(e, &f.codeUses, b.Spec.Code, treeUse{kept: was.kept}, treeUse{kept: is.kept})
	}
	if b.Spec.CodeBytes > 0 {
		countUse(e, &f.codeBatches, b.ID, treeUse{kept: was.kept}, treeUse{kept: is.kept})
	}
	if len(b.Spec.Inputs)+len(b.Spec.LocalData)+len(b.Spec.Directories()) > 0 {
		countUse(e, &f.travelers, b.ID, treeUse{active: was.active}, treeUse{active: is.active})
	}
}

func countUse[K any](e *edit, index *sorted[K, treeUse], key K, was, is treeUse) {
	if was == is {
		return
	}
	u := index.get(key)
	u.active += is.active - was.active
	u.kept += is.kept - was.kept
	if u == (treeUse{}) {
		deleteRow(e, index, key)
	} else {
		setRow(e, index, key, u)
	}
}

// holding is a key of the index of trees by machine.
type holding struct{ node, tree string }

func (a holding) compare(b holding) int {
	return cmp.Or(strings.Compare(a.node, b.node), strings.Compare(a.tree, b.tree))
}

func (f *tables) putTree(e *edit, r *Tree) {
	f.dropTree(e, r.ID)
	setRow(e, &f.trees, r.ID, r)
	for _, h := range r.Holders {
		setRow(e, &f.holdings, holding{h.Node, r.ID}, r)
	}
}

func (f *tables) dropTree(e *edit, id string) {
	if old := f.trees.get(id); old != nil {
		for _, h := range old.Holders {
			deleteRow(e, &f.holdings, holding{h.Node, id})
		}
		deleteRow(e, &f.trees, id)
	}
}
