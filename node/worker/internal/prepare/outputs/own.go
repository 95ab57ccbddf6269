package outputs

import (
	"bytes"
	"context"
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// OwnHook records what a run has changed in its fsm.OwnData. It must precede the hook that removes
// the run's inputs, so that its Cleanup finds only results.
type OwnHook struct {
	*hook.Node
	Code *code.Hook
}

// Name implements hook.Hook.
func (OwnHook) Name() string { return "own-changes" }

// Cleanup implements hook.Cleaner.
func (h OwnHook) Cleanup(_ context.Context, e hook.Ended) error {
	if e.Spec == nil || e.Attempt == nil || len(e.Spec.OwnData()) == 0 {
		return nil
	}
	gone := h.removedInputs(e)
	var written []fsm.Written
	for _, own := range datasets.Own(e.RunDir, e.Spec) {
		layer := runs.Layer{Kept: own.At, Removed: map[string]bool{}}
		for _, name := range gone {
			if below, ok := subpath.Rel(name, runs.EscapePath(own.At)); ok {
				layer.Removed[path.Clean(below)] = true
			}
		}
		files, links := countData(filepath.Join(e.RunDir, own.At))
		w := fsm.Written{Kept: own.At, Files: files, Removed: len(layer.Removed) > 0}
		if w.Removed {
			all := readLayers(e.RunDir)
			all["/"+own.At] = layer // no dataset has such a name
			if err := writeLayers(e.RunDir, all); err != nil {
				return err
			}
		}
		if w.Removed || files+links > 0 {
			written = append(written, w)
		}
	}
	if len(written) == 0 {
		return nil
	}
	return h.Remark(e.Attempt, func(r *outcome.Remarks) { r.Written = append(r.Written, written...) })
}

func isData(name string) bool { return !places.IsCode(name) && !localdata.IsVolatile(path.Base(name)) }

// countData skips what cannot be read, which is not among the results either.
func countData(dir string) (files, links int) {
	_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, _ error) error {
		switch {
		case d == nil || d.IsDir() || !isData(name):
		case d.Type().IsRegular():
			files++
		default:
			links++
		}
		return nil
	})
	return files, links
}

// removedInputs returns the supplied paths that the run has deleted, or replaced with a directory. It
// omits those that the node itself replaces, with a dataset or instead of an empty copy.
func (h OwnHook) removedInputs(e hook.Ended) []string {
	text, _ := fsutil.ReadHead(filepath.Join(e.RunDir, runs.InputsFile), unix.O_NOFOLLOW, maxRecord) // then it does not parse
	in, err := runs.ReadInputs(bytes.NewReader(text))
	if err != nil {
		return nil
	}
	var points []string
	for _, input := range e.Spec.Inputs {
		tree := h.Replica.View().Tree(input.Tree)
		i := slices.IndexFunc(e.Spec.OwnData(), func(own fsm.OwnData) bool { return own.Path == input.Path })
		switch {
		case input.Kind == fsm.TreeDataset && !path.IsAbs(input.Path):
			points = append(points, path.Join(h.Code.StartOf(e.Spec), input.Path))
		case i >= 0 && tree != nil && tree.Files == 0:
			points = append(points, e.Spec.OwnData()[i].At)
		}
	}
	return slices.DeleteFunc(slices.Concat(in.Gone, in.Rebuilt), func(name string) bool {
		overlaps := func(point string) bool { return subpath.Within(name, point) || subpath.Within(point, name) }
		return !isData(name) || slices.ContainsFunc(points, overlaps)
	})
}
