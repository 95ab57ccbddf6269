package rundir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// MaxDepth is how deep the directories of a run are followed.
	MaxDepth = 64
	// maxNames is how many names one walk reads, some of them again and again.
	maxNames = 4_000_000
)

// ErrEnough ends a walk that has gone far enough.
var ErrEnough = errors.New("there are too many files")

// Walker goes through the files at and below a name in the order of the parts of their paths. A run
// may leave a million files in one directory, so no more names are held than are needed next.
type Walker struct {
	Dir *Dir
	// Batch is how many names of a directory are wanted at once.
	Batch int
	// Visit is called for each file, and with why for everything else, which is passed over. Its
	// error ends the walk.
	Visit func(name string, info fs.FileInfo, why error) error
	// enter, if not nil, is called for each directory, and reports whether to look into it.
	enter func(name string, info fs.FileInfo) bool
	// built, if not nil, makes the walk pass over the files of environments.
	built *environments
	// notices, if not nil, watches each directory before it is read.
	notices *notices
	// Looks is how many more entries may be looked at.
	Looks int

	names int    // read so far
	last  string // what was looked at last
}

// Walk takes what comes after from, the parts of a path, in a directory and in those below.
func (w *Walker) Walk(ctx context.Context, dir string, from []string, depth int) error {
	start := ""
	if len(from) > 0 {
		start = from[0]
	}
	for {
		names, err := w.next(ctx, dir, start)
		switch {
		case err == nil:
		case dir == "." || errors.Is(err, ErrEnough) || ctx.Err() != nil:
			return err
		default:
			return w.Visit(dir, nil, err)
		}
		for _, name := range names {
			below := []string(nil)
			seen := false
			if len(from) > 0 && name == from[0] {
				below = from[1:]
				seen = len(from) == 1
			}
			if err := w.look(ctx, path.Join(dir, name), below, seen, depth); err != nil {
				return err
			}
		}
		if len(names) < w.Batch {
			return nil
		}
		start = names[len(names)-1] + "\x00" // the least name after it
		from = nil
	}
}

// look takes one entry. A file that was seen before is not visited again; a directory is looked
// through again.
func (w *Walker) look(ctx context.Context, name string, below []string, seen bool, depth int) error {
	if w.built.owns(name) {
		return nil
	}
	if w.Looks == 0 {
		return ErrEnough
	}
	w.Looks--
	info, err := w.Dir.statInOrder(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil // deleted meanwhile
	case err != nil:
	case !store.ValidPath(name):
		err = errors.New("the archive does not support this file name")
	case name == runs.Records:
		err = errors.New("the name is reserved by cvlab")
	case info.IsDir() && depth <= 1:
		err = fmt.Errorf("directories are nested more than %d levels deep", MaxDepth)
	case info.IsDir():
		if w.last = name; w.enter != nil && !w.enter(name, info) {
			return nil
		}
		return w.Walk(ctx, name, below, depth-1)
	}
	if seen {
		return nil
	}
	if err := w.Visit(name, info, err); err != nil {
		return err
	}
	w.last = name
	return nil
}

// next gives the first names of a directory from one on, sorted, however many there are.
func (w *Walker) next(ctx context.Context, dir, from string) ([]string, error) {
	var names []string
	for _, name := range w.Dir.layerEntries(dir) {
		if name = runs.EscapePath(name); name >= from {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	d, _, err := w.Dir.Open(dir)
	if dir != "." && errors.Is(err, fs.ErrNotExist) {
		return names, nil // it was there a moment ago, or only leads to layers
	}
	if err != nil {
		return nil, err
	}
	defer d.Close()
	w.notices.watch(dir, d)
	for {
		some, err := d.Readdirnames(1024)
		if w.names += len(some); w.names > maxNames {
			return nil, ErrEnough
		}
		for _, name := range some {
			w.built.notice(dir, name)
			if name = runs.EscapePath(name); name >= from {
				names = append(names, name)
			}
		}
		ended := errors.Is(err, io.EOF)
		if ended || len(names) > 4*w.Batch {
			slices.Sort(names)
			names = slices.Compact(names)
			names = names[:min(len(names), w.Batch)]
		}
		if ended {
			return names, nil
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("list %s: %w", dir, err)
		}
	}
}
