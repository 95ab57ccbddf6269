package datasets

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// The functions in this file provide the unregistered data of the submitting machine.

// provideDirectories provides the directories or their copies. It comes first, because datasets may
// be mounted in them.
func (v *provision) provideDirectories(ctx context.Context) error {
	if v.o.Experiment.Copies == nil {
		return v.useInPlace()
	}
	for _, in := range v.o.Spec.Inputs {
		if in.IsCopy() && v.o.Trees[in.Tree] != nil {
			d, err := v.placeCopy(ctx, in)
			if errors.Is(err, layer.ErrUnsupported) && v.replaceEmpty(in) {
				continue
			}
			if err != nil {
				return err
			}
			v.copies = append(v.copies, d)
		}
	}
	for _, dir := range v.o.Spec.Directories() {
		for _, name := range slices.Sorted(maps.Keys(dir.Links)) {
			at, _ := v.inCopy(filepath.Join(dir.Path, name))
			for _, c := range v.copies {
				if c.Path == dir.Links[name] {
					v.Mounts = append(v.Mounts, c.mounts(c.root, at)...)
				}
			}
		}
	}
	return nil
}

// replaceEmpty gives the run its own directory instead of a copy without files, which needs no layer.
func (v *provision) replaceEmpty(in fsm.Input) (isReplaced bool) {
	tree := v.h.Replica.View().Tree(in.Tree)
	hasLinks := slices.ContainsFunc(v.o.Spec.Directories(), func(d fsm.Directory) bool { return len(d.Links) > 0 })
	for _, own := range v.o.Spec.OwnData() {
		if own.Path != in.Path || tree == nil || tree.Files > 0 || hasLinks {
			continue
		}
		v.Set(hook.DownloadsVariable, v.h.Dirs.DownloadsFor(v.o.Job.Account))
		at := filepath.Join(v.o.Place.Real, own.At)
		isReplaced = v.o.Job.Account.Try(func() error {
			if to, _ := os.Readlink(at); to == "" {
				return nil // it is the run's own already
			}
			return errors.Join(os.Remove(at), os.Mkdir(at, 0o755))
		}) == nil
	}
	return isReplaced
}

// inCopy returns where the job sees a path of the submitting machine, if that is in a copy. This
// machine's links below the copy's path do not count, since the copy hides them.
func (v *provision) inCopy(name string) (string, bool) {
	for _, c := range v.copies {
		for _, dir := range []string{c.Path, c.anchor} {
			if rest, ok := subpath.Rel(name, dir); ok && c.Sub == "" {
				return filepath.Join(c.anchor, rest), true
			}
		}
	}
	return "", false
}

// seenAt is layout.RealPath for the job. It must be called with the job's permissions.
func (v *provision) seenAt(name string) string {
	if at, ok := v.inCopy(name); ok {
		return at
	}
	return layout.RealPath(name)
}

// useInPlace prepares the directories themselves, for a run that has no copies of them.
func (v *provision) useInPlace() error {
	// Elsewhere, a sibling has found them since this attempt was assigned.
	if len(v.o.Spec.Directories()) == 0 || v.o.Spec.Terminal.Node != v.h.Replica.ID() {
		return nil
	}
	return v.o.Job.Account.Try(func() error {
		for _, d := range v.o.Spec.Directories() {
			v.Declare(places.Machine, d.Path)
			if err := localdata.Provide(d); err != nil {
				return hook.NotHere(err)
			}
		}
		return nil
	})
}

// placeCopy provides a copy at the path of its directory, over whatever this machine has there.
// Without a layer, the run cannot start here: it could not write as it does in a terminal.
func (v *provision) placeCopy(ctx context.Context, in fsm.Input) (_ *dataset, err error) {
	lease := v.o.Trees[in.Tree]
	d := &dataset{Input: in, tree: &tree{lease: lease, root: lease.Dir}}
	if d.layer, err = v.h.Layers.OverTree(ctx, v.o, in.Tree, lease); err != nil {
		return nil, d.notHere(err)
	}
	v.Mounts = append(v.Mounts, d.layer.Mounts...)
	v.Set(hook.DownloadsVariable, v.h.Dirs.DownloadsFor(v.o.Job.Account))
	target := in.Path
	isLinked := false
	err = v.o.Job.Account.Try(func() error {
		if !v.o.InContainer() {
			isLinked = in.Sub != "" && v.linkFile(d)
			target = layout.RealPath(in.Path)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	mounts := d.mounts(filepath.Join(d.root, in.Sub), target)
	d.anchor = target
	if in.Sub != "" {
		d.anchor = filepath.Dir(target)
	}
	if isLinked {
		mounts = d.mounts(d.root, d.anchor)
	}
	if in.Sub == "" { // the trial has only directories
		if err := v.try(ctx, d, mounts); err != nil {
			return nil, d.notHere(err)
		}
	}
	v.Mounts = append(v.Mounts, mounts...)
	return d, nil
}
