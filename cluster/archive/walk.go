package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// maxDepth is how deep the directories of a run are followed.
	maxDepth = 64
	// maxNames is how many names one walk reads, some of them again and again.
	maxNames = 4_000_000
)

// errEnough ends a walk that has gone far enough.
var errEnough = errors.New("there are too many files")

// walker goes through the files at and below a name in the order of the parts of their paths. A run may leave a million files in one directory, so no
// more names are held than are needed next.
type walker struct {
	dir *RunDir
	// batch is how many names of a directory are wanted at once.
	batch int
	// visit is called for each file, and with why for everything else, which is passed over. Its error ends the walk.
	visit func(name string, info fs.FileInfo, why error) error
	// enter, if not nil, is called for each directory.
	enter func(name string, info fs.FileInfo)
	// looks is how many more entries may be looked at.
	looks int

	names int    // read so far
	last  string // what was looked at last
}

// walk takes what comes after from, the parts of a path, in a directory and in those below.
func (w *walker) walk(ctx context.Context, dir string, from []string, depth int) error {
	start := ""
	if len(from) > 0 {
		start = from[0]
	}
	for {
		names, err := w.next(ctx, dir, start)
		switch {
		case err == nil:
		case dir == "." || errors.Is(err, errEnough) || ctx.Err() != nil:
			return err
		default:
			return w.visit(dir, nil, err)
		}
		for _, name := range names {
			below, seen := []string(nil), false
			if len(from) > 0 && name == from[0] {
				below, seen = from[1:], len(from) == 1
			}
			if err := w.look(ctx, path.Join(dir, name), below, seen, depth); err != nil {
				return err
			}
		}
		if len(names) < w.batch {
			return nil
		}
		start, from = names[len(names)-1]+"\x00", nil // the least name after it
	}
}

// look takes one entry. A file that was seen before is not visited again; a directory is looked through again.
func (w *walker) look(ctx context.Context, name string, below []string, seen bool, depth int) error {
	if w.looks == 0 {
		return errEnough
	}
	w.looks--
	info, err := w.dir.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil // deleted meanwhile
	case err != nil:
	case !store.ValidPath(name):
		err = errors.New("the archive does not support this file name")
	case name == runs.Records:
		err = errors.New("the name is reserved by cvlab")
	case info.IsDir() && depth <= 1:
		err = fmt.Errorf("directories are nested more than %d levels deep", maxDepth)
	case info.IsDir():
		if w.last = name; w.enter != nil {
			w.enter(name, info)
		}
		return w.walk(ctx, name, below, depth-1)
	}
	if seen {
		return nil
	}
	if err := w.visit(name, info, err); err != nil {
		return err
	}
	w.last = name
	return nil
}

// next gives the first names of a directory from one on, sorted, however many there are.
func (w *walker) next(ctx context.Context, dir, from string) ([]string, error) {
	d, _, err := w.dir.Open(dir)
	if dir != "." && errors.Is(err, fs.ErrNotExist) {
		return nil, nil // it was there a moment ago
	}
	if err != nil {
		return nil, err
	}
	defer d.Close()
	var names []string
	for {
		some, err := d.Readdirnames(1024)
		if w.names += len(some); w.names > maxNames {
			return nil, errEnough
		}
		for _, name := range some {
			if name >= from {
				names = append(names, name)
			}
		}
		ended := errors.Is(err, io.EOF)
		if ended || len(names) > 4*w.batch {
			slices.Sort(names)
			names = names[:min(len(names), w.batch)]
		}
		if ended {
			return names, nil
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("list %s: %w", dir, err)
		}
	}
}

// found is one file as it was seen.
type found struct {
	path string
	mode fs.FileMode
	id   Stamp
}

func foundOf(name string, info fs.FileInfo) found {
	return found{name, info.Mode().Perm(), StampOf(info)}
}

const (
	// maxFiles is how many files of one run are copied.
	maxFiles   = store.MaxEntries / 4 * 3
	maxOmitted = 100
)

// tree is what was found below a run directory.
type tree struct {
	files   []found // sorted
	shape   shape
	omitted []string
	partly  bool // the run directory is gone, the records are not

	published []manifest // the newest first; of a run of this machine
}

// walk lists all files, most of them at most. What cannot be kept is left out with a sentence, and never ends the walk.
func walk(ctx context.Context, d *RunDir, most int) (*tree, error) {
	t := &tree{shape: shape{map[string]string{}, map[string]dirInfo{}}}
	var media []int // indexes of the files that give way to others at the limit
	full := false
	omit := func(format string, args ...any) {
		if len(t.omitted) < maxOmitted {
			t.omitted = append(t.omitted, fmt.Sprintf(format, args...))
		}
	}
	w := walker{dir: d, batch: most, looks: math.MaxInt, visit: func(name string, info fs.FileInfo, why error) error {
		switch {
		case why != nil:
			if target := d.readlink(name); target != "" && store.ValidPath(name) && len(t.shape.Links) < most {
				t.shape.Links[name] = target
			}
			omit("%s: %v", name, why)
		case len(t.files) == most:
			if !full {
				omit("there are more than %d files; the others are not copied", most)
			}
			if full = true; len(media) == 0 {
				return errEnough
			}
			if last := len(media) - 1; !saves.IsMedia(name) {
				t.files[media[last]], media = foundOf(name, info), media[:last]
			}
		default:
			if saves.IsMedia(name) {
				media = append(media, len(t.files))
			}
			t.files = append(t.files, foundOf(name, info))
		}
		return nil
	}}
	w.enter = func(name string, info fs.FileInfo) {
		if len(t.shape.Dirs) < most {
			t.shape.Dirs[name] = dirInfo{info.Mode().Perm(), info.ModTime().UnixNano()}
		}
	}
	if err := w.walk(ctx, ".", nil, maxDepth); err != nil && !errors.Is(err, errEnough) {
		return nil, err
	}
	sortFound(t.files)
	return t, nil
}
