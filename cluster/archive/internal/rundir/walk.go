package rundir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// File looks up a file by path.
func (t *Tree) File(name string) (File, bool) {
	i, ok := slices.BinarySearchFunc(t.Files, name, func(f File, name string) int { return strings.Compare(f.Path, name) })
	if !ok {
		return File{}, false
	}
	return t.Files[i], true
}

// Skip adds a path to Skipped, unless that is long already.
func (t *Tree) Skip(name string) {
	if len(t.Skipped) < maxOmitted {
		t.Skipped = append(t.Skipped, name)
	}
}

// mayHave reports false only for a file or directory that is known to be absent.
func (t *Tree) mayHave(name string) bool {
	_, found := t.File(name)
	_, isDir := t.Shape.Dirs[name]
	return found || isDir || len(t.Skipped) > 0
}

// Modified returns the modification time of the file.
func (f File) Modified() time.Time { return time.Unix(f.Stamp.mtime.Unix()) }

// Sort sorts files by path.
func Sort(files []File) {
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
}

const (
	// MaxDepth is how deep the directories of a run are followed.
	MaxDepth = 64
	// maxNames is how many names one walk reads, some of them again and again.
	maxNames = 4_000_000
)

// ErrEnough ends a walk that has gone far enough.
var ErrEnough = errors.New("there are too many files")

// Walker goes through the files at and below a name in the order of the parts of their paths. A run may leave a million files in one directory, so no
// more names are held than are needed next.
type Walker struct {
	Dir *Dir
	// Batch is how many names of a directory are wanted at once.
	Batch int
	// Visit is called for each file, and with why for everything else, which is passed over. Its error ends the walk.
	Visit func(name string, info fs.FileInfo, why error) error
	// enter, if not nil, is called for each directory, and reports whether to look into it.
	enter func(name string, info fs.FileInfo) bool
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
			below, seen := []string(nil), false
			if len(from) > 0 && name == from[0] {
				below, seen = from[1:], len(from) == 1
			}
			if err := w.look(ctx, path.Join(dir, name), below, seen, depth); err != nil {
				return err
			}
		}
		if len(names) < w.Batch {
			return nil
		}
		start, from = names[len(names)-1]+"\x00", nil // the least name after it
	}
}

// look takes one entry. A file that was seen before is not visited again; a directory is looked through again.
func (w *Walker) look(ctx context.Context, name string, below []string, seen bool, depth int) error {
	if w.Looks == 0 {
		return ErrEnough
	}
	w.Looks--
	info, err := w.Dir.Stat(name)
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
	d, _, err := w.Dir.Open(dir)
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
			return nil, ErrEnough
		}
		for _, name := range some {
			if name = runs.EscapePath(name); name >= from {
				names = append(names, name)
			}
		}
		ended := errors.Is(err, io.EOF)
		if ended || len(names) > 4*w.Batch {
			slices.Sort(names)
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

// File is one file as it was seen.
type File struct {
	Path  string
	Mode  fs.FileMode
	Stamp Stamp
	Input bool // see runs.File
	info  fs.FileInfo
}

// FileOf returns the File that info describes.
func FileOf(name string, info fs.FileInfo) File {
	return File{Path: name, Mode: info.Mode().Perm(), Stamp: StampOf(info), info: info}
}

const (
	// maxFiles is how many files of one run are copied.
	maxFiles   = store.MaxEntries / 4 * 3
	maxOmitted = 100
)

// Tree is what was found below a run directory.
type Tree struct {
	Files   []File // sorted
	Shape   snapshot.Shape
	Omitted []string
	Partly  bool // the run directory is gone, the records are not
	// Skipped lists files and directories that cannot be read, and the first files above the limit.
	Skipped []string
	Inputs  *runs.Inputs
	// Deleted lists the inputs that the job has deleted.
	Deleted []string
}

// walk lists all files, most of them at most. What cannot be kept is left out with a sentence, and never ends the walk.
func walk(ctx context.Context, d *Dir, most int, classifier runs.Classifier) (*Tree, error) {
	t := &Tree{Shape: snapshot.Shape{Links: map[string]string{}, Dirs: map[string]snapshot.DirInfo{}}}
	var media []int // indexes of the files that give way to others at the limit
	overflowed := false
	omit := func(format string, args ...any) {
		if len(t.Omitted) < maxOmitted {
			t.Omitted = append(t.Omitted, fmt.Sprintf(format, args...))
		}
	}
	w := Walker{Dir: d, Batch: most, Looks: math.MaxInt, Visit: func(name string, info fs.FileInfo, why error) error {
		switch {
		case why != nil:
			if target := d.Readlink(name); target != "" && store.ValidPath(name) && len(t.Shape.Links) < most {
				t.Shape.Links[name] = target
			} else if target != "" || !errors.Is(why, runs.ErrNotRegular) || errors.Is(why, errBorrowed) {
				t.Skip(name)
			}
			omit("%s: %v", name, why)
		case len(t.Files) == most:
			if !overflowed {
				overflowed = true
				for i, f := range t.Files {
					if classifier.Traits(f.Path).Media {
						media = append(media, i)
					}
				}
				omit("there are more than %d files; the others are not copied", most)
			}
			last := len(media) - 1
			if last >= 0 && !classifier.Traits(name).Media {
				t.Skip(t.Files[media[last]].Path)
				t.Files[media[last]], media = FileOf(name, info), media[:last]
			} else if t.Skip(name); last < 0 {
				return ErrEnough
			}
		default:
			t.Files = append(t.Files, FileOf(name, info))
		}
		return nil
	}}
	w.enter = func(name string, info fs.FileInfo) bool {
		if strings.HasPrefix(name, runs.Records+"-") {
			return false // cvlab prepares the inputs of the run there
		}
		if len(t.Shape.Dirs) < most {
			t.Shape.Dirs[name] = snapshot.DirInfo{Mode: info.Mode().Perm(), Modified: info.ModTime().UnixNano()}
		}
		return true
	}
	if err := w.Walk(ctx, ".", nil, MaxDepth); err != nil && !errors.Is(err, ErrEnough) {
		return nil, err
	}
	Sort(t.Files)
	return t, nil
}
