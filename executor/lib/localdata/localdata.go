// Package localdata recognizes what a directory on this machine contains: data, or a library's
// cache of pretrained weights. It reads only a few entries, however large the directory is.
package localdata

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// maxEntries is how many entries of one directory are examined.
	maxEntries = 1000
	// maxDirs is how many directories Holds opens before it assumes that there is data.
	maxDirs = 200
)

// Holds reports whether dir is a readable directory with a data file in or below it. Empty
// directories, such as old mount points, and the placeholders of a checkout are not data. A
// file holds data itself.
func Holds(dir string) bool {
	if info, err := os.Stat(dir); err == nil && info.Mode().IsRegular() {
		return true
	}
	pending := []string{dir}
	for opened := 0; len(pending) > 0; opened++ {
		if opened == maxDirs {
			return true
		}
		at := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		for _, e := range Entries(at) {
			name := filepath.Join(at, e.Name())
			kind := e.Type()
			if kind == fs.ModeSymlink {
				info, err := os.Stat(name)
				if err != nil {
					continue
				}
				kind = info.Mode().Type()
			}
			switch {
			case IsPlaceholder(e.Name()):
			case kind == fs.ModeDir:
				pending = append(pending, name)
			case kind.IsRegular():
				return true
			}
		}
	}
	return false
}

// IsPlaceholder reports whether an entry of a data directory is hidden or only describes it.
func IsPlaceholder(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(strings.ToUpper(name), "README") || name == "__pycache__"
}

// Entries returns the first entries of a directory, sorted, or nil if it cannot be read.
func Entries(dir string) []fs.DirEntry {
	f, err := os.Open(dir + string(filepath.Separator) + ".") // a pipe would block
	if err != nil {
		return nil
	}
	defer f.Close()
	entries, _ := f.ReadDir(maxEntries) // use what could be read
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries
}

// Provide creates a directory of a submission if it is missing and named for data, because runs fill
// such a one. Anything else must exist, or a run would silently do without it.
func Provide(d fsm.Directory) error {
	_, err := os.Stat(d.Path)
	if errors.Is(err, fs.ErrNotExist) && !d.File && codepath.IsDataName(path.Base(d.Path)) {
		_ = os.Mkdir(d.Path, 0o755) // another run may have been faster
		_, err = os.Stat(d.Path)
	}
	if err != nil {
		return message.Err("terminal.missing", "error", err.Error())
	}
	return nil
}
