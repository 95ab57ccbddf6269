package saves

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// Job is the state of the processes that write a run's files.
type Job int

// The states of a job.
const (
	Lost      Job = iota // it has not started, or ended without a record, as in a power failure
	Running              // it may still write
	Succeeded            // it exited with code 0
	Failed               // it exited with another code
	Killed               // a signal ended it
)

// File is one version of a file. Logs and other streams are never part of a save.
type File struct {
	Path     string
	Size     int64
	Modified time.Time
	// Open is set if the job had the file open for writing when it was last seen running.
	Open bool
	// Unsettled is set if the job has written the file too recently to have finished its save.
	Unsettled bool
	Format    Format
}

// Heavy reports whether a file may be a checkpoint, and not just a note about one.
func (f File) Heavy() bool { return f.Size >= 64<<10 || IsCheckpoint(f.Path) }

// Change describes a run directory and its last restore point.
type Change struct {
	Before, Now []File
	HasPoint    bool     // false if Before is unknown
	NewDirs     []string // directories that the restore point lacks
	Job         Job
	// At is the current time, and Waited the age of the oldest change. Both matter only while the job
	// runs: a file that it leaves alone for long enough is what it meant to write.
	At     time.Time
	Waited time.Duration
}

// Plan lists what must be undone to get a state that the job wrote completely.
type Plan struct {
	// Back lists the files that get their version of the restore point, or are left out if it has none.
	Back []string
	// Dirs lists the directories of unfinished saves.
	Dirs []string
	// Waiting is set if a save appears to be in progress.
	Waiting bool
}

const (
	// Confirmed is how long a running job must leave a doubtful file alone for it to count.
	Confirmed = 5 * time.Second
	// dirConfirmed is the same for a directory that has fewer files than its predecessor.
	dirConfirmed = time.Minute
	// setGap is the longest pause between two files of one save, besides the time to write them.
	setGap = 2 * time.Second
	// pairGap is the same for two files that an earlier save wrote in that order.
	pairGap = 10 * time.Second
	// movedOn is how long after an unfinished save other writes no longer belong to it.
	movedOn = 30 * time.Second
	// maxLeaders bounds the search for pairs.
	maxLeaders = 16
)

func writingTime(f File) time.Duration { return time.Duration(f.Size/(50<<20)) * time.Second }

// undoing is the working state of Undo.
type undoing struct {
	Change
	before, now map[string]File
	changed     []File // oldest first, without media
	back, dirs  map[string]bool
	waiting     bool
}

// Undo finds the unfinished saves in a change. A save is unfinished if one of its files is torn, or
// if it lacks a file that the previous save had.
func Undo(c Change) Plan {
	u := &undoing{Change: c, before: byPath(c.Before), now: byPath(c.Now), back: map[string]bool{}, dirs: map[string]bool{}}
	for _, f := range c.Now {
		switch was, ok := u.before[f.Path]; {
		case ok && was.Size == f.Size && was.Modified.Equal(f.Modified):
		case !IsMedia(f.Path):
			u.changed = append(u.changed, f)
		case f.Open && (c.Job == Running || f.Format != Whole && c.Job != Succeeded), c.Job != Running && c.Job != Succeeded && (f.Format == Torn || f.Size == 0):
			u.back[f.Path] = true
		}
	}
	slices.SortStableFunc(u.changed, func(a, b File) int { return a.Modified.Compare(b.Modified) })
	torn := u.tornFiles()
	u.findPartialDirs(torn)
	u.findBrokenPairs(torn)
	for i, f := range slices.Backward(u.changed) {
		if torn[f.Path] && !u.back[f.Path] {
			u.undoSet(i)
		}
	}
	u.returnDeleted()
	return Plan{Back: slices.Sorted(maps.Keys(u.back)), Dirs: slices.Sorted(maps.Keys(u.dirs)), Waiting: u.waiting}
}

func byPath(files []File) map[string]File {
	all := make(map[string]File, len(files))
	for _, f := range files {
		all[f.Path] = f
	}
	return all
}

// leftAlone reports whether the job has gone on for some time without touching a file.
func (u *undoing) leftAlone(f File, d time.Duration) bool {
	if u.Job == Running {
		return u.At.Sub(f.Modified) >= d
	}
	return u.changed[len(u.changed)-1].Modified.Sub(f.Modified) >= d
}

func (u *undoing) tornFiles() map[string]bool {
	torn := map[string]bool{}
	if len(u.changed) == 0 {
		return torn
	}
	latest := map[string]File{} // by pattern
	for _, f := range u.Before {
		if IsMedia(f.Path) {
			continue
		}
		if p := pattern(f.Path); !f.Modified.Before(latest[p].Modified) {
			latest[p] = f
		}
	}
	for _, f := range u.changed {
		p := pattern(f.Path)
		was, ok := u.before[f.Path]
		if !ok && IsCheckpoint(f.Path) {
			was = latest[p]
		}
		if u.isTorn(f, was.Size) {
			torn[f.Path] = true
		} else {
			latest[p] = f
		}
	}
	return torn
}

// isTorn judges one file. Without a known format, the size of its previous version is the best
// evidence, because a model keeps its size during training.
func (u *undoing) isTorn(f File, expected int64) bool {
	full := f.Format == Whole || expected > 0 && f.Size >= expected
	switch {
	case f.Format == Torn, f.Unsettled:
		return true
	case f.Open && u.Job == Running:
		return !full || !u.leftAlone(f, Confirmed)
	case full, u.Job == Succeeded && (f.Size > 0 || expected == 0):
		return false
	case f.Open:
		return true
	case f.Size == 0 && u.Job != Running:
		return expected > 0 || IsCheckpoint(f.Path)
	}
	shrunk := f.Size == 0 && expected > 0 || f.Heavy() && f.Size < expected-expected/10
	return shrunk && !u.leftAlone(f, Confirmed)
}

// findPartialDirs finds directories such as checkpoint-500 that are not complete.
func (u *undoing) findPartialDirs(torn map[string]bool) {
	touched := map[string]File{} // the newest changed file of each directory
	for _, f := range u.changed {
		if dir := saveDir(f.Path); dir != "" {
			touched[dir] = f
		}
	}
	for _, dir := range u.NewDirs {
		if _, ok := touched[dir]; !ok && saveDir(dir+"/x") == dir && (u.Job != Running || u.Waited < dirConfirmed) {
			touched[dir] = File{}
		}
	}
	if len(touched) == 0 {
		return
	}
	now, before := saveDirs(u.Now), saveDirs(u.Before)
	for dir, newest := range touched {
		has, previous := now[dir], predecessor(dir, now[dir], now, before)
		switch {
		case has == nil:
			u.dirs[dir] = previous != nil || strings.HasPrefix(path.Base(dir), "checkpoint-")
		case newest.Path == "": // it has only media
		case has.lacksTrainerState():
			u.dirs[dir] = true
		case previous != nil && !u.leftAlone(newest, dirConfirmed):
			for name := range previous.names {
				u.dirs[dir] = u.dirs[dir] || !has.names[name]
			}
		}
	}
	for _, f := range u.changed {
		if dir := saveDir(f.Path); torn[f.Path] && dir != "" && before[dir] == nil {
			u.dirs[dir] = true
		}
	}
	maps.DeleteFunc(u.dirs, func(_ string, partial bool) bool { return !partial })
	for _, f := range u.changed {
		torn[f.Path] = torn[f.Path] || u.dirs[saveDir(f.Path)]
	}
}

// dirContent summarizes the directory of one save.
type dirContent struct {
	names  map[string]bool // patterns of the files that the save itself wrote
	oldest time.Time
}

// lacksTrainerState recognizes a checkpoint of the Hugging Face Trainer without its last file.
func (d *dirContent) lacksTrainerState() bool {
	return d.names["training_args.bin"] && !d.names["trainer_state.json"]
}

// saveDirs groups files by the directory of their save. Files that were added much later, such as
// the results of an evaluation, do not count.
func saveDirs(files []File) map[string]*dirContent {
	members := map[string][]File{}
	for _, f := range files {
		if !IsMedia(f.Path) {
			if dir := saveDir(f.Path); dir != "" {
				members[dir] = append(members[dir], f)
			}
		}
	}
	all := map[string]*dirContent{}
	for dir, list := range members {
		slices.SortFunc(list, func(a, b File) int { return a.Modified.Compare(b.Modified) })
		d := &dirContent{names: map[string]bool{}, oldest: list[0].Modified}
		for i, f := range list {
			if i > 0 && !f.Heavy() && f.Modified.Sub(list[i-1].Modified) > pairGap && path.Base(f.Path) != "trainer_state.json" {
				continue
			}
			d.names[pattern(f.Path[len(dir)+1:])] = true
		}
		all[dir] = d
	}
	return all
}

// predecessor returns the newest earlier directory of the same series, or nil.
func predecessor(dir string, own *dirContent, sources ...map[string]*dirContent) (previous *dirContent) {
	series := pattern(path.Base(dir))
	for _, dirs := range sources {
		for name, d := range dirs {
			earlier := name != dir && (own == nil || d.oldest.Before(own.oldest))
			if earlier && (previous == nil || d.oldest.After(previous.oldest)) && path.Dir(name) == path.Dir(dir) && pattern(path.Base(name)) == series {
				previous = d
			}
		}
	}
	return previous
}

// findBrokenPairs finds overwritten files whose partner has not followed yet, such as a new model.pt
// next to the old optimizer.pt. A job that exits by itself may save fewer files than usual, and the
// best checkpoint follows only sometimes.
func (u *undoing) findBrokenPairs(torn map[string]bool) {
	for _, f := range u.changed[max(0, len(u.changed)-maxLeaders):] {
		was, overwritten := u.before[f.Path]
		if !overwritten || !f.Heavy() {
			continue
		}
		for _, partner := range u.Before {
			gap := partner.Modified.Sub(was.Modified)
			if gap <= 0 || gap > pairGap+writingTime(partner) || IsMedia(partner.Path) || strings.Contains(strings.ToLower(partner.Path), "best") {
				continue
			}
			now, exists := u.now[partner.Path]
			switch lag := f.Modified.Sub(now.Modified); {
			case !exists || saveDir(partner.Path) != saveDir(f.Path):
			case torn[partner.Path]:
				torn[f.Path] = torn[f.Path] || lag <= 0 && -lag <= 2*gap+setGap
			case lag <= gap+gap/4+100*time.Millisecond: // it has followed, or the pause is the one between saves
			case u.Job == Running:
				torn[f.Path] = torn[f.Path] || u.Waited < dirConfirmed && !u.leftAlone(f, 2*gap+setGap) && stillFollows(partner, now, f, was)
			case u.Job == Killed || u.Job == Lost:
				torn[f.Path] = torn[f.Path] || !u.leftAlone(f, 2*gap+setGap) && stillFollows(partner, now, f, was)
			}
		}
	}
}

// stillFollows reports whether a partner is due. A numbered file is not written again, unless it is
// another shard of the same save. A partner that has changed since an old restore point is no evidence.
func stillFollows(partner, now, leader, was File) bool {
	if base := path.Base(partner.Path); pattern(base) != base && pattern(base) != pattern(path.Base(leader.Path)) {
		return false
	}
	recent := leader.Modified.Sub(was.Modified) < movedOn
	return now.Modified.Equal(partner.Modified) || recent
}

// undoSet undoes a torn file, and the files that were written in the same save.
func (u *undoing) undoSet(i int) {
	f := u.changed[i]
	u.back[f.Path] = true
	_, overwritten := u.before[f.Path]
	dir := saveDir(f.Path)
	if u.changed[len(u.changed)-1].Modified.Sub(f.Modified) > movedOn+writingTime(f) {
		return
	}
	u.waiting = true
	if !u.HasPoint || !overwritten && !f.Heavy() && dir == "" {
		return // the other files have no version to return to, or do not depend on this one
	}
	for _, later := range u.changed[i+1:] {
		u.back[later.Path] = true
	}
	// New names, unlike overwritten ones, show where the previous save ends.
	seen := map[string]bool{pattern(f.Path): true}
	for ; i > 0; i-- {
		earlier, next := u.changed[i-1], u.changed[i]
		if next.Modified.Sub(earlier.Modified) > setGap+writingTime(next) {
			return
		}
		own := dir != "" && saveDir(earlier.Path) == dir
		if !overwritten && !own && (dir != "" || seen[pattern(earlier.Path)] || saveDir(earlier.Path) != "") {
			return
		}
		_, existed := u.before[earlier.Path]
		overwritten = overwritten || existed
		u.back[earlier.Path], seen[pattern(earlier.Path)] = true, true
	}
}

// returnDeleted brings back the files that the job deleted to make room for an unfinished save.
func (u *undoing) returnDeleted() {
	var deleted []File
	for _, f := range u.Before {
		if _, exists := u.now[f.Path]; !exists && !IsMedia(f.Path) {
			deleted = append(deleted, f)
		}
	}
	if len(deleted) == 0 {
		return
	}
	kept, undone, exact := map[string]bool{}, map[string]bool{}, u.waiting
	for _, f := range u.changed {
		exact = exact && u.back[f.Path]
	}
	for _, f := range u.Now {
		if !IsMedia(f.Path) {
			kept[pattern(f.Path)] = kept[pattern(f.Path)] || !u.back[f.Path]
			undone[pattern(f.Path)] = undone[pattern(f.Path)] || u.back[f.Path]
		}
	}
	interrupted := u.Job == Killed || u.Job == Lost || u.Job == Running && u.Waited < Confirmed
	for _, f := range deleted {
		switch p := pattern(f.Path); {
		case exact, undone[p] && !kept[p]:
			u.back[f.Path] = true
		case interrupted && !kept[p] && (IsCheckpoint(f.Path) || saveDir(f.Path) != ""):
			u.back[f.Path], u.waiting = true, true
		}
	}
}
