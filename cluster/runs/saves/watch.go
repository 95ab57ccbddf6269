package saves

import (
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Saved describes the checkpoints that a running job writes into its directory.
type Saved struct {
	// Path is a file of the newest complete checkpoint, and Written is when the job wrote it. Both
	// are zero if there is none.
	Path    string
	Written time.Time
	// Protected is set if a snapshot has that checkpoint, so that the job cannot damage it.
	Protected bool
	// Saving is set while the job may be writing a newer checkpoint.
	Saving bool
}

// Watch follows the checkpoints of the jobs of a machine. The zero value is ready for concurrent
// use.
type Watch struct {
	mu   sync.Mutex
	jobs map[runs.Ref]*watched
}

type watched struct {
	checkpoints Checkpoints
	upToDate    bool      // checkpoints has seen the last change
	complete    runs.File // of a checkpoint that waits for its snapshot
	saved       Saved
}

// Saved reports on the checkpoints of a running job.
func (w *Watch) Saved(run runs.Ref) Saved {
	w.mu.Lock()
	defer w.mu.Unlock()
	if job := w.jobs[run]; job != nil {
		return job.saved
	}
	return Saved{}
}

// Observe takes the result of a look at a job's directory.
func (w *Watch) Observe(run runs.Ref, a runs.Activity) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a.Ended {
		delete(w.jobs, run)
		return
	}
	if w.jobs == nil {
		w.jobs = map[runs.Ref]*watched{}
	}
	if w.jobs[run] == nil {
		w.jobs[run] = &watched{}
	}
	w.jobs[run].observe(a)
}

func (j *watched) observe(a runs.Activity) {
	j.upToDate = j.upToDate && len(a.Changed) == 0
	if a.Files != nil && (!j.upToDate || j.checkpoints.Pending()) {
		j.upToDate = true
		if f, ok := j.checkpoints.Observe(a.Files(), a.At); ok {
			j.complete = f
		}
	}
	stored := !slices.ContainsFunc(a.Changed, func(f runs.File) bool { return f.Path == j.complete.Path })
	if j.complete.Path != "" && (stored || a.Unprotected) {
		j.saved = Saved{Path: j.complete.Path, Written: j.complete.Modified, Protected: !a.Unprotected}
		j.complete = runs.File{}
	}
	newer := slices.ContainsFunc(a.Changed, func(f runs.File) bool {
		return f.Modified.Sub(j.saved.Written) > time.Second && MayResume(f.Path)
	})
	j.saved.Saving = newer || j.checkpoints.Pending() || j.complete.Path != ""
}
