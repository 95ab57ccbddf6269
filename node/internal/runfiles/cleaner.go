// Package runfiles manages the files of runs on this machine: it measures their size, deletes them
// on request or expiry, and copies them into new runs as inputs.
package runfiles

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
)

// Cleaner deletes the local files of runs that the state marks as deleted, and reports the disk
// usage of the other runs. It scans all runs at startup, to complete deletions that were
// interrupted or requested while the machine was offline.
type Cleaner struct {
	Member interface {
		ID() string
		State() *fsm.State
		Commit(ctx context.Context, e fsm.Entry) (fsm.Result, error)
	}
	Archive *archive.Archive
	Purge   func(context.Context) (int, error) // deletes the code that was deleted with its runs
	Forget  func(*fsm.Attempt) error           // deletes the data derived from an attempt's files
	Running func() []string                    // tokens of attempts with local processes
	Logger  *slog.Logger

	seen  uint64          // last log index processed
	again map[uint64]bool // experiments to retry
	grown time.Time       // when the sizes of all running attempts were last reported
	next  time.Time       // when to measure running attempts again
	swept time.Time       // when copies were last checked

	lean map[fsm.Token]bool // paused attempts whose superseded checkpoints are gone
}

const (
	diskPause = 2 * time.Second
	// diskRetry is the delay before a blocked operation is retried, and the interval between checks
	// for copies that arrived late.
	diskRetry = time.Minute
	// Running attempts are measured every measureEvery, or less often if that is slow, so that
	// users can see whose files fill a disk. Growth of less than notableGrowth bytes is reported
	// only every grownEvery, because each report is a log entry.
	measureEvery  = 30 * time.Second
	grownEvery    = 10 * time.Minute
	notableGrowth = 256 << 20
)

// Run blocks until ctx is done.
func (d *Cleaner) Run(ctx context.Context) error {
	d.again = map[uint64]bool{}
	d.lean = map[fsm.Token]bool{}
	for {
		changed := d.Member.State().Changed()
		d.look(ctx, d.Member.State().View())
		timer := time.NewTimer(measureEvery)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
		if err := backoff.Sleep(ctx, diskPause); err != nil { // batch many entries into one pass
			return err
		}
	}
}

// look processes the runs that changed since the last pass and those that need a retry.
func (d *Cleaner) look(ctx context.Context, v fsm.View) {
	var due []uint64
	for e := range v.Modified(d.seen) {
		if e.Attempts > 0 {
			due = append(due, e.ID)
		}
	}
	first := d.seen == 0
	d.seen = v.Index()
	if time.Since(d.swept) > diskRetry {
		due = slices.AppendSeq(due, maps.Keys(d.again))
		clear(d.again)
	}
	running := d.Running()
	report := &fsm.ReportSizes{Node: d.Member.ID()}
	deleted := first
	for _, id := range due {
		for a := range v.Attempts(id) {
			deleted = deleted || len(a.Deleted) > 0
			switch {
			case ctx.Err() != nil:
				return
			case a.FilesDeleted:
				deleted = true
				d.delete(a, running)
			case d.deleteListed(ctx, a), d.releaseInherited(ctx, v, a), d.unmeasured(a):
				d.measure(ctx, a, running, 0, report)
			}
		}
	}
	if began := time.Now(); began.After(d.next) {
		least := uint64(notableGrowth)
		if began.Sub(d.grown) > grownEvery {
			d.grown = began
			least = 0
		}
		for a := range v.Open(d.Member.ID()) {
			if a.State == fsm.AttemptStarted {
				d.measure(ctx, a, nil, least, report)
			}
		}
		d.next = began.Add(min(max(measureEvery, 200*time.Since(began)), grownEvery))
	}
	d.tell(ctx, report)
	if deleted || time.Since(d.swept) > diskRetry {
		d.swept = time.Now()
		if n, err := d.Archive.DeleteCopies(ctx); err != nil && ctx.Err() == nil {
			d.Logger.WarnContext(ctx, "could not remove some copies of deleted runs; retrying in a minute", "error", err)
		} else if n > 0 {
			d.Logger.InfoContext(ctx, "copies of deleted runs were removed", "runs", n)
		}
		if n, err := d.Purge(ctx); err != nil && ctx.Err() == nil {
			d.Logger.WarnContext(ctx, "could not remove some code of deleted runs; retrying in a minute", "error", err)
		} else if n > 0 {
			d.Logger.InfoContext(ctx, "code of deleted runs was removed", "snapshots", n)
		}
	}
}

// delete removes an attempt's local files, except for copies.
func (d *Cleaner) delete(a *fsm.Attempt, running []string) {
	err := d.Forget(a)
	if a.Rank(d.Member.ID()) >= 0 {
		// Closed in the state and about to be stopped.
		if slices.Contains(running, a.Token.String()) {
			d.again[a.Experiment] = true
			return
		}
		run := runs.OfRank(a, a.Rank(d.Member.ID()))
		if derr := d.Archive.Delete(run); derr != nil {
			err = derr
		}
	}
	if err != nil {
		d.again[a.Experiment] = true
		d.Logger.Warn("could not remove all files of a deleted run; retrying in a minute", "experiment", a.Experiment, "error", err)
	}
}

// deleteListed removes an attempt's deleted checkpoints from this machine, originals and copies. It
// reports whether the attempt ran here and has become smaller.
func (d *Cleaner) deleteListed(ctx context.Context, a *fsm.Attempt) (shrunk bool) {
	if len(a.Deleted) == 0 {
		return false
	}
	for rank, part := range a.Parts() {
		removed, err := d.Archive.DeleteListed(ctx, runs.OfRank(a, rank))
		shrunk = shrunk || (removed && part.Node == d.Member.ID())
		if err != nil && ctx.Err() == nil {
			d.again[a.Experiment] = true
			d.Logger.WarnContext(ctx, "could not remove some deleted checkpoints; retrying in a minute", "experiment", a.Experiment, "error", err)
		}
	}
	return shrunk
}

// unmeasured reports whether an attempt has ended on this machine and its final size is not yet
// known.
func (d *Cleaner) unmeasured(a *fsm.Attempt) bool {
	p := a.On(d.Member.ID())
	return p != nil && !p.Open() && !p.DiskFinal
}

// measure adds an attempt's size to the report, unless it has grown by less than least bytes.
func (d *Cleaner) measure(ctx context.Context, a *fsm.Attempt, running []string, least uint64, report *fsm.ReportSizes) {
	if slices.Contains(running, a.Token.String()) {
		d.again[a.Experiment] = true
		return
	}
	begun := time.Now()
	size, err := d.Archive.Size(ctx, runs.OfRank(a, a.Rank(d.Member.ID())))
	if err != nil {
		if ctx.Err() == nil {
			d.Logger.InfoContext(ctx, "could not measure the disk usage of a run", "experiment", a.Experiment, "error", err)
		}
		return
	}
	if least == 0 || size >= a.On(d.Member.ID()).DiskBytes+least {
		report.Runs = append(report.Runs, fsm.RunSize{Token: a.Token, Bytes: size})
	}
	if len(report.Runs) == fsm.MaxRunSizes {
		d.tell(ctx, report)
	}
	// Throttle: an upgrade leaves years of runs to measure.
	_ = backoff.Sleep(ctx, time.Since(begun))
}

func (d *Cleaner) tell(ctx context.Context, report *fsm.ReportSizes) {
	if len(report.Runs) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, diskRetry)
	defer cancel()
	_, err := d.Member.Commit(limited, fsm.Entry{By: d.Member.ID(), At: time.Now().UTC(), Command: report})
	if err != nil {
		for _, r := range report.Runs {
			if a := d.Member.State().View().Attempt(r.Token); a != nil {
				d.again[a.Experiment] = true
			}
		}
		d.Logger.DebugContext(ctx, "could not commit run sizes", "error", err)
	}
	report.Runs = nil
}
