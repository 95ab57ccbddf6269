package staging

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

const (
	// maxPrevious is the size in bytes up to which a job gets a copy for CVLAB_PREVIOUS_DIR.
	maxPrevious = 20 << 30
	// checkEvery is the interval at which a job checks the disk, and repeats a failed report.
	checkEvery = 2 * time.Second
)

// The names of a job's copies. The first two are followed by the ID of the machine that wrote the
// files.
const (
	filesCopy      = "files-"
	previousCopy   = "previous-"
	checkpointCopy = "checkpoint"
)

// job stages the files of one experiment.
type job struct {
	area *Area
	dir  string
	// after and since identify the request: the experiment's newest attempt, and Staging.Since.
	after      fsm.Token
	since      time.Time
	from       *fsm.Attempt
	rank       int             // of this machine in the next attempt
	checkpoint *fsm.Checkpoint // nil if none is published
	kit        bool

	cancel   context.CancelFunc
	filled   chan struct{} // closed at filledAt; until then, only fill uses copies
	filledAt time.Time
	// observer reports progress to an attempt that waits for filled.
	observer atomic.Pointer[func(quiet time.Duration)]

	mu     sync.Mutex // held while copies are moved or removed
	copies map[string]archive.Restored
}

func (s *Area) newJob(v fsm.View, e *fsm.Experiment, from *fsm.Attempt) *job {
	j := &job{
		area: s, dir: filepath.Join(s.dir(), fmt.Sprint(e.ID, "-", v.Index())), after: e.Token, since: e.Staging.Since,
		from: from, rank: slices.Index(e.Staging.Nodes, s.Self), kit: v.Spec(e).NeedsKit(),
		filled: make(chan struct{}), copies: map[string]archive.Restored{},
	}
	if published := v.Checkpoints(e.ID); len(published) > 0 {
		j.checkpoint = published[0]
	}
	return j
}

// run makes the copies, and keeps them until ctx is done or the disk runs low.
func (j *job) run(ctx context.Context) {
	s := j.area
	err := j.fill(archive.WithProgress(ctx, func(quiet time.Duration) {
		if observe := j.observer.Load(); observe != nil {
			(*observe)(quiet)
		}
	}))
	if err != nil && ctx.Err() == nil {
		s.Logger.InfoContext(ctx, "could not stage all files; the attempt will copy them", "experiment", j.from.Experiment, "error", err)
	}
	j.filledAt = time.Now()
	close(j.filled)
	defer j.drop()
	for reported := false; ctx.Err() == nil; _ = backoff.Sleep(ctx, checkEvery) {
		if s.Budget.Room(diskbudget.Record) < 0 { // copies have had their time to yield
			j.drop()
		}
		reported = reported || s.commit(ctx, &fsm.Stage{Token: j.after, Nodes: []string{s.Self}, Done: true})
	}
}

// fill makes the copies that the start of an attempt asks for.
func (j *job) fill(ctx context.Context) error {
	if err := errors.Join(os.MkdirAll(j.area.RunsDir, 0o755), os.MkdirAll(j.dir, 0o700)); err != nil {
		return err
	}
	size, err := j.copyRanks(ctx, filesCopy)
	if err != nil {
		return err
	}
	if k := j.checkpoint; k != nil {
		return j.copy(ctx, checkpointCopy, int64(k.Size), func(into string) (archive.Restored, error) {
			return archive.Restored{Final: true, Complete: true}, j.area.Archive.Fetch(ctx, *k, into)
		})
	}
	if intact := j.rank == 0 && j.copies[filesCopy+j.from.Node].Intact; !j.kit && !intact && size <= maxPrevious {
		_, err = j.copyRanks(ctx, previousCopy)
	}
	return err
}

// copyRanks copies the files of rank 0 and those of this machine's rank, and returns their size.
func (j *job) copyRanks(ctx context.Context, name string) (size int64, err error) {
	for rank, part := range j.from.Parts() {
		if err == nil && (rank == 0 || rank == j.rank) {
			err = j.copy(ctx, name+part.Node, int64(part.DiskBytes), func(into string) (archive.Restored, error) {
				return j.area.Archive.Restore(ctx, runs.OfRank(j.from, rank), into, isLeftover)
			})
			size += j.copies[name+part.Node].Bytes
		}
	}
	return size, err
}

// isLeftover reports whether a path is in the earlier attempt's outside files, or in its own copy for
// CVLAB_PREVIOUS_DIR. They are large and never inherited.
func isLeftover(path string) bool {
	return runs.IsBackup(path) || runs.IsOutside(path) || subpath.Within(path, ".cvlab-previous")
}

func (j *job) copy(ctx context.Context, name string, size int64, write func(into string) (archive.Restored, error)) error {
	defer j.area.writing.Add(-size)
	if j.area.Budget.Claim(ctx, diskbudget.Input, j.area.writing.Add(size)) > 0 {
		return syscall.ENOSPC
	}
	got, err := write(filepath.Join(j.dir, name))
	if err != nil {
		j.area.remove(filepath.Join(j.dir, name))
		return err
	}
	j.copies[name] = got
	return nil
}

func (j *job) drop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	clear(j.copies)
	j.area.remove(j.dir)
}
