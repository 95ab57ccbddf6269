// Package datasets provides a run with its datasets.
package datasets

import (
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
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Hook prepares the datasets of runs.
type Hook struct {
	*hook.Node
	Code *code.Hook
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "datasets" }

// dataset is a dataset of one attempt on this machine.
type dataset struct {
	fsm.Input
	lease *trees.Lease
	// root is the real path of the tree, and source that of its part that appears at Path.
	root, source string
	// reachable is set if the job's account can enter source by its path. Otherwise a parent
	// directory is private, and only a mount can provide it.
	reachable bool
	// anchor is where the job sees root. Links to the dataset point there.
	anchor string
	// covers are the mounts that hide its credential files. Their targets are below root.
	covers []executor.Mount
}

// linkTarget returns where the job sees the part of the dataset that appears at Path.
func (d *dataset) linkTarget() string { return filepath.Join(d.anchor, d.Sub) }

// provision collects what an attempt needs in order to see its datasets.
type provision struct {
	h   *Hook
	o   hook.Request
	job *executor.Job
	// noMount is the reason why the job cannot have mounts, or nil if it can.
	noMount error
	mounts  []executor.Mount
	notes   []message.Message
}

// CheckLocalData verifies that this machine has the directories that a run uses in place. The
// planner relies on reports, which may be out of date.
func CheckLocalData(o hook.Request) error {
	return o.Person.Rights().Try(func() error {
		for _, dir := range o.Spec.LocalData {
			if !localdata.Holds(dir) {
				return hook.NotHere(message.Err("input.local_missing", "path", dir, "name", spec.DatasetNameFor(dir, nil), "quoted", spec.ShellWord(dir)))
			}
		}
		return nil
	})
}

// Prestart makes an attempt's datasets appear at their paths: by read-only mounts if the job
// can have them, and by links otherwise. It reads none of their files.
func (h *Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	v := &provision{h: h, o: o, job: o.Draft()}
	err := v.provide(ctx)
	v.job.Mounts = v.mounts
	return o.Changes(v.job, v.notes...), err
}

func (v *provision) provide(ctx context.Context) error {
	o := v.o
	var all, relative []*dataset
	for _, in := range o.Spec.Inputs {
		if in.Kind != fsm.TreeDataset || o.Trees[in.Tree] == nil {
			continue
		}
		d, err := v.open(in)
		if err != nil {
			return err
		}
		all = append(all, d)
	}
	if len(all) == 0 {
		return nil
	}
	if !o.InContainer() {
		v.noMount = v.try(ctx, v.anchorMounts(all))
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := v.anchor(all); err != nil {
		return err
	}
	for _, d := range all {
		if !path.IsAbs(d.Path) {
			relative = append(relative, d)
		} else if err := v.placeAbsolute(ctx, d); err != nil {
			return err
		}
	}
	if err := v.job.Account.Try(func() error { return v.placeRelative(relative) }); err != nil {
		return err
	}
	if err := v.provideWeights(all); err != nil {
		return err
	}
	for _, m := range v.mounts {
		if o.InContainer() && strings.Contains(m.Source+m.Target, ":") { // the runtimes' separator
			return hook.NotHere(message.Err("input.cannot_mount", "dataset", m.Source, "path", m.Target, "error", fs.ErrInvalid))
		}
	}
	return nil
}

// open locates a dataset. The node looks behind private parent directories only for the tree
// itself: a link that its owner has planted must not lead the node to someone else's files.
func (v *provision) open(in fsm.Input) (*dataset, error) {
	d := &dataset{Input: in, lease: v.o.Trees[in.Tree]}
	locate := func() (err error) {
		if d.root, err = filepath.EvalSymlinks(d.lease.Dir); err != nil {
			return err
		}
		if d.source, err = filepath.EvalSymlinks(filepath.Join(d.root, in.Sub)); err != nil {
			return err
		}
		_, err = os.Stat(d.source + layout.OnlyDir)
		return err
	}
	err := v.job.Account.Try(locate)
	// A passage makes the other entries of a private directory look missing.
	closed := v.job.Account != nil && (errors.Is(err, fs.ErrPermission) || err != nil && v.job.Account.Passage.Hides(d.lease.Dir))
	if d.reachable = err == nil; closed {
		if err = locate(); err == nil && (d.lease.Original && d.root != d.lease.Dir || !spec.Within(d.source, d.root) || !v.mayRead(d.source)) {
			err = fs.ErrPermission
		}
	}
	switch {
	case err == nil:
		return d, v.findCovers(d)
	case errors.Is(err, fs.ErrPermission):
		return nil, d.unreadable(d.lease.Dir)
	case in.Sub != "" && layout.IsDir(d.root):
		return nil, message.Err("input.no_subdirectory", "dataset", in.Dataset, "path", in.Sub)
	}
	return nil, hook.NotHere(message.Err("input.not_here", "input", in.Name(), "error", err))
}

func (d *dataset) unreadable(name string) error {
	return hook.NotHere(message.Err("input.unreadable", "dataset", d.Dataset, "path", name))
}

// mayRead reports whether the mode of a file lets the job's account read it, whatever its parents
// allow.
func (v *provision) mayRead(name string) bool {
	info, err := os.Stat(name)
	return err == nil && readableBy(info, v.job.Account)
}

// try returns an error if the job cannot have the mounts.
func (v *provision) try(ctx context.Context, mounts []executor.Mount) error {
	for _, m := range mounts {
		if spec.Within(v.h.Dirs.RealRuns(), m.Target) {
			return fmt.Errorf("%s contains the run's own directory", m.Target)
		}
	}
	return v.h.TryMounts(ctx, v.job.Account, mounts)
}

// mountPoint returns the anchor of a dataset in a job with mounts. The original of a library's cache
// stays writable at its own path, where the library keeps more than weights.
func (v *provision) mountPoint(d *dataset) string {
	if d.reachable && (d.Hub == "" || !d.lease.Original) {
		return d.root
	}
	return v.viewFor("dataset", []string{d.Tree})
}

// anchorMounts returns the mounts that make each whole tree visible and read-only. An original is
// thus also protected where the run reaches it by another path.
func (v *provision) anchorMounts(all []*dataset) []executor.Mount {
	var mounts []executor.Mount
	for i, d := range all {
		if !slices.ContainsFunc(all[:i], func(o *dataset) bool { return v.mountPoint(o) == v.mountPoint(d) }) {
			mounts = append(mounts, d.mounts(d.root, v.mountPoint(d))...)
		}
	}
	return mounts
}

// anchor sets the anchor of each dataset.
func (v *provision) anchor(all []*dataset) error {
	contained := v.o.InContainer()
	for _, d := range all {
		// Links and container runtimes need the path itself.
		if !d.reachable && (v.noMount != nil || contained) {
			if d.lease.Original {
				return d.unreadable(d.root)
			}
			if err := d.lease.Grant(v.job.Account.UID); err != nil {
				return hook.NotHere(message.Err("input.not_here", "input", d.Name(), "error", err))
			}
			d.reachable = true
		}
		if d.anchor = d.root; v.noMount == nil {
			d.anchor = v.mountPoint(d)
		} else if d.lease.Original {
			v.note(message.New("input.unprotected", "dataset", d.Dataset, "path", d.root))
		}
	}
	if v.noMount == nil {
		v.mounts = v.anchorMounts(all)
	}
	return nil
}

func (v *provision) note(m message.Message) {
	if !slices.ContainsFunc(v.notes, func(o message.Message) bool { return o.String() == m.String() }) {
		v.notes = append(v.notes, m)
	}
}

// findCovers sets the covers of another user's original, whose copies lack the credential files. It
// must run as the node, because a mount takes the job past directories that its account cannot
// enter.
func (v *provision) findCovers(d *dataset) error {
	owner := d.Dataset.Owner
	if t := v.h.Replica.View().Tree(d.Tree); t != nil { // a transfer does not include the credentials
		owner = t.Owner
	}
	if !d.lease.Original || owner == v.o.Experiment.User {
		return nil
	}
	for _, name := range d.lease.Withheld {
		file := filepath.Join(d.root, name)
		info, err := os.Lstat(file)
		if d.reachable && errors.Is(err, fs.ErrPermission) { // a file server may deny root
			err = v.job.Account.Try(func() (err error) { info, err = os.Lstat(file); return err })
		}
		switch {
		case errors.Is(err, fs.ErrNotExist), d.reachable && errors.Is(err, fs.ErrPermission):
			// The job cannot open it either.
		case err != nil:
			return hook.NotHere(message.Err("input.cannot_hide", "dataset", d.Dataset, "error", err))
		case info.IsDir():
			d.covers = append(d.covers, executor.Mount{Source: emptyDir(v.h.Dirs), Target: file, ReadOnly: true})
		case info.Mode()&fs.ModeSymlink == 0:
			d.covers = append(d.covers, executor.Mount{Source: os.DevNull, Target: file})
		}
	}
	return nil
}

// mounts returns the mounts that show the directory source of the dataset at target.
func (d *dataset) mounts(source, target string) []executor.Mount {
	mounts := []executor.Mount{{Source: source, Target: target, ReadOnly: true, NoFollow: true}}
	for _, cover := range d.covers {
		if spec.Within(cover.Target, source) {
			cover.Target = target + cover.Target[len(source):]
			mounts = append(mounts, cover)
		}
	}
	return mounts
}

// emptyDir returns a directory that stays empty. A mount reports it if it cannot be created.
func emptyDir(l *layout.Layout) string {
	dir := filepath.Join(l.DataDir(), viewsDir, "empty")
	_ = os.MkdirAll(dir, 0o755)
	return dir
}

// placeAbsolute provides a dataset at an absolute path. Without a mount it rewrites the path where
// the job names it. A link there would outlive the run, and could show only one version.
func (v *provision) placeAbsolute(ctx context.Context, d *dataset) error {
	target, why := d.Path, v.noMount
	if !v.o.InContainer() {
		if err := v.job.Account.Try(func() error { target = layout.RealPath(d.Path); return nil }); err != nil {
			return err
		}
	}
	if target == d.source && d.reachable {
		return nil
	}
	mounts := d.mounts(d.source, target)
	if why == nil && !v.o.InContainer() {
		why = v.try(ctx, mounts)
	}
	if why == nil {
		v.mounts = append(v.mounts, mounts...)
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	moved := false
	err := v.job.Account.Try(func() (err error) { moved, err = v.rewrite(d.Path, d.linkTarget()); return err })
	if err != nil {
		return fmt.Errorf("point the config at dataset %s: %w", d.Dataset, err)
	}
	if !moved {
		return hook.NotHere(message.Err("input.cannot_mount", "dataset", d.Dataset, "path", d.Path, "error", why))
	}
	v.note(message.New("input.moved", "dataset", d.Dataset, "path", d.Path, "actual", d.linkTarget()))
	return nil
}

// rewrite replaces a directory in the job's command, variables and config, and reports whether it
// occurred.
func (v *provision) rewrite(from, to string) (found bool, _ error) {
	replace := func(text string) string {
		moved := spec.ReplaceDirectory(text, from, to)
		found = found || moved != text
		return moved
	}
	for _, list := range [][]string{v.job.Argv, v.job.Env} {
		for i, s := range list {
			list[i] = replace(s)
		}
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
