// Package unlisted finds the data that a run uses although its submission has not listed it, as at a
// path that the program computes. The run's machine selects from the record of its reads, the
// submitting machine chooses what would follow, and both compute its digest. See
// ui/docs/dev/inputs.md.
//
// The functions access the disk, and must be called with the user's permissions.
package unlisted

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// earlyTime is how long an attempt has so little progress that it may be repeated on a doubt.
const earlyTime = time.Minute

// IsLateMiss reports whether an attempt with progress has looked for a path in vain. Only its end tells
// that from an output that it takes long to make.
func (c Check) IsLateMiss(r places.Access) bool { return r.Absent && r.At.Sub(c.Began) >= earlyTime }

// Check describes an attempt on the machine that runs it.
type Check struct {
	Attempt *fsm.Attempt
	Reads   []places.Access
	// Known are the directories that need no comparison, and Equal those that have passed it.
	Known, Equal []string
	// Inputs are the known directories that the submission provides.
	Inputs []string
	// Downloads are the libraries' caches. They are compared unless they lie in Inputs.
	Downloads []localdata.Cache
	// Home is its home directory, which stands for OriginHome, that of the terminal.
	Home, OriginHome string
	// Began is its start, and Since the submission. Runs have written what is newer.
	Began, Since time.Time
	// Judged is the time of the last read that an earlier Check has passed.
	Judged time.Time
	// Failed is set if it has ended with an error.
	Failed bool
	// IsAtOrigin is set if it has the submitter's own files at all absolute paths.
	IsAtOrigin bool
	// IsPython is set if its command runs only Python, whose tests for paths are recorded.
	IsPython bool
	// Project is set if it has a copy of the submitter's code.
	Project *Project
	// Self is its Trace, and Traces the directory with those of its account, or "".
	Self   Trace
	Traces string
	// State returns an attempt, or nil if its run has been deleted.
	State func(fsm.Token) *fsm.Attempt
}

// Verdict is the result of a Check.
type Verdict struct {
	// Differs is a path at which the attempt has not found what the terminal would have, or "". The
	// next one needs Follow.
	Differs string
	Follow  []fsm.Directory
	// Reached are those that it uses by relative paths.
	Reached []string
	// IsTainted is set if it has found other content there, rather than nothing.
	IsTainted bool
	// Leftover is set if an earlier run has left that content, and Aside is where it has been moved.
	Leftover bool
	Aside    string
	Equal    []string
	// Unverified is a file that it has read, if the comparison has failed, and Stale one for ErrMustStay.
	Unverified, Stale string
}

// Use is a path that may be data of a run.
type Use struct {
	// Path is as on the submitting machine, and Here as the run has used it, if that was by an absolute path.
	Path string `json:"path"`
	Here string `json:"here,omitempty"`
	// Follows is set for a library's download. It is the directory that follows if Path differs. Overrides is
	// set if Path is a setting, without which the library would use its defaults.
	Follows   string `json:"follows,omitempty"`
	Overrides bool   `json:"overrides,omitempty"`
	// InRun is its path in the run directory, if the run has looked for it there.
	InRun string `json:"in_run,omitempty"`
	// Absent is as in places.Access, and Needed is set if the run may have failed because of that.
	Absent bool `json:"absent,omitempty"`
	Needed bool `json:"needed,omitempty"`
	// Read is as in places.Access.
	Read bool `json:"read,omitempty"`
	// Created is set if the run has then written the file itself.
	Created bool `json:"created,omitempty"`
	// ByRun is set if a run has written it, Leftover if this one should not depend on that, and Tainted if
	// that one had read the wrong data.
	ByRun    bool `json:"by_run,omitempty"`
	Leftover bool `json:"leftover,omitempty"`
	Tainted  bool `json:"tainted,omitempty"`
	// MayTestDir is set if the program may take an empty directory for a leftover's complete one. Missing
	// is then the outermost of its directories that the submitter lacks.
	MayTestDir bool   `json:"may_test_dir,omitempty"`
	Missing    string `json:"missing,omitempty"`
	// Dir is set for a directory of the run's machine.
	Dir bool `json:"dir,omitempty"`
	// Age is how long the attempt had run.
	Age time.Duration `json:"age"`
}

// Select returns the reads of an attempt that may be data.
func (c Check) Select() (uses []Use) {
	mounts, _ := proc.Self.Mounts() // without them, nothing is known to be shared
	tested := map[string]bool{}     // by the program's own code, which may thus do without it
	chosen := map[string]bool{}
	for _, r := range c.Reads {
		tested[r.Path] = tested[r.Path] || (r.Source == places.Named && r.Made.IsZero())
		chosen[r.Path] = chosen[r.Path] || r.Source != places.Library
	}
	history := c.history()
	for _, r := range c.Reads {
		if strings.HasPrefix(r.Path, places.InRun) {
			uses = append(uses, c.missedInRun(r)...)
			continue
		}
		if !filepath.IsAbs(r.Path) || localdata.ServerOf(mounts, r.Path) != "" {
			continue
		}
		if downloads, isDownload := history.downloadsAt(r); isDownload {
			uses = append(uses, downloads...)
			continue
		}
		use := Use{Path: c.AtOrigin(r.Path), Here: r.Path, Absent: r.Absent, Age: r.At.Sub(c.Began)}
		if isIn(use.Path, c.Known) || !c.mayBeData(use.Path, chosen[r.Path]) {
			continue
		}
		real, err := filepath.EvalSymlinks(r.Path)
		leadsToKnown := err == nil && isIn(real, c.Known) && !subpath.Within(real, c.Home) && !isInView(real)
		if leadsToKnown || isSoftware(r.Path) {
			continue
		}
		made, isDir, exists := madeAt(r.Path)
		use.Dir = isDir
		use.Read = r.Read && !isDir
		if !r.Absent && !isDir {
			version := cmp.Or(r.Made, made) // the file may have been replaced since
			var writer Trace
			writer, use.ByRun = history.writer(r.Path, version)
			// What another program has written is an input, unless this one can do without it.
			isOwn := writer.Program == c.Self.Program || (tested[r.Path] && !use.isOutput(c.OriginHome))
			if use.ByRun && isOwn && (r.Read || tested[r.Path]) {
				use.Leftover, use.Tainted = c.judge(writer, version)
				mayTestDir := !c.IsPython || hasAncestorIn(tested, r.Path)
				use.MayTestDir = mayTestDir && !tested[r.Path] && !use.isOutput(c.OriginHome)
			}
		}
		switch isEarlyMiss := r.Absent && r.Source == places.Named && use.Age < earlyTime; {
		case r.Absent && !exists:
			use.Needed = c.Failed
		case isEarlyMiss && (!isDir || c.readsBelow(r.Path, c.Began.Add(earlyTime))):
			use.Created = true
		case use.Leftover:
		case r.Absent || !exists || !made.Before(c.Since):
			continue
		}
		uses = append(uses, use)
	}
	uses = merged(uses)
	// A program also lists the directories into which it writes.
	all := slices.Clone(uses)
	return slices.DeleteFunc(uses, func(u Use) bool {
		isReadBelow := func(o Use) bool { return !o.Dir && subpath.Within(o.Path, u.Path) }
		return u.Dir && u.Age >= earlyTime && !slices.ContainsFunc(all, isReadBelow)
	})
}

func hasAncestorIn(dirs map[string]bool, path string) bool {
	for path != "/" && !dirs[filepath.Dir(path)] {
		path = filepath.Dir(path)
	}
	return path != "/"
}

// merged returns the first use of each path, with what the later ones add.
func merged(uses []Use) (first []Use) {
	index := map[string]int{}
	for _, u := range uses {
		i, isRepeated := index[u.Path]
		if !isRepeated {
			index[u.Path] = len(first)
			first = append(first, u)
			continue
		}
		first[i].Read = first[i].Read || u.Read
		first[i].ByRun = first[i].ByRun || u.ByRun
		first[i].MayTestDir = first[i].MayTestDir || u.MayTestDir
		first[i].Leftover = first[i].Leftover || u.Leftover
		first[i].Tainted = first[i].Tainted || u.Tainted
	}
	return first
}

// AtOrigin returns the submitting machine's path for one of the run.
func (c Check) AtOrigin(path string) string {
	if rest, ok := subpath.Rel(path, c.Home); ok && c.Home != c.OriginHome && !subpath.Within(path, c.OriginHome) {
		return filepath.Join(c.OriginHome, rest)
	}
	return path
}

// Local returns where the run has the path of a use, or one of its ancestors.
func (u Use) Local(path string) string {
	rest, _ := subpath.Rel(u.Path, path)
	return filepath.Clean(strings.TrimSuffix(u.Here, rest))
}

func isIn(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return subpath.Within(path, dir) })
}

// isInView reports whether a real path is that of a single file that has once followed a run. Later
// runs write through the link that remains.
func isInView(real string) bool { return strings.Contains(real, "/.views/file-") }

// mayBeData leaves out code, and what libraries keep in hidden, temporary and system directories
// without calling it data. isChosen is set if the program has led them there.
func (c Check) mayBeData(path string, isChosen bool) bool {
	if places.IsHousekeeping(path) || places.IsCode(path) || localdata.IsVolatile(path) {
		return false
	}
	rest, isInHome := subpath.Rel(path, c.OriginHome)
	if !isInHome {
		rest = path
	}
	rest = "/" + strings.TrimPrefix(rest, "/")
	isOfLibraries := strings.Contains(rest, "/.") || (!isInHome && isIn(rest, []string{"/tmp", "/var", "/opt", "/snap", "/nix", sharedMemory}))
	isCalledData := slices.ContainsFunc(strings.Split(rest, "/"), codepath.IsDataName) && !isIn(rest, []string{"/.cache", "/.local"})
	isLoose := slices.Contains([]string{"/tmp", "/var/tmp", sharedMemory, "/.cache"}, filepath.Dir(rest)) && filepath.Ext(rest) != ""
	// The examples of transformers save below /tmp, and resume from there.
	isSave := subpath.Within(rest, "/tmp") && saves.IsNamedSave(rest)
	return isChosen || !isOfLibraries || isCalledData || isLoose || isSave
}

// isSoftware is like localdata.IsSoftware, but also recognizes other installations, such as CUDA's.
func isSoftware(path string) bool {
	for dir := path; dir != "/"; dir = filepath.Dir(dir) {
		if slices.Contains([]string{"bin", "include", "lib", "lib64", "share"}, filepath.Base(dir)) {
			if _, err := os.Stat(filepath.Join(dir, "../bin")); err == nil {
				return true
			}
		}
	}
	return localdata.IsSoftware(path)
}

// madeAt returns when a file got its content, or a directory was created. Unlike a modification time,
// no program can set that.
func madeAt(path string) (made time.Time, isDir, exists bool) {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &st) != nil {
		return made, false, false
	}
	at := st.Ctime
	if isDir = st.Mode&unix.S_IFMT == unix.S_IFDIR; isDir {
		at = st.Btime // 0 if the file system has none
	}
	return time.Unix(at.Sec, int64(at.Nsec)), isDir, true
}
