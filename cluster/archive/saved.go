package archive

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Saved describes the checkpoints that a running job writes into its directory.
type Saved struct {
	// Path is a file of the newest complete checkpoint, and Written is when the job wrote it. Both
	// are zero if there is none.
	Path    string
	Written time.Time
	// Protected is set if a restore point has that checkpoint, so that the job cannot damage it.
	Protected bool
	// Saving is set while the job may be writing a newer checkpoint.
	Saving bool
}

// Saved reports on the checkpoints of a job that is running on this machine.
func (a *Archive) Saved(run runs.Ref) Saved {
	rp := a.replicator
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if o := rp.own[keyOf(run)]; o != nil {
		if s := o.saved.Load(); s != nil {
			return *s
		}
	}
	return Saved{}
}

// MayResume reports whether a file is named like something that a program resumes from.
func MayResume(name string) bool { return saves.MayResume(name) }

// checkpointWatch derives Saved from the surveys of one job.
type checkpointWatch struct {
	saves.Checkpoints
	complete saves.File // of a checkpoint that waits for its restore point
	started  bool
	saved    Saved
}

// observe takes a survey. plan is meaningful only if the directory is quiet.
func (c *checkpointWatch) observe(v *survey, plan saves.Plan, quiet bool) {
	changed := slices.ContainsFunc(v.changed, func(f found) bool {
		return !v.logs[f.path] && f.modified().After(c.saved.Written.Add(saves.Settle)) && saves.MayResume(f.path)
	})
	if quiet && (len(v.changed) > 0 || c.Pending() || !c.started) {
		c.started = true
		if f, ok := c.Observe(v.Now, plan.Back, v.At); ok {
			c.complete = f
		}
	}
	c.saved.Saving = changed || c.Pending() || c.complete.Path != ""
}

// report returns the job's checkpoints, given its restore point. If that is outdated for lack of
// space, a complete checkpoint counts without it.
func (c *checkpointWatch) report(point *record, noRoom bool) *Saved {
	if f := c.complete; f.Path != "" {
		e, stored := point.entry(f.Path)
		if stored = stored && !e.Modified.Before(f.Modified); stored || noRoom {
			c.saved, c.complete = Saved{Path: f.Path, Written: f.Modified, Protected: stored}, saves.File{}
		}
	}
	return new(c.saved)
}
