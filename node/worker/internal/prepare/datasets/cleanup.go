package datasets

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/saves"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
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
		return nil // the job has removed it
	}
	defer root.Close()
	start := h.Code.StartOf(e.Spec)
	for _, in := range e.Spec.Inputs {
		if in.Kind == fsm.TreeDataset && !path.IsAbs(in.Path) {
			removePoint(root, path.Join(start, in.Path))
		}
	}
	return h.reviewLayers(e)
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

// reviewLayers records what a job has written into its datasets, before that is discarded. Files that
// are named like checkpoints become results instead.
func (h *Hook) reviewLayers(e hook.Ended) (err error) {
	keptDir := "dataset-writes-" + strconv.Itoa(e.Attempt.Number)
	staging := filepath.Join(e.StateDir, keptDir)
	var changes []message.Message
	seen := map[string]bool{}
	for _, in := range e.Spec.Inputs {
		if in.Kind != fsm.TreeDataset || in.Hub != "" || seen[in.Tree] {
			continue
		}
		seen[in.Tree] = true
		kept := path.Join(keptDir, in.Dataset.Name)
		discarded := ""
		err = errors.Join(err, layer.Written(filepath.Join(e.StateDir, in.Tree), func(file, name string, size int64) error {
			switch {
			case size == 0 || localdata.IsVolatile(name):
			case saves.IsCheckpoint(name):
				to := filepath.Join(e.StateDir, kept, name)
				return cmp.Or(os.MkdirAll(filepath.Dir(to), 0o755), os.Rename(file, to))
			case !strings.Contains(name, "cache"):
				discarded = cmp.Or(discarded, name)
			}
			return nil
		}))
		if fsutil.IsDir(filepath.Join(e.StateDir, kept)) {
			changes = append(changes, message.New("layer.kept", "dataset", in.Dataset, "path", kept))
		}
		if discarded != "" {
			changes = append(changes, message.New("layer.discarded", "dataset", in.Dataset, "example", message.Clip(strconv.Quote(discarded), 200)))
		}
	}
	if len(changes) == 0 {
		return err
	}
	if h.Replica.View().Version() >= fsm.Version18 {
		err = errors.Join(err, h.Remark(e.Attempt, func(r *outcome.Remarks) { r.Changes = changes }))
	}
	var run unix.Stat_t
	if fsutil.IsDir(staging) && unix.Stat(e.RunDir, &run) == nil {
		// One rename at the top follows no link that the job has made.
		err = errors.Join(err, layout.HandOver(staging, &account.Account{UID: run.Uid, GID: run.Gid}), os.Rename(staging, filepath.Join(e.RunDir, keptDir)))
	}
	return err
}
