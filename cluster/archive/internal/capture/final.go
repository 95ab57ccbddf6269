package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// ErrRunning means that a run has no final state yet.
var ErrRunning = errors.New("the attempt is still running")

// writeBack is how long the kernel may hold written data in memory.
const writeBack = 2 * time.Minute

// Finalize takes the final snapshot of a run that has ended on this disk, or brings it up to date.
// It only hashes the files, because the directory itself is their first copy. If the snapshot
// cannot be stored, as on a full disk, Finalize returns both the error and a snapshot without
// digests.
func (a *Archiver) Finalize(ctx context.Context, run runs.Ref) (*snapshot.Snapshot, error) {
	job := a.Job(run)
	if job.State == Running {
		return nil, ErrRunning
	}
	unlock, err := a.lock(ctx, run)
	if err != nil {
		return nil, err
	}
	defer unlock()
	h, err := a.Catalog.Load(catalog.Only(run))
	if err != nil {
		return nil, err
	}
	t, err := a.Catalog.Files.Walk(ctx, run)
	if err != nil || t.Partly {
		return nil, fmt.Errorf("list the files of attempt %s: %w", run.Token, cmp.Or(err, fs.ErrNotExist))
	}
	// Without a manifest, only the removal of the inputs tells them from results with their time.
	t.Files = slices.DeleteFunc(t.Files, func(f rundir.File) bool { return f.Input && t.Inputs != nil })
	if job.State == Lost {
		dropSpoiledInputs(t)
	}
	old, quiet := snapshot.Best(h.Snapshots, run, snapshot.Final), snapshot.Best(h.Snapshots, run, snapshot.Quiet)
	if old.Adopted() {
		old = &snapshot.Snapshot{}
	}
	var v saveCheck
	if old.Rev == 0 {
		if v, err = a.saveCheckOf(ctx, quiet, job); err != nil {
			return nil, err
		}
	}
	r := a.newReader(run)
	defer r.close()
	a.recognize(r, t, job.Started, false)
	entries, err := r.readFinal(ctx, t, old, quiet, job, &v)
	if err == nil && job.State == Lost && old.Rev == 0 {
		a.findSpoiled(entries, t.Inputs, quiet, &v)
	}
	s := &snapshot.Snapshot{
		Run: run, Rev: nextRev(h.Snapshots...), Ended: true, Entries: entries, Evidence: v.Evidence, Damaged: v.Damaged,
		Shape: t.Shape, Deleted: t.Deleted, Omitted: t.Omitted, Skipped: t.Skipped,
	}
	if v.Evidence.Cause == "" {
		s.Verdict = &snapshot.Verdict{}
	}
	for _, released := range snapshot.Select(h.Snapshots, run, snapshot.Loose) {
		if released.Verdict != nil { // stored by an earlier release
			s = s.With(released.Entries...)
			s.Verdict = released.Verdict
			s.Evidence = runs.Evidence{}
			s.Damaged = nil
		}
	}
	if old.Ended {
		s = snapshot.Merge(old, s)
	}
	s = s.Without(a.Catalog.DeletedOf(run))
	if old.Checked() && slices.EqualFunc(old.Entries, s.Entries, sameFile) {
		return old, nil
	}
	ownErr := a.Catalog.Own(run) // also if the files could not be read
	if err = cmp.Or(err, ownErr); err == nil {
		err = a.Catalog.Put(s)
	}
	if err != nil {
		for i := range s.Entries {
			s.Entries[i].Content = store.Content{Size: s.Entries[i].Content.Size}
		}
		return s, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.saveChecks, run)
	return s, nil
}

func sameFile(a, b store.Entry) bool {
	return a.Path == b.Path && a.Stamp == b.Stamp && a.Content == b.Content
}

func (a *Archiver) saveCheckOf(ctx context.Context, quiet *snapshot.Snapshot, job Job) (saveCheck, error) {
	a.mu.Lock()
	v, watched := a.saveChecks[quiet.Run]
	a.mu.Unlock()
	if watched || a.Catalog.ReadNote(quiet.Run, saveCheckNote, &v) {
		return v, nil
	}
	o := newObserver(a.Catalog.Files, quiet)
	a.Catalog.ReadNote(quiet.Run, completeNote, &o.complete)
	return o.judge(ctx, job)
}

// readFinal returns the entries of a final directory, and reads only the files that the old final
// or the quiet snapshot do not have. After an error, the remaining entries have only sizes.
func (r *reader) readFinal(ctx context.Context, t *rundir.Tree, old, quiet *snapshot.Snapshot, job Job, v *saveCheck) (entries []store.Entry, failed error) {
	seen := newObserver(r.files, quiet)
	for _, f := range t.Files {
		if e, _ := old.Entry(f.Path); f.Stamp.Matches(e.Stamp) {
			entries = append(entries, e)
			continue
		}
		// Writes through a memory map change no stamp, and after a power failure the stamp of a
		// file may have reached the disk without its data.
		was, _ := quiet.Entry(f.Path)
		same := was.Stamp == f.Hash && was.Content.Size == f.Stamp.Size() && !seen.traits(f.Path).Stream
		if same && (job.State != Lost || quiet.At.Sub(f.Stamp.Changed()) > writeBack) {
			entries = append(entries, was)
			continue
		}
		e := store.Entry{Path: f.Path, Mode: f.Mode, Modified: f.Modified()}
		err := failed
		if err == nil {
			progress.Report(ctx, progress.ReadingTime(f.Stamp.Size()))
			e, err = r.read(ctx, nil, file{File: f}, nil)
		}
		switch {
		case errors.Is(err, fs.ErrPermission):
			t.Skip(f.Path)
			continue
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			failed = err
			e.Content = store.Content{Size: f.Stamp.Size()}
		case same && e.Content != was.Content:
			v.add(runs.CauseTruncated, f.Path)
		}
		entries = append(entries, e)
	}
	return entries, failed
}

// HandOn marks the large files of a paused run that the attempt next has inherited, and returns how
// many it has newly marked.
func (a *Archiver) HandOn(ctx context.Context, run, next runs.Ref, inputs *runs.Inputs) (int, error) {
	final, err := a.Finalize(ctx, run)
	if err != nil || len(final.HandedOn) > 0 || final.Verdict == nil {
		return 0, err
	}
	s := final.With()
	s.Rev = nextRev(final)
	s.Successor = next
	for i, grade := range plan.Grade(s, a.Catalog.Classifier) {
		if e := s.Entries[i]; grade < plan.Essential && inputs.Inherited(e.Path, e.Content.Size, e.Modified) {
			s.HandedOn = append(s.HandedOn, e.Path)
		}
	}
	if len(s.HandedOn) == 0 {
		return 0, nil
	}
	return len(s.HandedOn), a.Catalog.Put(s)
}
