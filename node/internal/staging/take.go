package staging

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
)

// provisionalFor is how long a copy stays valid if it was made while the final files were
// unreachable. Their machine may return.
const provisionalFor = time.Minute

// Restore implements Archive.
func (s *Area) Restore(ctx context.Context, run runs.Ref, into string, skip func(string) bool) (archive.Restored, error) {
	if j := s.job(run.Experiment); j != nil && j.from.Token == run.Token {
		for _, name := range []string{filesCopy, previousCopy} {
			if got, ok := j.take(ctx, name+run.Node, into); ok {
				if skip == nil || prune(into, skip, &got) == nil {
					return got, nil
				}
				s.remove(into)
			}
		}
	}
	return s.Archive.Restore(ctx, run, into, skip)
}

// Fetch implements Archive.
func (s *Area) Fetch(ctx context.Context, k fsm.Checkpoint, into string) error {
	if j := s.job(k.Experiment); j != nil && j.checkpoint != nil && j.checkpoint.Token == k.Token && j.checkpoint.Seq == k.Seq {
		if _, ok := j.take(ctx, checkpointCopy, into); ok {
			return nil
		}
	}
	return s.Archive.Fetch(ctx, k, into)
}

// take waits for the job's copies, and renames one of them to into. It reports whether it has.
func (j *job) take(ctx context.Context, name, into string) (archive.Restored, bool) {
	j.observer.Store(new(func(quiet time.Duration) { archive.Progress(ctx, quiet) }))
	if chans.Wait(ctx, j.filled) != nil {
		return archive.Restored{}, false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	c, exists := j.copies[name]
	delete(j.copies, name)
	dir := filepath.Join(j.dir, name)
	defer j.area.remove(dir) // if it is not used, its replacement needs the space
	valid := (c.Complete && (c.Final || len(c.HeldBack) > 0)) || time.Since(j.filledAt) < provisionalFor
	if !exists || !valid || os.Rename(dir, into) != nil {
		return archive.Restored{}, false
	}
	j.area.Logger.InfoContext(ctx, "using a staged copy", "experiment", j.from.Experiment, "copy", name)
	return c, true
}

// prune removes the paths that skip selects from a restored directory and its description.
func prune(dir string, skip func(string) bool, got *archive.Restored) error {
	for _, list := range []*[]string{&got.HeldBack, &got.Missing, &got.Skipped, &got.Deleted} {
		*list = slices.DeleteFunc(*list, skip)
	}
	got.Files = 0
	got.Bytes = 0
	got.AsOf = time.Time{}
	var skipped []string
	dir = filepath.Clean(dir)
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		switch {
		case err != nil || path == dir:
		case skip(path[len(dir)+1:]):
			skipped = append(skipped, path)
		case info.Mode().IsRegular():
			got.Files++
			got.Bytes += info.Size()
			if info.ModTime().After(got.AsOf) {
				got.AsOf = info.ModTime()
			}
		}
		return err
	})
	for _, path := range slices.Backward(skipped) {
		// A skipped directory stays if some of its files do.
		if failed := os.Remove(path); !errors.Is(failed, syscall.ENOTEMPTY) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
