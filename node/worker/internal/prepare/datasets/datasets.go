// Package datasets provides a run with its datasets.
package datasets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Hook prepares the datasets of runs.
type Hook struct {
	*hook.Node
	Code   *code.Hook
	Layers *layer.Maker
}

const hookName = "datasets"

// Name implements hook.Hook.
func (*Hook) Name() string { return hookName }

// tree is one version of a dataset on this machine.
type tree struct {
	lease *trees.Lease
	// root is its real path, and original the path at which it was registered.
	root, original string
	mark           string // identifies the directory at original
	own            bool   // the job's user registered it
	// reachable is set if the job's account can enter root by its path. Otherwise a parent
	// directory is private, and only a mount can provide it.
	reachable bool
	// anchor is where the job sees root. Links to the dataset point there.
	anchor string

	layer *layer.Layer // nil if the machine cannot mount one
	// Without a layer, covers are the mounts that hide the credential files below root, and noMount
	// is the reason if the job cannot have those either.
	covers  []executor.Mount
	noMount error
}

// dataset is a tree, or a part of it, at one path of an attempt.
type dataset struct {
	fsm.Input
	*tree
	source string // the directory below root that appears at Path
}

// linkTarget returns where the job sees the part of the dataset that appears at Path.
func (d *dataset) linkTarget() string { return filepath.Join(d.anchor, d.Sub) }

// provision collects what an attempt needs in order to see its datasets.
type provision struct {
	hook.Result
	h *Hook
	o hook.Request
	// copies are those of the submitter's directories.
	copies []*dataset
}

// CheckLocalData verifies that this machine has the directories that a run uses in place. The
// planner relies on reports, which may be out of date.
func CheckLocalData(o hook.Request) error {
	return o.Person.Rights().Try(func() error {
		for _, dir := range o.Spec.LocalData {
			if !localdata.Holds(dir) {
				return hook.NotHere(message.Err("input.local_missing", "path", dir, "name", spec.DatasetNameFor(dir, nil), "quoted", cmdline.ShellWord(dir)))
			}
		}
		return nil
	})
}

// Prestart makes an attempt's datasets appear at their paths: with a writable layer if the
// machine can mount one.
func (h *Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	v := &provision{h: h, o: o}
	err := v.provide(ctx)
	if err == nil && o.Spec.ComparesReads(h.Replica.ID()) {
		err = o.Job.Account.Try(func() error {
			v.repeatInHome()
			v.repeatInCaches()
			return nil
		})
	}
	return v.Result, err
}

func (v *provision) provide(ctx context.Context) error {
	o := v.o
	if err := v.provideDirectories(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	var all, relative []*dataset
	for _, in := range o.Spec.Inputs {
		if in.Kind != fsm.TreeDataset || in.IsCopy() || o.Trees[in.Tree] == nil {
			continue
		}
		d, err := v.open(ctx, in, all)
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		all = append(all, d)
	}
	v.Declare(places.Machine, o.Spec.LocalData...)
	v.declare(slices.Concat(all, v.copies))
	if len(all) == 0 {
		return nil
	}
	for _, d := range all {
		if !path.IsAbs(d.Path) {
			relative = append(relative, d)
		} else if err := v.placeAbsolute(ctx, d); err != nil {
			return err
		}
	}
	if err := v.o.Job.Account.Try(func() error { return v.placeRelative(relative) }); err != nil {
		return err
	}
	if err := v.provideWeights(all); err != nil {
		return err
	}
	for _, m := range v.Mounts {
		if o.InContainer() && m.Layer == nil && strings.Contains(m.Source+m.Target, ":") { // the runtimes' separator
			return hook.NotHere(message.Err("input.cannot_mount", "dataset", m.Source, "path", m.Target, "error", fs.ErrInvalid))
		}
	}
	return nil
}

// try returns an error if the job cannot have some mounts of a dataset.
func (v *provision) try(ctx context.Context, d *dataset, mounts []executor.Mount) error {
	for _, m := range mounts {
		if subpath.Within(v.h.Dirs.RealRuns(), m.Target) {
			return fmt.Errorf("%s contains the run's own directory", m.Target)
		}
	}
	if v.o.InContainer() { // only its runtime could tell more
		return closedToRuntime(mounts[0].Source, mounts[0].Target)
	}
	if _, isInCopy := v.inCopy(mounts[0].Target); isInCopy { // the trial would get this machine's directory
		return nil
	}
	if d.layer != nil { // it has had its trial, so only the target is in doubt
		mounts = []executor.Mount{{Source: v.h.Dirs.EmptyDir(), Target: mounts[0].Target}}
	}
	return v.h.TryMounts(ctx, v.o.Job.Account, mounts)
}

// closedToRuntime returns an error if a container runtime, which may be root, cannot reach a path.
func closedToRuntime(paths ...string) error {
	for _, name := range paths {
		if dir := cmp.Or(localdata.ClosedToRoot(name), localdata.ClosedToRoot(layout.RealPath(name))); dir != "" {
			return message.Err("container.closed_folder", "path", dir)
		}
	}
	return nil
}

func (v *provision) note(m message.Message) {
	if !slices.ContainsFunc(v.Notes, func(o message.Message) bool { return o.String() == m.String() }) {
		v.Notes = append(v.Notes, m)
	}
}

// placeAbsolute provides a dataset at an absolute path. Without a mount it rewrites the path where
// the job names it, or else uses what is there. A link there would outlive the run, and could show
// only one version.
func (v *provision) placeAbsolute(ctx context.Context, d *dataset) error {
	target := d.Path
	why := d.noMount
	if !v.o.InContainer() {
		if err := v.o.Job.Account.Try(func() error { target = v.seenAt(d.Path); return nil }); err != nil {
			return err
		}
	}
	if d.isAt(target) {
		return nil
	}
	if why == nil {
		why = v.try(ctx, d, d.mounts(d.source, target))
	}
	if why == nil {
		v.mount(d, target)
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	moved := false
	err := v.o.Job.Account.Try(func() (err error) { moved, err = v.rewrite(d.Path, d.linkTarget()); return err })
	if err != nil {
		return fmt.Errorf("point the config at dataset %s: %w", d.Dataset, err)
	}
	switch {
	case moved:
		v.note(message.New("input.moved", "dataset", d.Dataset, "path", d.Path, "actual", d.linkTarget()))
	case v.isInPlace(d):
		v.note(message.New("input.in_place", "dataset", d.Dataset, "path", d.Path, "error", why))
		v.Declare(places.Machine, d.Path)
	default:
		return hook.NotHere(message.Err("input.cannot_mount", "dataset", d.Dataset, "path", d.Path, "error", why))
	}
	return nil
}

// mount mounts the part of a dataset that its input selects.
func (v *provision) mount(d *dataset, target string) {
	if d.layer != nil && d.source != d.root && !d.layer.Linkless { // the search reads every directory
		top := d.layer.Mounts[0].Layer
		top.Relink = append(top.Relink, d.source[len(d.root)+1:])
		top.Anchor = d.anchor
	}
	v.Mounts = append(v.Mounts, d.mounts(d.source, target)...)
}

// isInPlace reports whether the job can read, at a dataset's path, the directory that it came from.
func (v *provision) isInPlace(d *dataset) (found bool) {
	_ = v.o.Job.Account.Do(func() { // after an error it cannot
		there, err := resolveDir(d.Path)
		isOriginal := d.lease.Original && there == d.source
		isSource := localdata.HasMark(d.original, d.mark) && there == layout.RealPath(filepath.Join(d.original, d.Sub))
		found = err == nil && (isOriginal || isSource)
	})
	return found
}

// rewrite replaces a directory in the job's command, variables and config, and reports whether it
// occurred.
func (v *provision) rewrite(from, to string) (found bool, _ error) {
	replace := func(text string) string {
		moved := pathref.ReplaceDirectory(text, from, to)
		found = found || moved != text
		return moved
	}
	v.Rewrites = append(v.Rewrites, replace)
	for _, text := range slices.Concat(v.o.Job.Argv, v.o.Job.Env) {
		replace(text)
	}
	for _, name := range []string{spec.ConfigFile, spec.JSONFile} {
		file := filepath.Join(v.o.Place.Real, name)
		text, err := os.ReadFile(file)
		if moved := replace(string(text)); moved != string(text) {
			err = os.WriteFile(file, []byte(moved), 0o644)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return found, nil
}
