package capture

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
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
	run     runs.Ref
	reader  *reader
	monitor *rundir.Monitor
	walks   bool // the next look walks the whole directory

	budget budget
	stored *snapshot.Snapshot // the last quiet snapshot that is in the catalog
	unread []file             // the large files that observer.quiet only lists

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
	w := &watcher{Archiver: a, run: run, reader: a.newReader(run), monitor: a.Catalog.Files.Monitor(run), logsAt: time.Now().Add(settle)}
	defer w.reader.close()
	w.stored = snapshot.Best(h.Snapshots, run, snapshot.Quiet)
	w.budget.small = cmp.Or(a.SmallSave, SmallSave)
	w.observer = newObserver(a.Catalog.Files, w.stored)
	a.show(run, func(j *watched) { j.quiet = w.stored })
	for running := true; running; {
		pause, err := w.step(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
			a.Logger.Warn("could not take a snapshot", "experiment", run.Experiment, "error", err)
			w.notBefore = time.Now().Add(time.Minute)
			w.unprotected = true
		}
		running = w.sleep(ctx, pause)
	}
	w.monitor.Close()
	a.watched.Delete(run)
	if a.Observe != nil {
		a.Observe(run, runs.Activity{Ended: true})
	}
	if w.running() {
		return nil
	}
	v, err := w.judge(context.WithoutCancel(ctx), a.Job(run))
	if err == nil && (w.quiet.Rev > 0 || v.Evidence.Cause != "") {
		a.mu.Lock()
		a.saveChecks[run] = v
		a.mu.Unlock()
	}
	if v.Evidence.Cause != "" && a.Job(run).State != Lost { // a node that stops may no longer know its jobs
		_ = a.Catalog.WriteNote(run, saveCheckNote, v) // on a full disk, it lasts until a restart
	}
	if v.Evidence.Cause != "" {
		err = errors.Join(err, w.salvage(ctx))
	}
	return err
}

func (w *watcher) running() bool { return w.Job(w.run).State == Running }

// sleep pauses, and reports whether the job is still to be watched.
func (w *watcher) sleep(ctx context.Context, pause time.Duration) bool {
	for ; pause >= LookEvery; pause -= LookEvery {
		if Tick(ctx) != nil || !w.running() {
			return false
		}
		if pause == LookEvery {
			return true
		}
	}
	return backoff.Sleep(ctx, pause) == nil && w.running()
}

// Tick sleeps until the next multiple of LookEvery. Loops that use it wake the process only once.
func Tick(ctx context.Context) error {
	return backoff.Sleep(ctx, LookEvery-time.Duration(time.Now().UnixNano())%LookEvery)
}

// step looks at the directory once, records its state if that is due, and returns the pause before
// the next look.
func (w *watcher) step(ctx context.Context) (time.Duration, error) {
	walks := w.walks
	streams := maps.Clone(w.streams)
	begun := time.Now()
	if w.walks = false; walks {
		w.monitor.Invalidate()
	}
	tree, err := w.files.Current(ctx, w.run)
	if err != nil {
		return LookEvery, err
	}
	l, err := w.look(tree, begun, Job{State: Running})
	if err != nil || (len(l.changed) > 0 && !w.running()) { // its death has closed its files
		w.streams = streams
		return LookEvery, err
	}
	cost := time.Since(begun)
	rest := max(lookClosely, 10*cost)
	w.last = l
	w.setGrowing(w.run, l)
	w.takePublished(ctx, l.tree)

	urgent := len(l.saves)+len(l.removed) > 0 || !l.shape.Equal(w.quiet.Shape)
	w.pending = cmp.Or(w.pending, l.at)
	if !urgent {
		w.pending = time.Time{}
		rest = max(rest, min(50*cost, time.Second))
	}
	quiet := w.isQuiet(l)
	w.report(l, quiet)
	if !quiet {
		return rest, nil
	}
	idle := max(min(LookEvery, w.heavy.quiet(), w.light.quiet()), rest)
	differs := len(l.changed) > 0 || w.quiet.Rev == 0 || !slices.Equal(l.tree.Deleted, w.quiet.Deleted)
	changed := urgent || (differs && !l.at.Before(w.logsAt))
	if (!changed && w.quiet == w.stored) || l.at.Before(w.notBefore) {
		return idle, nil
	}
	c := w.change(l)
	due := w.stored.Rev == 0 || w.budget.due(c, w.CopyWithin(w.run))
	switch {
	case !due && (!changed || (!urgent && !slices.ContainsFunc(l.changed, func(f file) bool { return f.Media }))):
		w.budget.postpone(c) // streams alone make no new state
		return idle, nil
	case len(w.readers) == cap(w.readers) || !w.running():
		return max(LookEvery, rest), nil
	case due && !walks:
		w.walks = true // what is stored must not depend on notifications
		return 0, nil
	}
	select {
	case w.readers <- struct{}{}:
		defer func() { <-w.readers }()
	default:
		return max(LookEvery, rest), nil
	}
	err = w.takeQuiet(ctx, l, c, due)
	took := time.Since(l.at)
	w.notBefore, w.logsAt = time.Now().Add(min(took, checkpointWait)), time.Now().Add(max(logsEvery, min(20*took, time.Minute)))
	if errors.Is(err, runs.ErrChanged) {
		err = nil
	}
	return rest, err
}

// isQuiet reports whether the job is between two saves.
func (w *watcher) isQuiet(l *look) bool {
	waited := l.at.Sub(w.pending)
	overdue := waited >= otherFilesWait
	reshaping := l.at.Sub(l.reshaped) < settle
	checkpoint := func(e store.Entry) bool { return w.traits(e.Path).Checkpoint }
	switch {
	case slices.ContainsFunc(l.saves, file.heavy):
	case waited < time.Minute && (w.madeRoom(l) != "" || (reshaping && slices.ContainsFunc(l.removed, checkpoint))):
		return false // the next checkpoint may follow
	case len(l.saves) == 0:
		return overdue || (!reshaping && w.madeDir(l) == "")
	}
	writing := false
	if i := slices.IndexFunc(l.saves, file.heavy); i >= 0 {
		newest := l.saves[i]
		writing = w.heavy.observe(w.writeOf(newest), l.at) > 0
		// However long a save took, the files after its last large one get their time.
		hasSettled := w.heavy.quiet() < settle && !writing
		overdue = overdue && (!newest.Checkpoint || hasSettled)
		overdue = overdue || l.at.Sub(newest.written) > checkpointWait
	}
	if i := slices.IndexFunc(l.saves, func(f file) bool { return !f.heavy() }); i >= 0 {
		writesLight := w.light.observe(w.writeOf(l.saves[i]), l.at) > 0
		writing = writing || writesLight
	}
	for _, f := range l.saves {
		_, overwritten := w.quiet.Entry(f.Path)
		vital := (overwritten && f.heavy()) || (f.Checkpoint && waited < newFilesWait)
		mayWait := vital || (!overdue && waited < newFilesWait)
		if mayWait && (f.open() || w.damage(l, f, true) != "") {
			return false
		}
	}
	if overdue || waited >= newFilesWait {
		return true
	}
	return !writing && w.unfinished(l, 0) == ""
}

// writeOf describes the last write to a file. Numbers count the saves, except in a name that the
// job overwrites and in a new numbered directory, where they count the shards of one save.
func (w *watcher) writeOf(f file) write {
	dir := path.Dir(f.Path)
	_, overwritten := w.quiet.Entry(f.Path)
	_, isOldDir := w.quiet.Shape.Dirs[dir]
	part := series(f.Path)
	switch {
	case overwritten:
		part = f.Path
	case !isOldDir && numbered(dir):
		part = path.Join(series(dir), path.Base(f.Path))
	}
	return write{at: f.written, part: part, open: f.open()}
}

// report passes a look on to Observe.
func (w *watcher) report(l *look, quiet bool) {
	if w.Observe == nil {
		return
	}
	describe := func(files iter.Seq[file]) (list []runs.File) {
		for f := range files {
			if f.Stream || f.Media {
				continue
			}
			if !quiet || (!f.truncated && !f.open()) {
				list = append(list, runs.File{Path: f.Path, Size: f.size(), Modified: f.Modified()})
			}
		}
		return list
	}
	postponed := len(w.unread) > 0 && len(l.saves) == 0
	activity := runs.Activity{At: l.at, Changed: describe(slices.Values(l.saves)), Unprotected: w.unprotected || postponed}
	if quiet {
		activity.Files = func() []runs.File { return describe(w.all(l)) }
	}
	w.Observe(w.run, activity)
}
