package restore

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

// repairEvery is the time between two repairs. Failures double it, because each try may transfer
// large files.
const (
	repairEvery    = time.Minute
	maxRepairDelay = time.Hour
)

// Run repairs damaged files until ctx ends. It lowers the priority of its goroutine for good.
func (rs *Restorer) Run(ctx context.Context) error {
	store.Quietly()
	for delay := repairEvery; backoff.Sleep(ctx, delay) == nil; {
		if err := rs.Repair(ctx); err != nil {
			rs.Catalog.Logger.Info("damaged files of runs are not repaired yet", "error", err)
			delay = min(2*delay, maxRepairDelay)
		} else {
			delay = repairEvery
		}
	}
	return nil
}

// Repair replaces the damaged files in run directories with intact copies.
func (rs *Restorer) Repair(ctx context.Context) (failed error) {
	// This is on the runs' file system, but in no snapshot.
	scratch := filepath.Join(rs.Catalog.Files.RunsDir, ".repair")
	repaired := map[runs.Ref]bool{}
	for _, d := range rs.Catalog.Damaged(ctx) {
		if !d.Repairable {
			continue
		}
		if err := rs.repair(ctx, d, scratch); err != nil {
			failed = err
			continue
		}
		rs.Catalog.Logger.Info("repaired a file of a run", "experiment", d.Run.Experiment, "path", d.Entry.Path)
		repaired[d.Run] = true
	}
	for run := range repaired {
		_, err := rs.Archiver.Finalize(ctx, run) // so that the new files count as copies
		failed = errors.Join(failed, err)
	}
	return errors.Join(failed, os.RemoveAll(scratch))
}

func (rs *Restorer) repair(ctx context.Context, d catalog.Damage, scratch string) error {
	if rs.Space.Budget.For(filepath.Dir(scratch)).Room(diskbudget.Record) < d.Entry.Content.Size {
		return syscall.ENOSPC
	}
	if err := os.MkdirAll(scratch, 0o700); err != nil {
		return err
	}
	name := d.Entry.Path
	into := filepath.Join(scratch, "files")
	w := &writer{Restorer: rs, run: d.Run}
	if err := w.writeAll(ctx, into, []file{{Entry: d.Entry, names: []string{name}}}, snapshot.Shape{}); err != nil {
		return err
	}
	return rs.Catalog.Files.Replace(d.Run, name, d.Stamp, filepath.Join(into, runs.UnescapePath(name)))
}
