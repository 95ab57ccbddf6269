package datasets

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"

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

// removePoint removes the point at name, and the empty directories and links to views on the way to
// it. The link to the submitter's data stays, or the next attempt would take it for deleted by the
// job. A root does not follow a link that leads out of it.
func removePoint(root *os.Root, point string) {
	for name := point; filepath.IsLocal(name) && name != "."; name = path.Dir(name) {
		info, err := root.Lstat(name)
		to, _ := root.Readlink(name)
		isSupplied := name != point && to != "" && !strings.Contains(to, "/"+viewsDir+"/")
		if err == nil && (isSupplied || info.Mode().IsRegular() || root.Remove(name) != nil) {
			return
		}
	}
}
