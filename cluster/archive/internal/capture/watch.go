package capture

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

const (
	// LookEvery is the interval between looks at a run, and lookClosely while a save is in
	// progress.
	LookEvery   = time.Second / 4
	lookClosely = time.Second / 20
	// logsEvery is the shortest interval between snapshots in which only streams and media differ.
	logsEvery = 5 * time.Second

	// A directory may never be quiet. A snapshot waits this long for files that are not
	// checkpoints, or only checkpointWait after a checkpoint, and newFilesWait for checkpoints with
	// new names.
	otherFilesWait = 10 * time.Second
	checkpointWait = 3 * time.Second
	newFilesWait   = 10 * time.Minute
)

// watcher takes the snapshots of one running job.
type watcher struct {
	*Archiver
	*observer
	run    runs.Ref
	reader *reader

	heavy, light pauseHistory // a status file must not shorten the pause that ends a checkpoint
	pending      time.Time    // since when a save differs from the quiet snapshot
	notBefore    time.Time    // of the next snapshot
	logsAt       time.Time    // the same if only streams and media differ
	published    uint64
	unprotected  bool
}

func (a *Archiver) watch(ctx context.Context, run runs.Ref) error {
	if err := a.Catalog.Own(run); err != nil {
		a.Logger.Warn("could not register a run in the archive", "experiment", run.Experiment, "error", err)
	}
	h, err := a.Catalog.Load(catalog.Only(run))
	if err != nil {
		return err
	}
	w := &watcher{Archiver: a, run: run, reader: a.newReader(run), logsAt: time.Now().Add(settle)}
	w.observer = newObserver(a.Catalog.Files, snapshot.Best(h.Snapshots, run, snapshot.Quiet))
	for ctx.Err() == nil && w.running() {
		pause, err := w.step(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
			a.Logger.Warn("could not take a snapshot", "experiment", run.Experiment, "error", err)
			w.notBefore, w.unprotected = time.Now().Add(time.Minute), true
		}
		for ; pause > 0 && ctx.Err() == nil && w.running(); pause -= LookEvery {
			_ = backoff.Sleep(ctx, min(LookEvery, pause))
		}
	}
	w.reader.close()
	a.setGrowing(run, nil)
	if a.Observe != nil {
		a.Observe(run, runs.Activity{Ended: true})
	}
	if w.running() {
		return nil
	}
	v, err := w.judge(context.WithoutCancel(ctx), a.Job(run))
	if err == nil && (w.quiet.Rev > 0 || v.Evidence.Cause != "") {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.saveChecks[run] = v
	}
	if v.Evidence.Cause != "" && a.Job(run).State != Lost { // a node that stops may no longer know its jobs
		_ = a.Catalog.WriteNote(run, saveCheckNote, v) // on a full disk, it lasts until a restart
	}
	return err
}

func (w *watcher) running() bool { return w.Job(w.run).State == Running }

// step looks at the directory once, takes a snapshot if one is due, and returns the pause before
// the next look.
func (w *watcher) step(ctx context.Context) (time.Duration, error) {
	streams := maps.Clone(w.streams)
	l, err := w.look(ctx, Job{State: Running})
	if err != nil || !w.running() { // its death has closed its files
		w.streams = streams
		return LookEvery, err
	}
	rest := max(lookClosely, 10*time.Since(l.at))
	w.last = l
	w.setGrowing(w.run, l.all)
	w.takePublished(ctx, l.tree)

	urgent := len(l.saves)+len(l.removed) > 0 || !l.shape.Equal(w.quiet.Shape)
	w.pending = cmp.Or(w.pending, l.at)
	if !urgent {
		w.pending = time.Time{}
	}
	quiet := w.isQuiet(l)
	w.report(l, quiet)
	if !quiet {
		return rest, nil
	}
	differs := len(l.changed) > 0 || w.quiet.Rev == 0 || !slices.Equal(l.tree.Deleted, w.quiet.Deleted)
	if due := urgent || differs && !l.at.Before(w.logsAt); !due || l.at.Before(w.notBefore) {
		return max(min(LookEvery, w.heavy.quiet(), w.light.quiet()), rest), nil
	}
	select {
	case w.readers <- struct{}{}:
		defer func() { <-w.readers }()
	default:
		return max(LookEvery, rest), nil
	}
	err = w.takeQuiet(ctx, l)
	took := time.Since(l.at)
	w.notBefore, w.logsAt = time.Now().Add(min(took, checkpointWait)), time.Now().Add(max(logsEvery, min(20*took, time.Minute)))
	if errors.Is(err, runs.ErrChanged) {
		err = nil
	}
	return rest, err
}

// isQuiet reports whether the job is between two saves.
func (w *watcher) isQuiet(l *look) bool {
	waited, writing := l.at.Sub(w.pending), map[bool]bool{}
	overdue, reshaping := waited >= otherFilesWait, l.at.Sub(l.reshaped) < settle
	checkpoint := func(e store.Entry) bool { return w.traits(e.Path).Checkpoint }
	switch {
	case slices.ContainsFunc(l.saves, file.heavy):
	case waited < time.Minute && (w.madeRoom(l) != "" || reshaping && slices.ContainsFunc(l.removed, checkpoint)):
		return false // the next checkpoint may follow
	case len(l.saves) == 0:
		return overdue || !reshaping && w.madeDir(l) == ""
	}
	for heavy, pauseHistory := range map[bool]*pauseHistory{true: &w.heavy, false: &w.light} {
		if i := slices.IndexFunc(l.saves, func(f file) bool { return f.heavy() == heavy }); i >= 0 {
			writing[heavy] = pauseHistory.observe(l.saves[i].written, l.at) > 0
			if heavy { // however long a save took, the files after its last large one get their time
				idle := l.at.Sub(l.saves[i].written)
				overdue = idle > checkpointWait || overdue && (!l.saves[i].Checkpoint || w.heavy.quiet() < settle && !writing[true])
			}
		}
	}
	for _, f := range l.saves {
		_, overwritten := w.quiet.Entry(f.Path)
		vital := overwritten && f.heavy() || f.Checkpoint && waited < newFilesWait
		if (vital || !overdue && waited < newFilesWait) && (f.open() || w.damage(l, f, true) != "") {
			return false
		}
	}
	if overdue || waited >= newFilesWait {
		return true
	}
	return !writing[true] && !writing[false] && w.unfinished(l, 0) == ""
}

// report passes a look on to Observe.
func (w *watcher) report(l *look, quiet bool) {
	if w.Observe == nil {
		return
	}
	describe := func(files []file) []runs.File {
		list := []runs.File{}
		for _, f := range files {
			if !f.Stream && !f.Media && (!quiet || !f.truncated && !f.open()) {
				list = append(list, runs.File{Path: f.Path, Size: f.size(), Modified: f.Modified()})
			}
		}
		return list
	}
	activity := runs.Activity{At: l.at, Changed: describe(l.saves), Unprotected: w.unprotected}
	if quiet {
		activity.Files = describe(l.all)
	}
	w.Observe(w.run, activity)
}

// takeQuiet stores the changed files and a snapshot. It returns runs.ErrChanged if the job has
// overwritten a file of a save before it was read.
func (w *watcher) takeQuiet(ctx context.Context, l *look) error {
	busy := len(l.saves) > 0 && l.at.Sub(w.pending) > checkpointWait
	if w.quiet.Rev == 0 {
		w.recognize(w.reader, l.tree, prepared(l.tree), true)
	}
	fresh, err := w.reader.readChanged(ctx, l, w.observer, busy)
	if err == nil && !w.running() && slices.ContainsFunc(l.changed, file.open) {
		err = runs.ErrChanged // keep the evidence
	}
	if err != nil {
		return err
	}
	next := &snapshot.Snapshot{
		Run: w.run, Rev: nextRev(w.quiet), At: l.at, Shape: l.shape, Streams: slices.Sorted(maps.Keys(w.streams)),
		Deleted: l.tree.Deleted, Omitted: l.tree.Omitted, Skipped: l.tree.Skipped,
	}
	for _, f := range l.all {
		e, ok := fresh[f.Path]
		if !ok {
			e, ok = w.quiet.Entry(f.Path)
		}
		if ok {
			next.Entries = append(next.Entries, e)
		}
	}
	if w.quiet.Rev > 0 && len(fresh)+len(l.removed) == 0 && l.shape.Equal(w.quiet.Shape) && slices.Equal(next.Deleted, w.quiet.Deleted) {
		w.pending = time.Time{}
		return nil // the only changed files cannot be read yet
	}
	if err := w.Catalog.Put(next); err != nil {
		return err
	}
	if slices.ContainsFunc(l.saves, file.heavy) {
		w.unprotected = w.reader.unstored
	}
	w.quiet, w.pending, l.removed = next, time.Time{}, nil
	w.reader.reset()
	w.Taken(w.run)
	return nil
}
