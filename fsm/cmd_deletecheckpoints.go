package fsm

import (
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// DeletedFile is a file or link that was deleted from an attempt. Its size and time are retained so
// that the run's best and last checkpoints are still the same ones.
type DeletedFile struct {
	Path     string    `json:"path"`
	Size     int64     `json:"size,omitempty"`
	Modified time.Time `json:"modified,omitzero"`
	// Target is set for a link, which has the size and time of its target.
	Target string `json:"target,omitempty"`
	// Published is the path of the published checkpoint that it was a part of, if any.
	Published string `json:"published,omitempty"`
}

// DeletedFiles is sorted by path.
type DeletedFiles []DeletedFile

// Has reports whether the list has a path.
func (d DeletedFiles) Has(name string) bool {
	_, found := slices.BinarySearchFunc(d, name, func(f DeletedFile, name string) int { return strings.Compare(f.Path, name) })
	return found
}

// Touches reports whether the list has a path, or a file below it.
func (d DeletedFiles) Touches(name string) bool {
	return slices.ContainsFunc(d, func(f DeletedFile) bool { return subpath.Within(f.Path, name) })
}

// MayHold returns the attempts of an experiment's lineage in which to look for a path, newest
// first. If the path was deleted from a run, the list omits the attempts that the run has
// inherited, or an older version would take its place.
func (v View) MayHold(experiment uint64, name string) []*Attempt {
	attempts := slices.Collect(v.Lineage(experiment))
	slices.Reverse(attempts)
	for i, a := range attempts {
		isFirstOfRun := i+1 < len(attempts) && attempts[i+1].Experiment != a.Experiment
		if isFirstOfRun && slices.ContainsFunc(attempts[:i+1], func(x *Attempt) bool { return x.Deleted.Touches(name) }) {
			return attempts[:i+1]
		}
	}
	return attempts
}

// MayHoldChosen is MayHold for a chosen file, which may name its attempt.
func (v View) MayHoldChosen(f EarlierFile) []*Attempt {
	if f.Attempt == 0 {
		return v.MayHold(f.Experiment, f.Path)
	}
	if a := v.Numbered(f.Experiment, f.Attempt); a != nil {
		return []*Attempt{a}
	}
	return nil
}

// MaxDeletedFiles is the maximum number of files in one DeleteCheckpoints.
const MaxDeletedFiles = 10_000

// DeleteCheckpoints deletes single files of finished runs on all machines. Like DeleteFiles, it
// only marks attempts. It applies to all of them or to none.
type DeleteCheckpoints struct {
	Attempts []AttemptFiles `json:"attempts"`
	// Seen is the log index of the state from which the files were selected.
	Seen uint64 `json:"seen"`
}

// AttemptFiles names files of an attempt. A path applies to every rank of a gang.
type AttemptFiles struct {
	Token Token         `json:"token"`
	Files []DeletedFile `json:"files"`
}

// Kind implements Command.
func (*DeleteCheckpoints) Kind() string { return "delete-checkpoints" }

func (c *DeleteCheckpoints) apply(t *tx) Result {
	if r := c.check(t.view()); r.Refused() {
		return r
	}
	r := ok()
	for _, named := range c.Attempts {
		a := t.view().Attempt(named.Token).clone()
		freed := a.deleteFiles(named.Files)
		t.unpublish(a)
		t.putAttempt(a)
		e := t.experiment(a.Experiment)
		e.DiskBytes -= min(freed, e.DiskBytes)
		if slices.Contains(r.Experiments, e.ID) {
			freed += e.CheckpointsDeleted.Bytes
		} else {
			r.Experiments = append(r.Experiments, e.ID)
		}
		e.CheckpointsDeleted = &FilesDeleted{At: t.now, By: t.by, Bytes: freed}
		t.putExperiment(e)
	}
	return r
}

// unpublish drops the published checkpoints of an attempt that have lost a file, so that no retry
// starts from one. The attempt's list of deleted files must not be shared yet.
func (t *tx) unpublish(a *Attempt) {
	for _, k := range t.view().Checkpoints(a.Experiment) {
		if k.Token != a.Token || !a.Deleted.Touches(k.Path) {
			continue
		}
		t.drop(k)
		for i, f := range a.Deleted {
			if subpath.Within(f.Path, k.Path) {
				a.Deleted[i].Published = k.Path
			}
		}
	}
}

func (c *DeleteCheckpoints) check(v View) Result {
	users := v.UnfinishedUsers() // a finished continuation needs only the curves and the best one
	count := 0
	for _, named := range c.Attempts {
		a := v.Attempt(named.Token)
		if a == nil || a.FilesDeleted {
			return refuse(NotFound, message.New("state.attempt_not_found", "attempt", named.Token))
		}
		e := v.Experiment(a.Experiment)
		if why := v.KeepsFiles(e, users); !why.IsZero() {
			return refuse(Conflict, why)
		}
		if e.EndIndex > c.Seen {
			return refuse(Conflict, message.New("files.list_changed"))
		}
		if slices.ContainsFunc(named.Files, func(f DeletedFile) bool { return !fs.ValidPath(f.Path) || f.Path == "." || f.Size < 0 }) {
			return refuse(Invalid, message.New("files.list_invalid", "most", MaxDeletedFiles))
		}
		count += len(named.Files)
	}
	if count == 0 || count > MaxDeletedFiles {
		return refuse(Invalid, message.New("files.list_invalid", "most", MaxDeletedFiles))
	}
	return ok()
}

// deleteFiles adds to Deleted, and returns by how much that has reduced DiskBytes. The amount is an
// estimate until the attempt's machines have measured it again.
func (a *Attempt) deleteFiles(files []DeletedFile) (freed uint64) {
	for _, f := range files {
		if f.Target == "" && !a.Deleted.Has(f.Path) {
			freed += uint64(f.Size)
		}
	}
	all := slices.Concat(a.Deleted, files)
	slices.SortStableFunc(all, func(x, y DeletedFile) int { return strings.Compare(x.Path, y.Path) })
	a.Deleted = slices.CompactFunc(all, func(x, y DeletedFile) bool { return x.Path == y.Path })

	first := a.Parts()[0].DiskBytes
	freed = min(freed, first)
	a.measured(0, first-freed)
	a.DiskFinal = false
	for i := range a.Gang {
		a.Gang[i].DiskFinal = false
	}
	return freed
}
