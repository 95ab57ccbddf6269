package rundir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// File is one file as it was seen.
type File struct {
	Path  string
	Mode  fs.FileMode
	Stamp Stamp
	Hash  uint64 // of Stamp
	Input bool   // see runs.File
	// Metrics is the result of Files.HoldsMetrics, and IsMedia is runs.Traits.Media.
	Metrics, IsMedia bool
	info             fs.FileInfo
}

// FileOf returns the File that info describes.
func FileOf(name string, info fs.FileInfo) File {
	stamp := StampOf(info)
	return File{Path: name, Mode: info.Mode().Perm(), Stamp: stamp, Hash: stamp.Hash(), info: info}
}

const (
	// maxFiles is how many files of one run are copied.
	maxFiles   = store.MaxEntries / 4 * 3
	maxOmitted = 100
)

// Tree is what was found below a run directory. One from Files.Current must not be modified.
type Tree struct {
	Files   []File // sorted
	Shape   snapshot.Shape
	Omitted []string
	Partly  bool // the run directory is gone, the records are not
	// Skipped lists some of the files and directories that cannot be read or exceed the limit.
	Skipped []string
	Inputs  *runs.Inputs
	// Deleted lists the inputs that the job has deleted.
	Deleted []string

	// hasPackages is set if Files includes an environment's own files. They are copied along with
	// the progress that the job saved there, but are neither listed nor counted as results.
	hasPackages bool
}

// File looks up a file by path.
func (t *Tree) File(name string) (File, bool) {
	i, ok := t.search(name)
	if !ok {
		return File{}, false
	}
	return t.Files[i], true
}

func (t *Tree) search(name string) (int, bool) {
	return slices.BinarySearchFunc(t.Files, name, func(f File, name string) int { return strings.Compare(f.Path, name) })
}

// SameFiles reports, in constant time, whether a Monitor has found no file changed between two of
// its listings.
func (t *Tree) SameFiles(other *Tree) bool {
	return len(t.Files) == len(other.Files) && (len(t.Files) == 0 || &t.Files[0] == &other.Files[0])
}

// Below returns the files in a directory and in its subdirectories.
func (t *Tree) Below(dir string) []File {
	from, to := t.span(dir)
	return t.Files[from:to]
}

func (t *Tree) span(dir string) (from, to int) {
	from, _ = t.search(dir + "/")
	to, _ = t.search(dir + string('/'+1))
	return from, to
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

// walk lists the files of a run, and no more than most of them. What cannot be listed is explained
// in Omitted, and never ends the walk. If only is not nil, the walk covers just those paths.
func walk(ctx context.Context, d *Dir, most int, built *environments, n *notices, only []string) (*Tree, error) {
	t := &Tree{Shape: snapshot.Shape{Links: map[string]string{}, Dirs: map[string]snapshot.DirInfo{}}}
	dropped := map[string]int{} // by collection
	w := Walker{Dir: d, built: built, notices: n, Batch: most, Looks: math.MaxInt, Visit: func(name string, info fs.FileInfo, why error) error {
		if why == nil {
			if t.Files = append(t.Files, FileOf(name, info)); len(t.Files) == most+most/2 {
				t.trim(most, dropped)
			}
			return nil
		}
		if target := d.Readlink(name); target != "" && store.ValidPath(name) && len(t.Shape.Links) < most {
			t.Shape.Links[name] = target
		} else if target != "" || !errors.Is(why, runs.ErrNotRegular) || errors.Is(why, errBorrowed) {
			t.Skip(name)
		}
		if len(t.Omitted) < maxOmitted {
			t.Omitted = append(t.Omitted, fmt.Sprintf("%s: %v", name, why))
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
	var err error
	if only == nil {
		err = w.Walk(ctx, ".", nil, MaxDepth)
	}
	for i := 0; err == nil && i < len(only); i++ {
		err = w.look(ctx, only[i], nil, false, MaxDepth-strings.Count(only[i], "/"))
	}
	if err != nil && !errors.Is(err, ErrEnough) {
		return nil, err
	}
	if t.trim(most, dropped); len(dropped) > 0 {
		t.Omitted = append(t.Omitted, fmt.Sprintf("there are more than %d files; the others are not copied", most))
	}
	Sort(t.Files)
	return t, nil
}

// trim drops files from the largest collections until most are left, so that an unpacked dataset
// cannot displace a checkpoint. dropped counts them over all calls.
func (t *Tree) trim(most int, dropped map[string]int) {
	if len(t.Files) <= most {
		return
	}
	members := map[string][]File{}
	for _, f := range t.Files {
		key := collection(f.Path)
		members[key] = append(members[key], f)
	}
	size := func(key string) int { return len(members[key]) + dropped[key] }
	t.Files = t.Files[:0]
	for _, key := range slices.SortedFunc(maps.Keys(members), func(a, b string) int {
		return cmp.Or(size(a)-size(b), cmp.Compare(members[b][0].Stamp.size, members[a][0].Stamp.size), strings.Compare(a, b))
	}) {
		files := members[key]
		room := min(len(files), most-len(t.Files))
		t.Files = append(t.Files, files[:room]...)
		for _, f := range files[room:] {
			t.Skip(f.Path)
			dropped[key]++
		}
	}
}

// collection is the same for the files with one extension in a directory, or in directories whose
// paths differ only in digits.
func collection(name string) string {
	return strings.Join(strings.FieldsFunc(path.Dir(name), unicode.IsDigit), "") + "/" + path.Ext(name)
}
