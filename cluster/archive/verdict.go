package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Job is the state of the processes of an attempt.
type Job = saves.Job

// The states of a job.
const (
	JobLost      = saves.Lost // it has not started, or ended without a record
	JobRunning   = saves.Running
	JobSucceeded = saves.Succeeded
	JobFailed    = saves.Failed
	JobKilled    = saves.Killed
)

const (
	// writeBack is how long the kernel may hold written data in memory.
	writeBack = 2 * time.Minute
	// maxPrevious is how many replacements fit into a record next to a run's own files.
	maxPrevious = store.MaxEntries - maxFiles - 10_000
)

var errRunning = errors.New("the attempt is still running")

// verdicts judges the final directories of this machine's runs.
type verdicts struct {
	state   func(token string) Job // Options.Job
	files   *runFiles
	topo    *topology
	catalog *catalog
	logger  *slog.Logger

	judging sync.Mutex
	mu      sync.Mutex
	// seen has what the watchers of ended jobs saw last, and nil for those that are still at work.
	seen map[string]*surveyor
}

func (vs *verdicts) job(run runs.Ref) Job {
	if vs.state == nil {
		return JobLost
	}
	return vs.state(run.Token.String())
}

// watching postpones the verdict on a run until its watcher calls done.
func (vs *verdicts) watching(run runs.Ref) (done func(*surveyor)) {
	done = func(s *surveyor) {
		vs.mu.Lock()
		defer vs.mu.Unlock()
		vs.seen[keyOf(run)] = s
	}
	done(nil)
	return done
}

// lastSeen waits for the watcher of a run, and returns its surveyor or nil.
func (vs *verdicts) lastSeen(ctx context.Context, run runs.Ref) (*surveyor, error) {
	for {
		vs.mu.Lock()
		s, watched := vs.seen[keyOf(run)]
		vs.mu.Unlock()
		if s != nil || !watched {
			return s, nil
		}
		if err := backoff.Sleep(ctx, watchClosely); err != nil {
			return nil, err
		}
	}
}

// settle stores the verdict on a job that has just ended, while its watcher's knowledge lasts.
func (vs *verdicts) settle(ctx context.Context, run runs.Ref) {
	t, err := vs.files.findOwn(ctx, run)
	if err == nil {
		_, err = vs.of(ctx, run, t)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
		vs.logger.Warn("could not check the files of an ended run", "experiment", run.Experiment, "error", err)
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	delete(vs.seen, keyOf(run))
}

// of returns the verdict on an ended run with its entries under previousPrefix. It replaces the
// restore point, so that only the versions that are still needed take space.
func (vs *verdicts) of(ctx context.Context, run runs.Ref, t *tree) (*record, error) {
	job := vs.job(run)
	if job == JobRunning {
		return nil, errRunning
	}
	s, err := vs.lastSeen(ctx, run)
	if err != nil {
		return nil, err
	}
	vs.judging.Lock()
	defer vs.judging.Unlock()
	point, err := vs.catalog.readPoint(run)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		point = &record{Run: run}
	case err != nil || point.Verdict != nil:
		return point, err
	}
	if s == nil {
		s = newSurveyor(point)
	}
	dir, err := OpenRunDir(vs.files.runsDir, run)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	r := s.judge(t, dir, job)
	if point.Rev > 0 || len(r.Verdict.Back)+len(r.Verdict.Cut) > 0 {
		if err := vs.catalog.writePoint(r, point); err != nil { // a full disk must not prevent a restore
			vs.logger.Warn("could not store the result of checking a run's files", "experiment", run.Experiment, "error", err)
		}
	}
	return r, nil
}

// judge compares the final directory of a run with its restore point.
func (s *surveyor) judge(t *tree, dir *RunDir, job Job) *record {
	v := s.survey(t, dir, job)
	plan := saves.Undo(v.Change)
	out := &verdict{Back: slices.Clone(plan.Back), Cut: map[string]int64{}}
	if len(plan.Back)+len(plan.Dirs) > 0 {
		shape := v.undone(plan, s.point)
		out.Shape = &shape
	}
	for _, f := range v.files {
		was, existed := s.point.entry(f.path)
		switch {
		case v.logs[f.path] && job != JobSucceeded && saves.IsText(f.path):
			size := f.id.size
			if file, _, err := dir.Open(f.path); err == nil {
				size = wholeLines(f.path, file, size)
				file.Close()
			}
			if size == 0 && (f.id.size > 0 || was.Content.Size > 0) && !saves.IsStream(f.path) {
				out.Back = append(out.Back, f.path)
			} else if size < f.id.size {
				out.Cut[f.path] = size
			}
		case job == JobLost && existed && was.Stamp == f.mark() && s.point.At.Sub(was.Modified) < writeBack && saves.IsCheckpoint(f.path):
			out.Back = append(out.Back, f.path) // its size may have reached the disk without its data
		}
	}
	slices.Sort(out.Back)
	out.Back = slices.Compact(out.Back)
	r := &record{Run: s.point.Run, Rev: s.point.Rev + 1, Verdict: out}
	for _, name := range out.Back {
		e, ok := s.point.entry(name)
		if !ok || len(r.entries) == maxPrevious {
			out.NoPoint = !v.HasPoint
			continue
		}
		if now, _ := t.file(name); now.mark() != e.Stamp {
			out.Reverted = append(out.Reverted, name)
		}
		e.Path = previousPrefix + name
		r.entries = append(r.entries, e)
	}
	return r
}

// stateHere returns the best state of a run that this machine has: the final one, which has a
// verdict, or else a restore point. Entries without a digest are read from the run directory.
func (vs *verdicts) stateHere(ctx context.Context, run runs.Ref) (*record, error) {
	if run.Node != vs.topo.self {
		return vs.catalog.keptState(run)
	}
	t, err := vs.files.findOwn(ctx, run)
	var judged *record
	if err == nil {
		judged, err = vs.of(ctx, run, t)
	}
	if err != nil || t.partly {
		if point, perr := vs.catalog.readPoint(run); perr == nil && point.Verdict == nil {
			return point, nil
		}
		if err == nil {
			err = fs.ErrNotExist
		}
		return nil, fmt.Errorf("list the files of attempt %s: %w", run.Token, err)
	}
	r := &record{Run: run, Ended: true, Verdict: judged.Verdict, Shape: t.shape, Omitted: t.omitted}
	for _, f := range t.files {
		r.entries = append(r.entries, store.Entry{Path: f.path, Mode: f.mode, Modified: f.modified(), Content: store.Content{Size: f.id.size}})
	}
	r.put(judged.entries...)
	return r, nil
}

// keptState is stateHere for a copy. It ignores a restore point that lacks copied checkpoints
// because the run's machine had no room for a newer one.
func (c *catalog) keptState(run runs.Ref) (*record, error) {
	r, err := c.recordOf(run)
	if err != nil || r.Ended && r.Verdict != nil {
		return r, err
	}
	point, err := c.readPoint(run)
	if err != nil {
		return nil, err
	}
	missed := func(e store.Entry) bool { return saves.IsCheckpoint(e.Path) && e.Modified.After(point.At) }
	if r.NoRoom && slices.ContainsFunc(r.entries, missed) {
		return nil, fmt.Errorf("the restore point is outdated: %w", fs.ErrNotExist)
	}
	return point, nil
}
