package unlisted

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

const (
	// manyUsed is the number of used entries for which a directory follows as a whole, and manyAlike
	// the number of its files of one type for which a single one suffices.
	manyUsed  = 8
	manyAlike = 100
	// maxExamined is how many paths below a directory may show that it is not data.
	maxExamined = 2000
	// maxBesideCreated is how many bytes may follow for a file that a run can make itself.
	maxBesideCreated = 1 << 30
)

// Question asks the submitting machine what it has at some paths.
type Question struct {
	User  string    `json:"user"`
	Home  string    `json:"home"`
	Uses  []Use     `json:"uses"`
	Since time.Time `json:"since"`
	// Copied are the directories that follow already, and Fixed the paths that no copy may hide.
	Copied []string `json:"copied,omitempty"`
	Fixed  []string `json:"fixed,omitempty"`
}

// Question returns the question about the uses of a user's run.
func (c Check) Question(user string, s *fsm.Spec, uses []Use) Question {
	q := Question{User: user, Home: c.OriginHome, Uses: uses, Since: c.Since, Fixed: slices.Clone(s.LocalData)}
	for _, in := range s.Inputs {
		if !in.IsCopy() {
			q.Fixed = append(q.Fixed, in.Path)
		}
	}
	for _, own := range s.OwnData() { // a run links the entries of these themselves
		q.Fixed = append(q.Fixed, filepath.Dir(own.Path))
	}
	for _, d := range s.Directories() {
		q.Copied = append(q.Copied, d.Path)
		if len(d.Except)+len(d.Links) > 0 {
			q.Fixed = append(q.Fixed, d.Path)
		}
	}
	return q
}

// Choose returns what must follow a run so that it finds the submitter's data. For a cache that only
// the run's machine has, it creates the directory in which a terminal would have put it.
func (q Question) Choose() (chosen []fsm.Directory) {
	var wanted []string
	for _, u := range q.Uses {
		if isIn(u.Path, wanted) {
			continue
		}
		if path := q.pathFor(u); path != "" {
			wanted = append(wanted, path)
		}
	}
	used := map[string]map[string]bool{} // the entries of each directory
	for _, path := range slices.Concat(wanted, q.Copied) {
		for ; path != "/"; path = filepath.Dir(path) {
			if used[filepath.Dir(path)] == nil {
				used[filepath.Dir(path)] = map[string]bool{}
			}
			used[filepath.Dir(path)][path] = true
		}
	}
	for dir, entries := range used {
		isNew := func(path string) bool { return subpath.Within(path, dir) }
		if len(entries) >= manyUsed && slices.ContainsFunc(wanted, isNew) && q.mayFollow(dir) {
			wanted = append(wanted, dir)
		}
	}
	slices.Sort(wanted)
	var taken []string // also with links resolved, as the supervisor reports them
	for _, path := range wanted {
		real, err := filepath.EvalSymlinks(path)
		if err == nil && !isIn(path, taken) && !isIn(real, taken) {
			_, isDir, _ := madeAt(path)
			chosen = append(chosen, fsm.Directory{Path: path, File: !isDir})
			taken = append(taken, path, real)
		}
	}
	return chosen
}

// pathFor returns the file or directory that should follow for a use, or "".
func (q Question) pathFor(u Use) string {
	if localdata.Shared(u.Path) || isSoftware(u.Path) {
		return ""
	}
	dir := filepath.Dir(u.Path)
	made, isDir, exists := madeAt(u.Path)
	// A checkpoint that the run has read or needs is an input, wherever it is.
	isInput := (u.Needed || !u.Absent) && !isDir && saves.IsCheckpoint(u.Path)
	isOutput := q.looksLikeOutput(u.Path)
	switch {
	case isOutput && (!isInput || u.Tainted):
	case !exists && u.Leftover && !isOutput && !q.lacksOthersIn(dir) && q.mayFollow(dir):
		if os.MkdirAll(dir, 0o755) == nil {
			return dir
		}
	case !exists, u.Absent && made.After(q.Since):
	case isDir && q.mayFollow(u.Path) && (!u.Absent || localdata.Holds(u.Path)):
		return u.Path
	case !localdata.IsUsersFile(u.Path, q.Home) || localdata.HasCredentials(u.Path):
	case u.Created: // a single file is a mount, which the program could not replace
		if q.mayFollow(dir) && sizeOf(dir, maxBesideCreated) <= maxBesideCreated {
			return dir
		}
	case isAmongMany(u.Path) && q.mayFollow(dir):
		return dir
	default:
		return u.Path
	}
	return ""
}

// lacksOthersIn reports whether a run has read data in a directory that only its machine has.
func (q Question) lacksOthersIn(dir string) bool {
	return slices.ContainsFunc(q.Uses, func(u Use) bool {
		if u.Absent || u.Dir || u.Leftover || !subpath.Within(u.Path, dir) {
			return false
		}
		_, _, exists := madeAt(u.Path)
		return !exists
	})
}

// looksLikeOutput goes by the last directory that is named for data or for outputs. A cache is data.
func (q Question) looksLikeOutput(path string) bool {
	if rest, ok := subpath.Rel(path, q.Home); ok {
		path = rest
	}
	for _, name := range slices.Backward(strings.Split(path, "/")) {
		stem := strings.TrimSuffix(name, filepath.Ext(name))
		isCache := strings.Contains(stem, "cache") || stem == "tmp"
		if codepath.IsDataName(name) {
			break
		}
		if name == "mlruns" || (pathref.IsOutput(stem+"=") && !isCache) {
			return true
		}
	}
	return saves.IsNamedSave(filepath.Base(path))
}

// isAmongMany reports whether a file is one of the samples in its directory.
func isAmongMany(path string) bool {
	entries := slices.DeleteFunc(localdata.Entries(filepath.Dir(path)), func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) != filepath.Ext(path) })
	return len(entries) >= manyAlike
}

// mayFollow reports whether a directory can follow as a whole: it is no home or project, hides no other
// input, and holds neither libraries nor the outputs of trainings.
func (q Question) mayFollow(dir string) bool {
	holdsFixed := slices.ContainsFunc(q.Fixed, func(path string) bool { return subpath.Within(path, dir) })
	isDisk := filepath.Dir(dir) == "/"
	isSettings := slices.Contains([]string{".cache", ".config", ".local"}, filepath.Base(dir))
	if holdsFixed || isDisk || isSettings || localdata.IsGeneral(dir, q.Home) || q.looksLikeOutput(dir) {
		return false
	}
	var files, saved int
	for pending := []string{dir}; len(pending) > 0 && files+len(pending) < maxExamined; pending = pending[1:] {
		for _, e := range localdata.Entries(pending[0]) {
			switch name := e.Name(); {
			case e.IsDir():
				pending = append(pending, filepath.Join(pending[0], name))
				continue
			case filepath.Ext(name) == ".so":
				return false
			case strings.Contains(name, ".tfevents.") || saves.IsNamedSave(name):
				saved++
			}
			files++
		}
	}
	return saved*10 <= files // a dataset may come with some weights
}
