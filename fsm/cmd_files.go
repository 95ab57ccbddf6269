package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// FilesDeleted records when and why a run's files were deleted. The run's record is retained.
type FilesDeleted struct {
	At time.Time `json:"at"`
	By string    `json:"by,omitempty"` // empty if the retention period expired
	// Bytes is the size of the deleted files.
	Bytes uint64 `json:"bytes,omitempty"`
}

// DeleteFiles deletes the files of runs on all machines. Each machine deletes its part as soon as
// it learns of the command.
type DeleteFiles struct {
	Experiments []uint64 `json:"experiments"`
	// Expired, if nonzero, is the log index at which the runs' retention period was found to have
	// expired. A run that has changed since, for example by being tagged, keeps its files. All runs
	// do if a retention period has changed.
	Expired uint64 `json:"expired,omitempty"`
}

// Kind implements Command.
func (*DeleteFiles) Kind() string { return "delete-files" }

func (c *DeleteFiles) apply(t *tx) Result {
	if c.Expired > 0 && c.Expired < t.meta.KeepIndex {
		return refuse(Conflict, message.New("state.keep_changed"))
	}
	var together []uint64
	if c.Expired == 0 { // or some of them may be skipped
		together = c.Experiments
	}
	users := t.view().FileUsers(together...)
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
		t.release(t.view().Spec(e))
		return message.Message{}
	})
}

// dropFiles marks the files of all existing attempts as deleted. Later attempts have their own
// files.
func (t *tx) dropFiles(e *Experiment) {
	e.DiskBytes = 0
	for a := range t.view().Attempts(e.ID) {
		gone := a.clone()
		gone.FilesDeleted = true
		gone.DiskBytes = 0
		gone.Deleted = nil
		for i := range gone.Gang {
			gone.Gang[i].DiskBytes = 0
		}
		t.putAttempt(gone)
	}
	for _, c := range t.view().Checkpoints(e.ID) {
		t.drop(c)
	}
}

// KeepsFiles returns the reason why an experiment's files cannot be deleted, or the zero message if
// they can. users is the result of FileUsers.
func (v View) KeepsFiles(e *Experiment, users map[uint64]uint64) message.Message {
	switch {
	case !e.Status.Ended():
		return message.New("state.delete_not_ended", "experiment", e.ID, "status", message.Word(e.Status))
	case e.FilesDeleted != nil:
		return message.New("state.already_deleted", "experiment", e.ID)
	case e.Attempts == 0:
		return message.New("state.never_ran", "experiment", e.ID)
	case users[e.ID] != 0 && v.continues(users[e.ID], e.ID):
		return message.New("continue.files_needed", "experiment", e.ID, "by", users[e.ID])
	case users[e.ID] != 0:
		return message.New("state.files_needed", "experiment", e.ID, "by", users[e.ID], "status", message.Word(v.Experiment(users[e.ID]).Status))
	}
	return message.Message{}
}

// HasFiles reports whether an experiment has ended and has files that could be deleted.
func (e *Experiment) HasFiles() bool {
	return e.Status.Ended() && e.Attempts > 0 && e.FilesDeleted == nil
}

// FileUsers is like UnfinishedUsers, but also counts the finished continuations that have files,
// unless they are among the runs that are deleted together.
func (v View) FileUsers(together ...uint64) map[uint64]uint64 {
	users := v.UnfinishedUsers()
	for e, original := range v.whole().continuations() {
		isDeleted := e.HasFiles() && users[e.ID] == 0 && slices.Contains(together, e.ID)
		if e.needsOriginal() && !isDeleted {
			users[original] = e.ID
		}
	}
	return users
}

// UnfinishedUsers maps each run whose files may still be needed to a queued or running experiment
// that needs them, because it starts after that run, uses its files or continues it.
func (v View) UnfinishedUsers() map[uint64]uint64 {
	v = v.whole() // hidden runs need files too
	users := map[uint64]uint64{}
	seen := map[uint64]bool{}
	for _, status := range []Status{Running, Pending, Held} {
		for e := range v.ByStatus(status) {
			if seen[e.Batch] {
				continue
			}
			seen[e.Batch] = true
			spec := v.Spec(e)
			spec.parents(func(id uint64, _ func(Status) bool) { users[id] = e.ID })
			for _, f := range spec.Files {
				for _, id := range v.Candidates(f) {
					users[id] = e.ID
				}
			}
			if spec.Like != 0 {
				users[spec.Like] = e.ID
			}
			for last := v.Continued(e); last != nil; last = v.Continued(v.Experiment(last.Experiment)) {
				users[last.Experiment] = e.ID
			}
		}
	}
	return users
}

// ReportSizes reports the size of the files that attempts have written on one machine.
type ReportSizes struct {
	Node string    `json:"node"`
	Runs []RunSize `json:"runs"`
}

// RunSize is the size of one attempt's files, excluding copies on other machines.
type RunSize struct {
	Token Token  `json:"token"`
	Bytes uint64 `json:"bytes"`
}

// MaxRunSizes is the maximum number of attempts in one ReportSizes.
const MaxRunSizes = 500

// Kind implements Command.
func (*ReportSizes) Kind() string { return "sizes" }

func (c *ReportSizes) apply(t *tx) Result {
	if len(c.Runs) == 0 || len(c.Runs) > MaxRunSizes {
		return refuse(Invalid, message.New("state.too_many_sizes", "most", MaxRunSizes))
	}
	r := ok()
	for _, s := range c.Runs {
		a := t.view().Attempt(s.Token)
		if a == nil || a.Rank(c.Node) < 0 || a.FilesDeleted {
			continue // unknown, or deleted while being measured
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

// measured records the size of a rank's files.
func (a *Attempt) measured(rank int, bytes uint64) {
	if len(a.Gang) == 0 {
		a.DiskBytes = bytes
		a.DiskFinal = !a.Open()
		return
	}
	a.Gang[rank].DiskBytes = bytes
	a.Gang[rank].DiskFinal = !a.Gang[rank].Open()
	a.DiskBytes = 0
	a.DiskFinal = true
	for i := range a.Gang {
		a.DiskBytes += a.Gang[i].DiskBytes
		a.DiskFinal = a.DiskFinal && a.Gang[i].DiskFinal
	}
}
