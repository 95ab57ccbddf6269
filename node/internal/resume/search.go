package resume

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Evidence is why a file outside the run directory is taken for one of its run. Facts store it.
type Evidence int

// The kinds of Evidence, strongest first. With the last two, the file may be another run's.
const (
	Observed  Evidence = iota // the hooks saw its content saved
	Nearby                    // it was seen written, or is beside the run's saves or below its output
	Mentioned                 // it is below another path that the command, code or output names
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
	// UID is the user of the job.
	UID int
	// Output is what the previous attempt printed. It may name a path that only a library knows.
	Output string
	// Written lists the files that the attempts were seen to write. If it is Complete, only file
	// servers are searched, because those cannot be watched.
	Written  []string
	Complete bool
}

// Each calls yield with each file, possibly several times, until stopped reports true. It must be
// called with the permissions of the job.
func (s Search) Each(yield func(File), stopped func() bool) {
	w := walker{Search: s, yield: yield, stopped: stopped, finished: map[string]bool{}}
	for _, name := range s.Declared {
		w.search(place{path: name, evidence: Nearby, isOutput: true})
	}
	paths, isOutput := s.mentions()
	for _, name := range paths {
		if isOutput[name] {
			w.search(place{path: name, evidence: Mentioned, isOutput: true})
		}
	}
	for _, name := range paths {
		w.search(place{path: name, evidence: Mentioned})
	}
	for _, name := range s.Written {
		if !s.isUnrelated(name) {
			w.visit(place{path: name, evidence: Nearby})
		}
	}
}

// Paths returns the absolute paths below which Each would search.
func (s Search) Paths() (paths []string) {
	mentioned, _ := s.mentions()
	for _, name := range slices.Concat(s.Declared, mentioned) {
		if name = path.Clean(s.expandHome(name)); !s.isUnrelated(name) {
			paths = append(paths, name)
		}
	}
	return paths
}

// isUnrelated reports whether a path is too unlikely to have the run's output for a guess.
func (s Search) isUnrelated(name string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	isSystem := slices.Contains([]string{"", "bin", "dev", "etc", "lib", "proc", "sys", "usr"}, first)
	isTooWide := name == "/home" || name == "/var"
	hasDownloads := strings.Contains(name, "/.cache/huggingface") || strings.Contains(name, "/.cache/torch")
	return isSystem || isTooWide || hasDownloads || subpath.Within(name, s.NodeDir)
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

// hasModelFormat is the test in hidden directories, where names such as "state" are common.
func hasModelFormat(name string) bool {
	ext := path.Ext(name)
	if slices.Contains([]string{".joblib", ".pickle", ".pkl"}, ext) { // tokens are pickled too
		return saves.IsCheckpoint(ShortName(name))
	}
	_, isModel := saves.Model(name)
	return isModel || slices.Contains(otherFormats, ext)
}
