package datasets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// stagingDir, in the hook's state directory, collects the writes. The job could not reach it, and
// one rename from there into the run directory follows no link that the job has made.
const stagingDir = "writes"

// keepWrites moves what a job has written into its datasets to its results. After an error,
// HasWrites reports whether anything is left.
func (h *Hook) keepWrites(ctx context.Context, e hook.Ended) (err error) {
	staging, kept := filepath.Join(e.StateDir, stagingDir), keptDir(e)
	var changes []message.Message
	trees, names := map[string]bool{}, map[string]bool{}
	for _, in := range e.Spec.Inputs {
		if in.Kind != fsm.TreeDataset || trees[in.Tree] {
			continue
		}
		name := in.Dataset.Name
		if names[name] {
			name = fmt.Sprintf("%s-%s@%d", in.Dataset.Owner, name, in.Version)
		}
		trees[in.Tree], names[name] = true, true
		example, moveErr := h.moveWrites(ctx, in, filepath.Join(e.StateDir, in.Tree), filepath.Join(staging, name))
		err = errors.Join(err, moveErr)
		if example != "" {
			changes = append(changes, message.New("layer.moved", "dataset", in.Dataset, "example", message.Clip(strconv.Quote(example), 200),
				"experiment", e.Attempt.Experiment, "path", cmdline.ShellWord(path.Join(kept, name))))
		}
	}
	if !fsutil.IsDir(staging) {
		return err
	}
	var run unix.Stat_t
	moveErr := unix.Stat(e.RunDir, &run)
	if moveErr == nil {
		moveErr = layout.HandOver(staging, &account.Account{UID: run.Uid, GID: run.Gid})
	}
	if moveErr == nil {
		moveErr = os.Rename(staging, filepath.Join(e.RunDir, kept))
	}
	if moveErr != nil {
		return errors.Join(err, fmt.Errorf("move the writes to datasets into the run directory: %w", moveErr))
	}
	if len(changes) > 0 && h.Replica.View().Version() >= fsm.Version18 {
		err = errors.Join(err, h.Remark(e.Attempt, func(r *outcome.Remarks) { r.Changes = changes }))
	}
	return err
}

// keptDir returns an unused name in the run directory. Shipped code may have the usual one, if the
// files of another run were fetched into it.
func keptDir(e hook.Ended) string {
	usual := "dataset-writes-" + strconv.Itoa(e.Attempt.Number)
	name := usual
	for n := 2; fsutil.Lexists(filepath.Join(e.RunDir, name)); n++ {
		name = usual + "." + strconv.Itoa(n)
	}
	return name
}

// moveWrites moves the new and changed files of one layer to the directory to. It returns the name
// of one that is worth a warning, which locks and caches are not.
func (h *Hook) moveWrites(ctx context.Context, in fsm.Input, layerDir, to string) (example string, _ error) {
	files, err := layer.Written(layerDir)
	unchanged := h.findUnchanged(ctx, in, files)
	for _, f := range files {
		// Signing in to a hub stores the user's token in its cache, and others can read results.
		isToken := in.Hub != "" && (f.Name == "token" || f.Name == "stored_tokens")
		if unchanged[f.Real] || isToken {
			err = cmp.Or(err, os.Remove(f.Real))
			continue
		}
		target := filepath.Join(to, f.Name)
		moveErr := cmp.Or(os.MkdirAll(filepath.Dir(target), 0o755), os.Rename(f.Real, target))
		if moveErr == nil && f.Size > 0 && !localdata.IsVolatile(f.Name) {
			example = cmp.Or(example, f.Name)
		}
		err = cmp.Or(err, moveErr)
	}
	return example, err
}

// findUnchanged returns the real paths of the files that are equal to those of the dataset.
func (h *Hook) findUnchanged(ctx context.Context, in fsm.Input, files []layer.File) map[string]bool {
	candidates := map[string]string{}
	for _, f := range files {
		if f.MayBeCopy {
			candidates[f.Name] = f.Real
		}
	}
	if len(candidates) == 0 || h.Trees == nil {
		return nil
	}
	same, err := h.Trees.EqualFiles(ctx, in.Tree, candidates)
	if err != nil {
		h.Logger.WarnContext(ctx, "failed to compare a run's writes with its dataset; keeping all", "tree", in.Tree, "error", err)
		return nil
	}
	unchanged := map[string]bool{}
	for _, file := range same {
		unchanged[file] = true
	}
	return unchanged
}

// HasWrites reports whether the hook's state directory may still hold files that a job has written.
// It must then stay until the run's files are deleted.
func HasWrites(stateDir string) bool {
	entries, _ := os.ReadDir(stateDir) // most attempts have none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		if e.Name() == stagingDir {
			return true
		}
		files, err := layer.Written(filepath.Join(stateDir, e.Name()))
		return len(files) > 0 || err != nil
	})
}
