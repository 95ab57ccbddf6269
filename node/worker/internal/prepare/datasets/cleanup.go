package datasets

import (
	"context"
	"os"
	"path"
	"path/filepath"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Cleanup removes the links and mount points of an attempt's datasets from its run directory, and
// the directories that are empty without them.
func (h *Hook) Cleanup(_ context.Context, e hook.Ended) error {
	if e.Spec == nil || len(e.Spec.Inputs) == 0 {
		return nil
	}
	root, err := os.OpenRoot(e.RunDir + layout.OnlyDir)
	if err != nil {
		return nil //nolint:nilerr // the job has removed it
	}
	defer root.Close()
	start := h.Code.StartOf(e.Spec)
	for _, in := range e.Spec.Inputs {
		if in.Kind == fsm.TreeDataset && !path.IsAbs(in.Path) {
			removePoint(root, path.Join(start, in.Path))
		}
	}
	return nil
}

// removePoint removes the links and empty directories on the way to name, from its end. A root does
// not follow a link that leads out of it.
func removePoint(root *os.Root, name string) {
	for ; filepath.IsLocal(name) && name != "."; name = path.Dir(name) {
		if info, err := root.Lstat(name); err == nil && (info.Mode().IsRegular() || root.Remove(name) != nil) {
			return // the run has put something there
		}
	}
}
