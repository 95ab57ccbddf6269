package fsm

import (
	"math"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// SmallCode is the size in bytes up to which shipped code outlives the files of its runs, like
// their config, so that they can be rerun. The archive evicts such code when it needs the space.
const SmallCode = 2 << 20

// deletedCode marks shipped code that machines delete, until a new submission refers to it.
type deletedCode struct {
	Digest string `json:"digest"`
	// Index is the log index of the deletion.
	Index uint64 `json:"index"`
}

// CodeDeletedAt returns the log index at which shipped code was deleted with its last run, or 0.
func (v View) CodeDeletedAt(digest string) uint64 {
	if d := v.deletedCode.get(digest); d != nil {
		return d.Index
	}
	return 0
}

// IsCodeUnused reports whether code has had runs, and none of them is unfinished or has files.
func (v View) IsCodeUnused(digest string) bool {
	return v.codeUses.get(digest).kept == 0 && len(v.BatchesOfCode(digest)) > 0
}

// release drops the code and the trees that nothing needs after a run's files were deleted.
func (t *tx) release(s *Spec) {
	if s.CodeBytes > SmallCode && t.codeUses.get(s.Code).kept == 0 {
		t.put(&deletedCode{Digest: s.Code, Index: t.index})
	}
	for _, in := range s.Inputs {
		if old := t.trees.get(in.Tree); old != nil && !old.RetryUntil.IsZero() && t.treeUses.get(in.Tree).kept == 0 {
			tree := t.tree(in.Tree)
			tree.RetryUntil = time.Time{}
			t.put(tree)
		}
		t.collectTree(in.Tree)
	}
}

// cannotRunAgain returns the reason why a user's earlier submission can get no further attempts or
// trials, or the zero message.
func (v View) cannotRunAgain(user string, id uint64, s *Spec) message.Message {
	if v.CodeDeletedAt(s.Code) > 0 {
		return message.New("state.code_deleted", "experiment", id)
	}
	needsSnapshots := v.Version() >= Version20 && !s.KitCopy
	for _, in := range s.Inputs {
		switch tree := v.trees.get(in.Tree); {
		case in.Kind == TreeEnvironment && tree == nil && needsSnapshots:
			return v.Unavailable(in)
		case in.Kind != TreeDataset || in.Optional:
		case tree == nil:
			return v.Unavailable(in)
		case !v.MayUse(user, in.Tree):
			return message.New("state.input_private", "input", in.Name(), "user", tree.Owner)
		}
	}
	return message.Message{}
}

// LatestCode returns the spec of a user's newest submission whose code counts as disk usage,
// preferably in the given project, or nil. It looks at a bounded number of submissions.
func (v View) LatestCode(user, project string) (latest *Spec) {
	const most = 10_000
	seen := 0
	for id := range v.codeBatches.down(math.MaxUint64) {
		b := v.batches.get(id)
		if b.User == user && b.Spec.ProjectName() == project {
			return &b.Spec
		}
		if b.User == user && latest == nil {
			latest = &b.Spec
		}
		seen++
		if seen == most {
			break
		}
	}
	return latest
}
