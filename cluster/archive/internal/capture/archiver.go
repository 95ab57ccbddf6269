// Package capture takes the snapshots of the runs on this machine.
package capture

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// State is the state of the processes that write a run's files.
type State int

// The states of a job.
const (
	Lost      State = iota // it has not started, or ended without a record, as in a power failure
	Running                // it may still write
	Succeeded              // it exited with code 0
	Failed                 // it exited with another code
	Killed                 // a signal ended it
)

// Job describes the processes of an attempt. Times that are unknown are zero.
type Job struct {
	State          State
	Started, Ended time.Time
}

// Config is what an Archiver depends on.
type Config struct {
	Catalog *catalog.Catalog
	Space   *catalog.Space
	Job     func(runs.Ref) Job
	// Observe receives what each look at a running job has found. It may be nil.
	Observe func(runs.Ref, runs.Activity)
	// Taken is called after each snapshot of a running job.
	Taken  func(runs.Ref)
	Logger *slog.Logger
}

// Archiver is safe for concurrent use.
type Archiver struct {
	Config
	restored
	readers chan struct{} // limits how many running jobs are read at once

	mu      sync.Mutex
	busy    map[runs.Ref]chan struct{} // closed when the run's watcher or Finalize is done
	growing map[runs.Ref][]string
	// saveChecks has what the watchers saw when their jobs ended, until the final snapshots are
	// taken.
	saveChecks map[runs.Ref]saveCheck
}

// New returns an Archiver.
func New(cfg Config) *Archiver {
	return &Archiver{
		Config: cfg, readers: make(chan struct{}, 4),
		busy: map[runs.Ref]chan struct{}{}, growing: map[runs.Ref][]string{}, saveChecks: map[runs.Ref]saveCheck{},
	}
}

// tryLock reserves a run. If it is taken, tryLock returns a channel to wait for instead.
func (a *Archiver) tryLock(run runs.Ref) (unlock func(), taken <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if done := a.busy[run]; done != nil {
		return nil, done
	}
	a.busy[run] = make(chan struct{})
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		close(a.busy[run])
		delete(a.busy, run)
	}, nil
}

func (a *Archiver) lock(ctx context.Context, run runs.Ref) (unlock func(), err error) {
	for {
		unlock, taken := a.tryLock(run)
		if unlock != nil {
			return unlock, nil
		}
		select {
		case <-taken:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Watch takes snapshots of a run, in a goroutine of work, until its job or ctx ends. It does
// nothing if the job is not running or is watched already.
func (a *Archiver) Watch(ctx context.Context, run runs.Ref, work *sync.WaitGroup) {
	unlock, _ := a.tryLock(run)
	if unlock == nil {
		return
	}
	if a.Job(run).State != Running {
		unlock()
		return
	}
	work.Go(func() {
		defer unlock()
		if err := a.watch(ctx, run); err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
			a.Logger.Warn("could not watch the files of a run", "experiment", run.Experiment, "error", err)
			_ = backoff.Sleep(ctx, 5*time.Second)
		}
	})
}

// maxGrowing is how many files of a run get tails. The others are copied with its snapshots.
const maxGrowing = 64

// Growing returns the logs that a running job has written to most recently.
func (a *Archiver) Growing(run runs.Ref) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return append([]string{runs.Output, runs.OutputTimes}, a.growing[run]...)
}

func (a *Archiver) setGrowing(run runs.Ref, files []file) {
	var logs []file
	for _, f := range files {
		if f.Appended {
			logs = append(logs, f)
		}
	}
	slices.SortFunc(logs, func(a, b file) int { return b.Modified().Compare(a.Modified()) })
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.growing, run)
	for _, f := range logs[:min(len(logs), maxGrowing)] {
		a.growing[run] = append(a.growing[run], f.Path)
	}
}

// nextRev returns a revision that follows all of a run's snapshots, even if the clock was set back.
func nextRev(earlier ...*snapshot.Snapshot) int64 {
	rev := time.Now().UnixNano()
	for _, s := range earlier {
		rev = max(rev, s.Rev+1)
	}
	return rev
}
