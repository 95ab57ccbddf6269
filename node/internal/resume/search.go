package resume

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/saves"
	"github.com/deveronica/cvlab/fsm/subpath"
)

// Evidence is why a file outside the run directory is taken for one of its run. Facts store it.
type Evidence int

// The kinds of Evidence, strongest first. With the last two, the file may be another run's.
const (
	Observed  Evidence = iota // the hooks saw its content saved
	Nearby                    // it is beside the run's saves, or below an output in the command
	Mentioned                 // it is below another path that the command or the code names
)

// Period encloses the run times of the earlier attempts.
type Period struct{ From, To time.Time }

func (p Period) wrote(info fs.FileInfo) bool {
	return !info.ModTime().Before(p.From) && !info.ModTime().After(p.To)
}

// Search finds the files that earlier attempts may have written outside the run directory, unseen
// by the hooks.
type Search struct {
	Period
	// Declared holds the output paths in the command, and Mentioned any other paths.
	Declared, Mentioned []string
	// Sources are the program's files, the likeliest first. The paths in them count as Mentioned.
	Sources []string
	// Env holds the variables that those paths may use.
	Env map[string]string
	// NodeDir is the directory of the node, which has other runs and their downloads.
	NodeDir string
}

// Limits of a Search.
const (
	maxSearched = 20_000 // entries below one path
	maxListed   = 10_000 // entries of one directory
)

// Each calls yield with each file, possibly several times, until stopped reports true. It must be
// called with the permissions of the job.
func (s Search) Each(yield func(File), stopped func() bool) {
	w := walker{Search: s, yield: yield, stopped: stopped, visited: map[string]bool{}}
	for _, name := range s.Declared {
		w.below(name, Nearby, mayBeOutput)
	}
	paths, isOutput := s.mentions()
	for _, name := range paths {
		if isOutput[name] {
			w.below(name, Mentioned, mayBeOutput)
		}
	}
	for _, name := range paths {
		w.below(name, Mentioned, mayBeModel)
	}
}

// isUnrelated reports whether a path is too unlikely to have the run's output for a guess.
func (s Search) isUnrelated(name string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	isSystem := slices.Contains([]string{"", "bin", "dev", "etc", "lib", "proc", "sys", "usr"}, first)
	isCommon := slices.Contains([]string{"/home", "/tmp", "/var", "/var/tmp"}, name)
	isHidden := strings.Contains(name, "/.")
	return isSystem || isCommon || isHidden || subpath.Within(name, s.NodeDir)
}

// walker is the state of one search.
type walker struct {
	Search
	yield   func(File)
	stopped func() bool
	visited map[string]bool
}

// below visits a file, or the matching files below a directory. Directories that changed during the
// run come first, so that a dataset beside them does not exhaust the limit.
func (w walker) below(top string, evidence Evidence, matches func(string) bool) {
	top, err := filepath.EvalSymlinks(w.expandHome(top))
	if err != nil { // it may be on another machine
		return
	}
	if subpath.Within(w.Env["HOME"], top) { // even as an output, it has other files
		matches = mayBeModel
	}
	isExcluded := func(name string) bool { return evidence == Mentioned && w.isUnrelated(name) }
	if mayBeOutput(top) && !isExcluded(top) {
		w.visit(top, evidence)
	}
	for queue, left := []string{top}, maxSearched; len(queue) > 0 && left > 0 && !w.stopped(); {
		dir := queue[0]
		queue = queue[1:]
		if w.visited[dir] || isExcluded(dir) {
			continue
		}
		w.visited[dir] = true
		var changed []string
		for _, entry := range firstEntries(dir) {
			left--
			switch name := path.Join(dir, entry.Name()); {
			case strings.HasPrefix(entry.Name(), "."):
			case entry.IsDir():
				if info, err := entry.Info(); err == nil && w.wrote(info) {
					changed = append(changed, name)
				} else {
					queue = append(queue, name)
				}
			case matches(name):
				w.visit(name, evidence)
			}
		}
		queue = slices.Insert(queue, 0, changed...)
	}
}

// firstEntries lists a part of a directory, or nothing if it cannot be read.
func firstEntries(dir string) []fs.DirEntry {
	file, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	entries, _ := file.ReadDir(maxListed) // those that could be read
	return entries
}

func (w walker) visit(name string, evidence Evidence) {
	if info := regular(name); info != nil && w.wrote(info) && utf8.ValidString(name) {
		w.yield(File{Path: name, Real: name, Evidence: evidence, info: info})
	}
}

// mayBeOutput reports whether a file in an output directory is worth a copy.
func mayBeOutput(name string) bool {
	return !saves.IsMedia(name) && !saves.IsStream(name) && !IsCode(name)
}

// otherFormats are those of models that package saves does not take for checkpoints.
var otherFormats = strings.Fields(".bson .cbm .eqx .jld2 .mat .npy .onnx .rds .t7 .ubj .zip")

// mayBeModel is the test in other directories, which may hold a user's unrelated files.
func mayBeModel(name string) bool {
	isTextModel := saves.IsText(name) && strings.Contains(path.Base(name), "model")
	return isTextModel || slices.Contains(otherFormats, path.Ext(name)) || saves.MayHoldProgress(ShortName(name))
}
