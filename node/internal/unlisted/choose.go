package unlisted

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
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
	// maxCovers limits the copies that hide leftovers, since each run of a sweep may have its own.
	maxCovers = 16
	// maxSmall is how many bytes may follow although the run may not need them.
	maxSmall = 1 << 30
)

// Question asks the submitting machine what it has at some paths.
type Question struct {
	User  string    `json:"user"`
	Home  string    `json:"home"`
	Uses  []Use     `json:"uses"`
	Since time.Time `json:"since"`
	Began time.Time `json:"began"`
	// Copied are the directories that follow already, and Fixed the paths that no copy may hide.
	Copied []string `json:"copied,omitempty"`
	Fixed  []string `json:"fixed,omitempty"`
}

// Question returns the question about the uses of a user's run.
func (c Check) Question(user string, s *fsm.Spec, uses []Use) Question {
	q := Question{User: user, Home: c.OriginHome, Uses: uses, Since: c.Since, Began: c.Began, Fixed: slices.Clone(s.LocalData)}
	if c.Project != nil && slices.ContainsFunc(uses, func(u Use) bool { return u.InRun != "" }) {
		q.Fixed = append(q.Fixed, c.Project.Root)
	}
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

// Choice is the answer to a Question.
type Choice struct {
	// Follow is what must follow a run so that it finds the submitter's data.
	Follow []fsm.Directory `json:"follow,omitempty"`
	// Aside are the leftovers that the run must not find, and that none of those hides.
	Aside []Use `json:"aside,omitempty"`
}

// Choose answers a question. For a leftover that only the run's machine has, it creates the directory in
// which a terminal would have put it.
func (q Question) Choose() (chosen Choice) {
	var wanted []string
	for _, u := range q.Uses {
		isSame := u.InRun == "" && localdata.Shared(u.Path)
		if isIn(u.Path, wanted) || isSame || isSoftware(u.Path) || strings.Contains(u.Path, "/mlruns/") {
			continue
		}
		path := ""
		if u.Follows != "" {
			chosen.Follow = append(chosen.Follow, q.downloadFor(u)...)
		} else if !q.isUnwanted(u) {
			path = q.pathFor(u)
		} else if path = q.coverFor(u); path == "" {
			if u.MayTestDir {
				u.Missing = outermostMissing(filepath.Dir(u.Path))
			}
			chosen.Aside = append(chosen.Aside, u)
		}
		if path != "" {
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
		if len(entries) >= manyUsed && slices.ContainsFunc(wanted, isNew) && q.mayHide(dir) && holdsData(dir) {
			wanted = append(wanted, dir)
		}
	}
	slices.Sort(wanted)
	var taken []string // also with links resolved, as the supervisor reports them
	for _, path := range wanted {
		real, err := filepath.EvalSymlinks(path)
		if err == nil && !isIn(path, taken) && !isIn(real, taken) {
			_, isDir, _ := madeAt(path)
			chosen.Follow = append(chosen.Follow, fsm.Directory{Path: path, File: !isDir})
			taken = append(taken, path, real)
		}
	}
	chosen.Aside = slices.DeleteFunc(chosen.Aside, func(u Use) bool { return isIn(u.Path, taken) })
	return chosen
}

// isUnwanted reports whether a use is of a leftover that the terminal would not have had. One beside
// data that only the run's machine has belongs to that data.
func (q Question) isUnwanted(u Use) bool {
	dir := filepath.Dir(u.Path)
	_, _, exists := madeAt(u.Path)
	isOutput := u.isOutput(q.Home)
	switch {
	case !u.Leftover, isOutput && !q.isInput(u):
		return false
	case u.Tainted:
		return !exists || isOutput
	}
	return !exists && (isCommon(dir, q.Home) || !q.lacksOthersIn(dir))
}

// coverFor returns a directory whose copy would hide a leftover, or "".
func (q Question) coverFor(u Use) string {
	dir := filepath.Dir(u.Path)
	if saves.IsModelDir(dir) { // transformers resumes from the last such directory, even if it is empty
		dir = filepath.Dir(dir)
	}
	_, _, exists := madeAt(u.Path)
	hasRoom := len(q.Copied) < maxCovers
	wouldMislead := u.MayTestDir && outermostMissing(dir) != ""
	if exists || wouldMislead || !hasRoom || !q.mayHide(dir) || q.lacksOthersIn(dir) {
		return ""
	}
	if isCheap := q.mayFollow(dir) || isSmall(dir); isCheap && os.MkdirAll(dir, 0o755) == nil {
		return dir
	}
	return ""
}

// outermostMissing returns the outermost of a directory and its ancestors that does not exist, or "".
func outermostMissing(dir string) (missing string) {
	for ; !fsutil.Exists(dir); dir = filepath.Dir(dir) {
		missing = dir
	}
	return missing
}

// isInput reports whether a run depends on a path that is named like an output. It does not on one that
// it has created, or on checkpoints that it can do without.
func (q Question) isInput(u Use) bool {
	_, isDir, _ := madeAt(u.Path)
	isReadBelow := func(o Use) bool { return o.Read && !saves.IsCheckpoint(o.Path) && subpath.Within(o.Path, u.Path) }
	isMissed := u.Needed || (u.Absent && !u.Created && u.Age < earlyTime)
	switch {
	case isDir && isMissed:
		return isSmall(u.Path) && !slices.ContainsFunc(namesBelow(u.Path), saves.IsCheckpoint)
	case isDir:
		return slices.ContainsFunc(q.Uses, isReadBelow)
	case saves.IsCheckpoint(u.Path):
		return u.Needed || !u.Absent
	}
	return u.Read || isMissed
}

// pathFor returns the file or directory that should follow for a use, or "".
func (q Question) pathFor(u Use) string {
	dir := filepath.Dir(u.Path)
	made, isDir, exists := madeAt(u.Path)
	mayFollow := func(dir string) bool { return q.mayHide(dir) && holdsData(dir) }
	switch {
	case u.isOutput(q.Home) && !q.isInput(u):
	case isDir && u.InRun != "" && slices.ContainsFunc(namesBelow(u.Path), saves.IsCheckpoint): // the run may save there
	case !exists, u.Absent && made.After(q.Since):
	case isDir && mayFollow(u.Path) && (!u.Absent || localdata.Holds(u.Path)):
		return u.Path
	case !localdata.IsUsersFile(u.Path, q.Home) || localdata.HasCredentials(u.Path):
	case u.Created && u.InRun == "" && q.mayFollow(dir) && isSmall(dir): // it may come with other files
		return dir
	case !u.Created && isAmongMany(u.Path) && !saves.IsNamedSave(u.Path) && mayFollow(dir):
		return dir
	default:
		return u.Path
	}
	return ""
}

func isSmall(dir string) bool { return sizeOf(dir, maxSmall) <= maxSmall }

// lacksOthersIn reports whether a run has read data in a directory that only its machine has.
func (q Question) lacksOthersIn(dir string) bool {
	return slices.ContainsFunc(q.Uses, func(u Use) bool {
		if u.Absent || u.Dir || u.ByRun || !subpath.Within(u.Path, dir) {
			return false
		}
		_, _, exists := madeAt(u.Path)
		return !exists
	})
}

// isOutput ignores the names above a project or a home.
func (u Use) isOutput(home string) bool { return looksLikeOutput(cmp.Or(u.InRun, u.Path), home) }

// looksLikeOutput goes by the last directory that is named for data or for outputs. A cache is data.
func looksLikeOutput(path, home string) bool {
	if rest, ok := subpath.Rel(path, home); ok && filepath.IsAbs(path) {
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

// mayFollow reports whether a directory can follow as a whole, although the run has used only a part.
func (q Question) mayFollow(dir string) bool {
	return q.mayHide(dir) && !looksLikeOutput(dir, q.Home) && holdsData(dir)
}

// mayHide reports whether a copy may take the place of a directory.
func (q Question) mayHide(dir string) bool {
	holdsFixed := slices.ContainsFunc(q.Fixed, func(path string) bool { return subpath.Within(path, dir) })
	return !holdsFixed && !isCommon(dir, q.Home)
}

// holdsData reports whether a directory holds neither libraries nor the outputs of trainings.
func holdsData(dir string) bool {
	names := namesBelow(dir)
	saved := 0
	for _, name := range names {
		switch {
		case filepath.Ext(name) == ".so":
			return false
		case strings.Contains(name, ".tfevents.") || saves.IsNamedSave(name):
			saved++
		}
	}
	return saved*10 <= len(names) // a dataset may come with some weights
}

// namesBelow returns the base names of the first files in and below a directory.
func namesBelow(dir string) (names []string) {
	for pending := []string{dir}; len(pending) > 0 && len(names)+len(pending) < maxExamined; pending = pending[1:] {
		for _, e := range localdata.Entries(pending[0]) {
			if e.IsDir() {
				pending = append(pending, filepath.Join(pending[0], e.Name()))
			} else {
				names = append(names, e.Name())
			}
		}
	}
	return names
}
