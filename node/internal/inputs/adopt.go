package inputs

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
)

// adopt looks for a directory on this machine that is identical to a tree, at the paths that it has
// elsewhere, and reports whether the tree now has an original.
func (o *Originals) adopt(ctx context.Context, id trees.ID, t *fsm.Tree) bool {
	start := time.Now()
	defer func() { o.looked(id, start) }()
	for _, dir := range o.places(id, t) {
		// An environment is checked at each start, which on a file server costs more than one copy.
		if t.Kind == fsm.TreeEnvironment && localdata.Shared(dir) {
			continue
		}
		same := false
		err := o.probe(ctx, t.Owner, dir)
		began := time.Now()
		if err == nil {
			same, err = o.compare(ctx, id, t, dir)
		}
		if errors.Is(err, errStalled) {
			start = time.Now() // the wait must not delay the next look
		}
		if same {
			o.opts.Logger.InfoContext(ctx, "using an identical directory instead of a copy", "tree", id, "path", dir)
			o.countAsCheck(id, dir, time.Since(began))
			return true
		}
		o.opts.Logger.DebugContext(ctx, "a directory was not adopted", "tree", id, "path", dir, "error", err)
	}
	return false
}

// places returns the paths at which a tree's original may be found here.
func (o *Originals) places(id trees.ID, t *fsm.Tree) (dirs []string) {
	add := func(dir string) {
		if dir != "" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	info, _ := o.cache.Info(id)
	add(directoryOf(info))
	if h := t.Holder(o.self); h != nil {
		add(h.Path)
	}
	for _, d := range o.view().DatasetsOf(t.ID) {
		// On a machine without runs, only a scan may make the node read a new directory.
		if d.Node == o.self || !o.opts.NoExec {
			add(d.Path)
		}
	}
	if !o.opts.NoExec {
		add(t.Path)
	}
	return dirs
}

// compare records dir as a tree's original if it has the same content.
func (o *Originals) compare(ctx context.Context, id trees.ID, t *fsm.Tree, dir string) (bool, error) {
	release, err := chans.Acquire(ctx, o.adopting)
	if err != nil {
		return false, err
	}
	defer release()
	_, known := o.cache.Info(id)
	if !known && o.anyOnline(o.otherSources(id)) {
		if _, err := o.sync.FetchManifest(ctx, o.request(id)); err != nil {
			return false, err
		}
		known = true
	}
	root := dir
	if t.Kind == fsm.TreeEnvironment {
		root = "/"
		if !known {
			return false, errSourcesOffline
		}
	}
	same := false
	err = o.watch.run(ctx, dir, stallTime, func(ctx context.Context, alive func()) (err error) {
		isSource, err := o.mayAdopt(ctx, id, t, dir, alive)
		if err != nil {
			return err
		}
		progress := advancing(alive, func(trees.Progress) {})
		if known {
			var scanned time.Time
			if isSource {
				scanned = t.CreatedAt
			}
			same, err = o.cache.AdoptSource(ctx, id, root, scanned, progress)
			return err
		}
		// Without a manifest, a scan decides: the same content has the same ID.
		result, err := o.cache.Scan(ctx, dir, headerOf(t), progress)
		same = result.ID == id
		return err
	})
	return err == nil && same, err
}

// isSource reports whether dir is the very directory that a tree was read from.
func (o *Originals) isSource(t *fsm.Tree, dir string) bool {
	registered := func(d *fsm.Dataset) bool { return d.Node == o.self && d.Path == dir }
	return slices.ContainsFunc(o.view().DatasetsOf(t.ID), registered) || localdata.HasMark(dir, t.Mark) ||
		(t.Mark == "" && localdata.Shared(dir)) // trees stored by earlier releases have no mark
}

// mayAdopt returns an error unless dir is a tree's source, or only the tree's owner can change it.
// It reports whether dir has the mark of the source.
func (o *Originals) mayAdopt(ctx context.Context, id trees.ID, t *fsm.Tree, dir string, alive func()) (marked bool, _ error) {
	owner, err := o.accountOf(ctx, t.Owner)
	if err != nil {
		return false, err
	}
	info, _ := o.cache.Info(id)
	x := newExclusive(owner, alive)
	err = o.asUser(ctx, t.Owner, func() error {
		if marked = localdata.HasMark(dir, t.Mark); marked || o.isSource(t, dir) {
			return nil
		}
		root := "/"
		names := append([]string{dir}, info.Include...)
		if t.IsDirectory() && len(info.Include) > 0 { // the rest may be a whole home
			root = dir
			names = info.Include
		}
		for _, name := range names {
			if err := x.check(ctx, filepath.Join(root, name)); err != nil {
				return err
			}
		}
		return nil
	})
	return marked, err
}
