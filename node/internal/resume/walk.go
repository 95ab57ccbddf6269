package resume

import (
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Limits for directories that are neither outputs nor changed by the run, and so may be a dataset.
const (
	maxSearched = 20_000 // entries below one path
	maxListed   = 10_000 // entries of one directory
)

// walker is the state of one search.
type walker struct {
	Search
	yield    func(File)
	stopped  func() bool
	finished map[string]bool // paths below which everything was visited
}

// place is a file or directory to search.
type place struct {
	path     string
	evidence Evidence
	// isOutput is set if any file there is worth a copy, and not only a model.
	isOutput bool
}

// mayBePrivate reports whether a place may hold the state and credentials of other applications.
func (p place) mayBePrivate() bool {
	isDeclared := p.evidence == Nearby && p.isOutput
	return !isDeclared && strings.Contains(p.path, "/.")
}

// search visits the files of a place. Directories that changed during the run come first, so that a
// dataset beside them does not exhaust the limit.
func (w walker) search(top place) {
	var err error
	if top.path, err = filepath.EvalSymlinks(w.expandHome(top.path)); err != nil {
		return // it may be on another machine
	}
	isGuess := top.evidence == Mentioned
	if isGuess && w.isUnrelated(top.path) {
		return
	}
	w.visit(place{top.path, top.evidence, true})
	if top.mayBePrivate() || subpath.Within(w.Env["HOME"], top.path) {
		top.isOutput = false
	}
	if w.Complete && !localdata.Shared(top.path) {
		for _, name := range w.Written {
			if below, found := strings.CutPrefix(name, top.path); found && strings.HasPrefix(below, "/") {
				w.visit(place{name, top.evidence, top.isOutput && !strings.Contains(below, "/.")})
			}
		}
		return
	}
	left := maxSearched
	for queue := []place{top}; len(queue) > 0 && !w.stopped(); {
		dir := queue[0]
		queue = queue[1:]
		if w.finished[dir.path] || (isGuess && w.isUnrelated(dir.path)) {
			continue
		}
		changed, others := w.list(dir, &left)
		queue = append(slices.Insert(queue, 0, changed...), others...)
	}
	w.finished[top.path] = left > 0
}

// list visits the files of a directory, and returns its subdirectories. It subtracts from left the
// entries that count towards the limit.
func (w walker) list(dir place, left *int) (changed, others []place) {
	info, err := os.Stat(dir.path)
	if err != nil {
		return nil, nil
	}
	isShared := info.Mode()&fs.ModeSticky != 0 // such as /tmp
	isLimited := !dir.isOutput && info.ModTime().Before(w.From)
	if isLimited && *left <= 0 {
		return nil, nil
	}
	for i, entry := range entries(dir.path) {
		if w.stopped() || (isLimited && i >= maxListed) {
			break
		}
		if isLimited {
			*left--
		}
		isHidden := strings.HasPrefix(entry.Name(), ".")
		child := place{path.Join(dir.path, entry.Name()), dir.evidence, dir.isOutput && !isHidden && !isShared}
		switch {
		case isShared && !w.owns(entry):
		case !entry.IsDir():
			w.visit(child)
		case w.hasChanged(entry):
			changed = append(changed, child)
		case !isHidden:
			others = append(others, child)
		}
	}
	return changed, others
}

// hasChanged ignores the end of the period, since a later change may hide an earlier one.
func (w walker) hasChanged(dir fs.DirEntry) bool {
	info, err := dir.Info()
	return err == nil && !info.ModTime().Before(w.From)
}

func (w walker) owns(entry fs.DirEntry) bool {
	info, err := entry.Info()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == w.UID
}

func (w walker) visit(file place) {
	matches := mayBeModel
	if file.mayBePrivate() {
		matches = hasModelFormat
	} else if file.isOutput {
		matches = mayBeOutput
	}
	if !matches(file.path) || !utf8.ValidString(file.path) {
		return
	}
	if info := regular(file.path); info != nil && w.wrote(info) {
		w.yield(File{Path: file.path, Real: file.path, Evidence: file.evidence, info: info})
	}
}

// entries lists a directory in bounded memory, as far as it can be read.
func entries(dir string) iter.Seq2[int, fs.DirEntry] {
	return func(yield func(int, fs.DirEntry) bool) {
		file, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
		if err != nil {
			return
		}
		defer file.Close()
		for i := 0; err == nil; {
			var batch []fs.DirEntry
			batch, err = file.ReadDir(1000)
			for _, entry := range batch {
				if !yield(i, entry) {
					return
				}
				i++
			}
		}
	}
}
