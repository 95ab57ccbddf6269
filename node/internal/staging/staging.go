// Package staging copies the files of an earlier attempt to this machine while its experiment is
// still pending, so that the next attempt only renames them. Staged files are a cache: whatever is
// missing is restored from the archive when the attempt starts.
package staging

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/fsm"
)

// Archive is the part of archive.Archive that an Area uses or passes on.
type Archive interface {
	Restore(ctx context.Context, run runs.Ref, into string, skip func(path string) bool) (archive.Restored, error)
	Fetch(ctx context.Context, k fsm.Checkpoint, into string) error
	Size(ctx context.Context, run runs.Ref) (uint64, error)
	SumContent(ctx context.Context, from io.Reader) (archive.ManifestFile, error)
}

// Area is an Archive that serves Restore and Fetch from staged copies where it can.
type Area struct {
	Archive
	Self    string
	State   *fsm.State
	Commit  func(context.Context, fsm.Entry) (fsm.Result, error)
	RunsDir string
	Budget  *diskbudget.Budget
	Logger  *slog.Logger

	jobs    sync.Map     // *job by experiment ID; only Run writes it
	writing atomic.Int64 // bytes of the copies in progress
}

// Run stages what the state asks of this machine, until ctx is done.
func (s *Area) Run(ctx context.Context) error {
	s.remove(s.dir()) // staged files are not synced, so they are not trusted after a restart
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for seen := uint64(0); ; {
		changed := s.State.Changed()
		v := s.State.View()
		for e := range v.Modified(seen) {
			if j := s.job(e.ID); j != nil && !s.needs(v, e, j) {
				s.jobs.Delete(e.ID)
				j.cancel()
			}
			if !e.StagesOn(s.Self) || s.job(e.ID) != nil {
				continue
			}
			if from := v.StagingSource(e); from != nil {
				j := s.newJob(v, e, from)
				ctx, cancel := context.WithCancel(ctx)
				j.cancel = cancel
				s.jobs.Store(e.ID, j)
				jobs.Go(func() { j.run(ctx) })
			}
		}
		seen = v.Index()
		if err := chans.Wait(ctx, changed); err != nil {
			return err
		}
	}
}

// needs reports whether the experiment still waits for a job, or is being prepared here.
func (s *Area) needs(v fsm.View, e *fsm.Experiment, j *job) bool {
	if e.Token == j.after {
		return e.StagesOn(s.Self) && e.Staging.Since.Equal(j.since)
	}
	a := v.Attempt(e.Token)
	return a != nil && a.On(s.Self) != nil && a.On(s.Self).State() == fsm.AttemptAssigned
}

// Measure reports the size of an attempt that is about to be closed, if it is large enough to be
// staged. The regular report would arrive after the next attempt has been assigned.
func (s *Area) Measure(ctx context.Context, token fsm.Token) {
	v := s.State.View()
	a := v.Attempt(token)
	if a == nil || a.Rank(s.Self) < 0 || len(a.GPUs) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the attempt still holds its GPUs
	defer cancel()
	if size, err := s.Size(ctx, runs.OfRank(a, a.Rank(s.Self))); err == nil && size >= fsm.MinStaged {
		s.commit(ctx, &fsm.ReportSizes{Node: s.Self, Runs: []fsm.RunSize{{Token: token, Bytes: size}}})
	}
}

// commit proposes a command, and reports whether the cluster has responded.
func (s *Area) commit(ctx context.Context, c fsm.Command) bool {
	_, err := s.Commit(ctx, fsm.Entry{By: s.Self, At: time.Now().UTC(), Command: c})
	return err == nil
}

func (s *Area) job(experiment uint64) *job {
	found, _ := s.jobs.Load(experiment)
	j, _ := found.(*job)
	return j
}

func (s *Area) dir() string { return filepath.Join(s.RunsDir, ".staging") }

func (s *Area) remove(dir string) {
	if err := rmtree.Remove(dir); err != nil {
		s.Logger.Warn("could not remove staged files; the next restart removes them", "error", err)
	}
}
