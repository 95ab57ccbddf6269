package datasets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// OwnHook completes the fsm.OwnData of a run. It must precede the hook that lists the run's inputs.
type OwnHook struct {
	*hook.Node
	// IsRemoved is true for the paths that a predecessor has deleted.
	IsRemoved func(own fsm.OwnData, name string) bool
}

// Name implements hook.Hook.
func (OwnHook) Name() string { return "own" }

// Own returns those of a run's data directories that no link leads to. They need not exist.
func Own(runDir string, s *fsm.Spec) []fsm.OwnData {
	run := layout.RealPath(runDir)
	return slices.DeleteFunc(slices.Clone(s.OwnData()), func(own fsm.OwnData) bool {
		at := filepath.Join(run, own.At)
		return layout.RealPath(at) != at
	})
}

// Populate links the entries that the submitter's directories have now.
func (h OwnHook) Populate(ctx context.Context, o hook.Request) (res hook.Result, _ error) {
	for _, own := range Own(o.Place.Real, &o.Spec) {
		res.Set(hook.DownloadsVariable, h.Dirs.DownloadsFor(o.Job.Account))
		for _, d := range o.Spec.Directories() {
			if d.Path != own.Path || !codepath.IsDataName(path.Base(own.At)) { // any other begins as a link
				continue
			}
			at := filepath.Join(o.Place.Real, own.At)
			entries, err := h.list(ctx, o, d, at)
			if err == nil {
				err = merge(at, d.Path, entries, func(name string) bool { return h.IsRemoved(own, name) })
			}
			if err != nil {
				return res, fmt.Errorf("link the entries of %s: %w", own.Path, err)
			}
		}
	}
	return res, nil
}

// list returns the entries that the job will see in d, for each subdirectory that at has too.
func (h OwnHook) list(ctx context.Context, o hook.Request, d fsm.Directory, at string) (map[string][]string, error) {
	entries := map[string][]string{".": nil}
	_ = filepath.WalkDir(at, func(name string, e fs.DirEntry, _ error) error { // at may be missing
		if dir, ok := strings.CutPrefix(name, at+"/"); ok && e.IsDir() {
			entries[dir] = nil
		}
		return nil
	})
	add := func(name string) bool {
		if names, ok := entries[path.Dir(name)]; ok {
			entries[path.Dir(name)] = append(names, path.Base(name))
		}
		return false
	}
	for _, in := range o.Spec.Inputs {
		// Only the manifest will do, since the layer hides what this machine's directory has besides.
		if in.IsCopy() && in.Path == d.Path && o.Trees[in.Tree] != nil {
			entries["."] = slices.Collect(maps.Keys(d.Links))
			_, err := h.Trees.FindPath(ctx, in.Tree, add)
			return entries, err
		}
	}
	return entries, o.Job.Account.Do(func() {
		for dir := range entries {
			entries[dir] = namesIn(filepath.Join(d.Path, dir))
		}
	})
}

// merge completes the directory at with links to the entries of target.
func merge(at, target string, entries map[string][]string, isRemoved func(string) bool) (err error) {
	for dir, names := range entries {
		names = slices.DeleteFunc(names, func(name string) bool {
			return name == ".git" || places.IsBytecode(name) || strings.HasPrefix(name, layout.OwnPrefix) || isRemoved(path.Join(dir, name))
		})
		if len(names) > 0 {
			err = errors.Join(err, os.MkdirAll(filepath.Join(at, dir), 0o755))
		}
		if len(names) > 0 || fsutil.IsDir(filepath.Join(at, dir)) {
			err = errors.Join(err, linkEntries(filepath.Join(at, dir), filepath.Join(target, dir), names))
		}
	}
	return err
}
