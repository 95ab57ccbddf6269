package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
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

// sheddable reports whether a file of a superseded run is worth removing.
func sheddable(name string, size int64) bool {
	return size >= largeFile && saves.IsCheckpoint(name) && !saves.IsStream(name)
}

// Shed removes the large checkpoints of an ended run of this machine, and returns their number.
// The caller ensures that later attempts have superseded them.
func (a *Archive) Shed(ctx context.Context, run runs.Ref) (removed int, err error) {
	t, err := a.files.findOwn(ctx, run)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	dir, err := OpenRunDir(a.files.runsDir, run)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	for _, f := range t.files {
		if sheddable(f.path, f.id.size) && !strings.HasPrefix(f.path, runs.Records+"/") {
			err = errors.Join(err, dir.Remove(f.path))
			removed++
		}
	}
	published := Publisher{Records: a.files.records(run.Token.String())}
	return removed, errors.Join(err, published.DropEnded(true, ""))
}
