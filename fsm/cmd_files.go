package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// VersionOfFiles is from when on the state knows how much the files of runs take, and has them deleted.
const VersionOfFiles = 6

// FilesDeleted says when and why a run's files were deleted. What the state knows of the run stays.
type FilesDeleted struct {
	At time.Time `json:"at"`
	By string    `json:"by,omitempty"` // empty when their keep time was over
	// Bytes is how much they took.
	Bytes uint64 `json:"bytes,omitempty"`
}

// DeleteFiles has all machines delete what runs have written. Each machine does its part as soon as it knows of it.
type DeleteFiles struct {
	Experiments []uint64 `json:"experiments"`
	// Expired says that their keep time was over in the state as it was at this log index. A run that was changed since, such as one that somebody
	// has tagged, keeps its files; so do all when a keep time was changed.
	Expired uint64 `json:"expired,omitempty"`
}

// Kind implements Command.
func (*DeleteFiles) Kind() string { return "delete-files" }

func (*DeleteFiles) since() int { return VersionOfFiles }

func (c *DeleteFiles) apply(t *tx) Result {
	if c.Expired > 0 && c.Expired < t.meta.KeepIndex {
		return refuse(Conflict, message.New("state.keep_changed"))
	}
	users := t.view().FileUsers()
	return t.each(c.Experiments, func(e *Experiment) message.Message {
		if why := t.view().KeepsFiles(e, users); !why.IsZero() {
			return why
		}
		if c.Expired > 0 && e.ModifyIndex > c.Expired {
			return message.New("state.changed_since", "experiment", e.ID)
		}
		e.FilesDeleted = &FilesDeleted{At: t.now, By: t.by, Bytes: e.DiskBytes}
		if c.Expired > 0 {
			e.FilesDeleted.By = ""
		}
		t.dropFiles(e)
		t.putExperiment(e)
		return message.Message{}
	})
}

// dropFiles notes of all attempts so far that their files are deleted. Later ones have files of their own.
func (t *tx) dropFiles(e *Experiment) {
	e.DiskBytes = 0
	for a := range t.view().Attempts(e.ID) {
		gone := a.clone()
		gone.FilesDeleted, gone.DiskBytes = true, 0
		for i := range gone.Gang {
			gone.Gang[i].DiskBytes = 0
		}
		t.putAttempt(gone)
	}
	for _, c := range t.view().Checkpoints(e.ID) {
		t.drop(c)
	}
}

// KeepsFiles says why the files of an experiment cannot be deleted, nothing if they can; users are FileUsers.
func (v View) KeepsFiles(e *Experiment, users map[uint64]uint64) message.Message {
	switch {
	case !e.Status.Ended():
		return message.New("state.delete_not_ended", "experiment", e.ID, "status", message.Word(e.Status))
	case e.FilesDeleted != nil:
		return message.New("state.already_deleted", "experiment", e.ID)
	case e.Attempts == 0:
		return message.New("state.never_ran", "experiment", e.ID)
	case users[e.ID] != 0:
		return message.New("state.files_needed", "experiment", e.ID, "by", users[e.ID], "status", message.Word(v.Experiment(users[e.ID]).Status))
	}
	return message.Message{}
}

// HasFiles says whether an experiment has ended and has files that somebody could delete.
func (e *Experiment) HasFiles() bool {
	return e.Status.Ended() && e.Attempts > 0 && e.FilesDeleted == nil
}

// FileUsers gives for each run whose files may still be needed one that waits or runs and needs them: because it starts after it, or was given files
// of it.
func (v View) FileUsers() map[uint64]uint64 {
	v = v.whole() // hidden runs need files, too
	users, seen := map[uint64]uint64{}, map[uint64]bool{}
	for _, status := range []Status{Running, Pending, Held} {
		for e := range v.ByStatus(status) {
			if seen[e.Batch] {
				continue
			}
			seen[e.Batch] = true
			spec := v.Spec(e)
			spec.parents(func(id uint64, _ func(Status) bool) { users[id] = e.ID })
			for _, f := range spec.Files {
				users[f.Experiment] = e.ID
			}
		}
	}
	return users
}

// ReportSizes tells how much the files take that attempts have written on one machine.
type ReportSizes struct {
	Node string    `json:"node"`
	Runs []RunSize `json:"runs"`
}

// RunSize is the size of what one attempt has written, without copies on other machines.
type RunSize struct {
	Token Token  `json:"token"`
	Bytes uint64 `json:"bytes"`
}

// MaxRunSizes is how many attempts one ReportSizes may name.
const MaxRunSizes = 500

// Kind implements Command.
func (*ReportSizes) Kind() string { return "sizes" }

func (*ReportSizes) since() int { return VersionOfFiles }

func (c *ReportSizes) apply(t *tx) Result {
	if len(c.Runs) == 0 || len(c.Runs) > MaxRunSizes {
		return refuse(Invalid, message.New("state.too_many_sizes", "most", MaxRunSizes))
	}
	r := ok()
	for _, s := range c.Runs {
		a := t.view().Attempt(s.Token)
		if a == nil || a.Rank(c.Node) < 0 || a.FilesDeleted {
			continue // it was forgotten, or deleted while it was measured
		}
		a = a.clone()
		a.measured(a.Rank(c.Node), s.Bytes)
		t.putAttempt(a)
		e := t.experiment(a.Experiment)
		e.DiskBytes = 0
		for of := range t.view().Attempts(e.ID) {
			e.DiskBytes += of.DiskBytes
		}
		t.putExperiment(e)
		r.Experiments = append(r.Experiments, e.ID)
	}
	if len(r.Experiments) == 0 {
		return refuse(Conflict, message.New("state.sizes_of_nothing"))
	}
	return r
}

// measured notes how much the files of a rank take.
func (a *Attempt) measured(rank int, bytes uint64) {
	if len(a.Gang) == 0 {
		a.DiskBytes, a.DiskFinal = bytes, !a.Open()
		return
	}
	a.Gang[rank].DiskBytes, a.Gang[rank].DiskFinal = bytes, !a.Gang[rank].Open()
	a.DiskBytes, a.DiskFinal = 0, true
	for i := range a.Gang {
		a.DiskBytes += a.Gang[i].DiskBytes
		a.DiskFinal = a.DiskFinal && a.Gang[i].DiskFinal
	}
}

// DiskOf is how much the files of a person's runs take, or of a project's, in bytes; empty means of all.
func (v View) DiskOf(user, project string) (bytes uint64) {
	for e := range v.whole().Experiments() {
		if (user == "" || e.User == user) && (project == "" || e.Project == project) {
			bytes += e.DiskBytes
		}
	}
	return bytes
}
