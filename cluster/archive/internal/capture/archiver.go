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
	// CopyWithin returns the time within which a save of a running job, or a newer one, must have a
	// copy. SmallSave, if not zero, replaces the constant.
	CopyWithin func(runs.Ref) time.Duration
	SmallSave  int64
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
	watched sync.Map      // of watched, by run

	mu   sync.Mutex
	busy map[runs.Ref]chan struct{} // closed when the run's watcher or Finalize is done
	// saveChecks has what the watchers saw when their jobs ended, until the final snapshots are
	// taken.
	saveChecks map[runs.Ref]saveCheck
}

// New returns an Archiver.
func New(cfg Config) *Archiver {
	return &Archiver{
		Config: cfg, readers: make(chan struct{}, 4),
		busy: map[runs.Ref]chan struct{}{}, saveChecks: map[runs.Ref]saveCheck{},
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

// watched is what a watcher shows of its job. It is not modified once it is shared.
type watched struct {
	growing []string
	quiet   *snapshot.Snapshot
}

func (a *Archiver) shown(run runs.Ref) watched {
	found, _ := a.watched.Load(run)
	j, _ := found.(watched)
	return j
}

// show updates what is shown of a run. Only its watcher calls it.
func (a *Archiver) show(run runs.Ref, update func(*watched)) {
	j := a.shown(run)
	update(&j)
	a.watched.Store(run, j)
}

// maxGrowing is how many files of a run get tails. The others are copied with its snapshots.
const maxGrowing = 64

// Growing returns the logs that a running job has written to most recently.
func (a *Archiver) Growing(run runs.Ref) []string {
	return append([]string{runs.Output, runs.OutputTimes}, a.shown(run).growing...)
}

func (a *Archiver) setGrowing(run runs.Ref, l *look) {
	a.show(run, func(j *watched) {
		var logs []string
		for _, f := range l.changed {
			if f.Appended && len(logs) < maxGrowing {
				logs = append(logs, f.Path)
			}
		}
		for _, name := range j.growing {
			if _, exists := l.tree.File(name); exists && len(logs) < maxGrowing && !slices.Contains(logs, name) {
				logs = append(logs, name)
			}
		}
		j.growing = logs
	})
}

// nextRev returns a revision that follows all of a run's snapshots, even if the clock was set back.
func nextRev(earlier ...*snapshot.Snapshot) int64 {
	rev := time.Now().UnixNano()
	for _, s := range earlier {
		rev = max(rev, s.Rev+1)
	}
	return rev
}
