package resume

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/saves"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/subpath"
)

// This file chooses the checkpoints outside the run directory that are copied before a later
// attempt. cvlab has no other copy, and the attempt may start over or forget its best score.

// Risk describes the attempt that may overwrite the checkpoints.
type Risk struct {
	// Declared holds the output paths in its command.
	Declared []string
	// From and To enclose the run times of the earlier attempts.
	From, To time.Time
	// Resumes is set if an earlier attempt has resumed with the same arguments.
	Resumes bool
	// Paused is set if the previous attempt was paused, which may happen every half hour.
	Paused bool
}

const (
	// maxGuessed bounds the files that are chosen by name and time, since they may be another run's.
	maxGuessed = 8
	// maxSearched bounds the entries that are visited below a declared output.
	maxSearched = 20_000
	// carriedBackups is how many records of copies are passed on to the next attempt.
	carriedBackups = 256
)

// AtRisk returns the files outside the run directory that need a copy: the newest save of each
// series of names. As inside it, the state at a pause is not kept if the run continues from it.
func (c *Checkpoints) AtRisk(facts *Facts, r Risk) (files []File) {
	type series struct {
		dir, pattern string
		observed     bool
	}
	newest := map[series]Fact{}
	guessed := 0
	keepsState := !r.Resumes || !r.Paused
	for _, f := range c.ownOutside(r) {
		save := facts.lastSave(f.digest)
		key := series{path.Dir(f.Path), saves.Pattern(path.Base(f.Path)), f.digest != ""}
		first, isOlder := newest[key]
		isShard := save.Span != "" && save.Span == first.Span
		if isOlder && !isShard {
			continue
		}
		newest[key] = save
		if !key.observed {
			if guessed++; guessed > maxGuessed {
				continue
			}
		}
		// A hint looks for the newest state in the attempt that has started over, so an earlier copy
		// of that is not enough.
		isState := facts.isNewestState(f, save)
		if (isState && keepsState) || (!isState && !facts.hasBackup(f)) {
			files = append(files, f)
		}
	}
	return files
}

// ownOutside returns the outside files that the hooks have seen saved, and those whose names and
// times suggest it, newest first. The hooks miss other formats, and records that a crash has lost.
func (c *Checkpoints) ownOutside(r Risk) []File {
	files := slices.Clone(c.outside)
	if len(files) == 0 && len(c.byDigest) == 0 {
		for _, dir := range r.Declared {
			files = append(files, checkpointsBelow(dir)...)
		}
	}
	files = slices.DeleteFunc(files, func(f File) bool {
		name := ShortName(f.Path)
		isRecent := !f.Modified().Before(r.From) && !f.Modified().After(r.To)
		isOwn := f.digest != "" || (isRecent && saves.IsCheckpoint(name))
		// A directory such as checkpoint-500 is only replaced by one with as much progress.
		isNumbered := saves.WholeSave(name) != name && !saves.IsBest(name)
		return !isOwn || isNumbered || subpath.Within(f.Path, c.root)
	})
	slices.SortStableFunc(files, func(a, b File) int { return b.Modified().Compare(a.Modified()) })
	return files
}

// checkpointsBelow returns the files at or below a path that are named like checkpoints.
func checkpointsBelow(top string) (files []File) {
	top, err := filepath.EvalSymlinks(top)
	if err != nil { // it may be on another machine
		return nil
	}
	left := maxSearched
	// Unreadable entries are skipped, so the walk cannot fail.
	_ = filepath.WalkDir(top, func(name string, _ fs.DirEntry, _ error) error {
		if left--; left < 0 {
			return fs.SkipAll
		}
		if !saves.IsCheckpoint(ShortName(name)) || !utf8.ValidString(name) {
			return nil
		}
		if info := regular(name); info != nil {
			files = append(files, File{Path: name, Real: name, info: info})
		}
		return nil
	})
	return files
}

// ShortName returns the last two elements of an outside file's path. The others, such as /data, must
// not affect a guess.
func ShortName(name string) string {
	return strings.TrimPrefix(path.Join(path.Base(path.Dir(name)), path.Base(name)), "/")
}

// lastSave returns the last time that any attempt saved some content, or the zero value.
func (f *Facts) lastSave(digest string) Fact {
	for _, save := range slices.Backward(f.saves) {
		if save.Digest == digest && digest != "" {
			return save
		}
	}
	return Fact{}
}

// isNewestState reports whether a file is what a training continues from, and so is meant to be
// replaced. save is the zero value if the hooks have not seen it.
func (f *Facts) isNewestState(file File, save Fact) bool {
	switch name := ShortName(file.Path); {
	case f.IsBest(name):
		return false
	case save.Digest == "":
		return saves.IsFullState(name)
	}
	return save.Optimizer && save.Span == f.saves[len(f.saves)-1].Span
}

// Backup is the copy of an outside file that was made before an attempt.
type Backup struct {
	Original string
	Modified time.Time
	Attempt  int
}

// Path returns the name of the copy among the files of its attempt.
func (b Backup) Path() string { return runs.BackupPath(b.Attempt, b.Original) }

// Fetch returns the command that downloads the copy.
func (b Backup) Fetch(experiment uint64) string {
	return fmt.Sprintf("cvlab get %d %s --attempt %d", experiment, cmdline.ShellWord(b.Path()), b.Attempt)
}

// IsOf reports whether the original still has the version that was copied.
func (b Backup) IsOf(original fs.FileInfo) bool { return b.Modified.Equal(original.ModTime()) }

// AddBackup records a copy.
func (f *Facts) AddBackup(b Backup) {
	f.add(Fact{Kind: kindBackup, Earlier: true, Name: b.Original, Modified: b.Modified, Attempt: b.Attempt})
}

// Backups returns the copies of this attempt and the earlier ones, oldest first.
func (f *Facts) Backups() (list []Backup) {
	for _, fact := range f.of(kindBackup, true) {
		list = append(list, Backup{Original: fact.Name, Modified: fact.Modified, Attempt: fact.Attempt})
	}
	return list
}

func (f *Facts) hasBackup(file File) bool {
	return slices.ContainsFunc(f.Backups(), func(b Backup) bool {
		return b.Original == file.Path && b.IsOf(file.info)
	})
}
