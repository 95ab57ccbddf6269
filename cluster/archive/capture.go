package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/saves"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

const (
	// watchEvery is the interval between looks at a run, and watchClosely while a save is pending.
	watchEvery   = time.Second / 4
	watchClosely = time.Second / 20
	// logsEvery is the shortest interval between restore points in which only logs and media differ.
	logsEvery = 5 * time.Second
	// overdue is how long changes wait for a quiet moment. Then the finished part of them is stored.
	overdue = 10 * time.Second
	// heavyOverdue replaces overdue for a checkpoint beside a status file that is never quiet.
	heavyOverdue = 3 * time.Second
	// maxHeld is how many files are opened in advance, so that the job may rename or delete them.
	maxHeld = 128
	// maxFailures is after how many interrupted captures their chunks are released.
	maxFailures = 16
)

// watcher takes the restore points of one running job.
type watcher struct {
	*surveyor
	own     *ownRun
	files   *runFiles
	catalog *catalog
	job     func() saves.Job
	places  chan struct{} // limits concurrent captures
	logger  *slog.Logger

	heavy, light saves.Rhythm // a status file must not shorten the pause that ends a checkpoint
	pending      time.Time    // since when the directory differs from the restore point
	notBefore    time.Time    // of the next capture
	logsAt       time.Time    // the same if only logs and media differ
	checkpoints  checkpointWatch

	// The files that an interrupted capture has stored are not read again.
	stored   map[string]store.Entry
	pins     *store.Pins
	failures int
}

// run takes restore points until the job or ctx ends.
func (w *watcher) run(ctx context.Context) {
	w.forget()
	defer func() { w.pins.Release() }()
	for ctx.Err() == nil && w.job() == saves.Running {
		pause, err := w.step(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
			w.logger.Warn("could not take a restore point", "experiment", w.own.run.Experiment, "error", err)
			w.notBefore = time.Now().Add(time.Minute)
		}
		w.own.saved.Store(w.checkpoints.report(w.point, w.own.noRoom.Load()))
		for until := time.Now().Add(pause); time.Now().Before(until) && ctx.Err() == nil && w.job() == saves.Running; {
			_ = backoff.Sleep(ctx, min(watchEvery, time.Until(until)))
		}
	}
}

func (w *watcher) forget() {
	if w.pins != nil {
		w.pins.Release()
	}
	w.stored, w.pins, w.failures = map[string]store.Entry{}, w.catalog.store.Pin(), 0
}

// step looks at the directory once, takes a restore point if one is due, and returns the pause
// before the next look.
func (w *watcher) step(ctx context.Context) (time.Duration, error) {
	begun := time.Now()
	t, err := w.own.look(ctx, w.files, true)
	if err != nil {
		return watchEvery, err
	}
	dir, err := OpenRunDir(w.files.runsDir, w.own.run)
	if err != nil {
		return watchEvery, err
	}
	defer dir.Close()
	last := w.probes
	v := w.survey(t, dir, saves.Running)
	if w.job() != saves.Running { // its files were closed by its death
		w.probes = last
		return 0, nil
	}
	plan, wait, urgent := w.plan(v, begun)
	w.checkpoints.observe(v, plan, wait == 0)
	rest := 10 * time.Since(begun)
	switch {
	case wait > 0:
		return max(wait, rest), nil
	case begun.Before(w.notBefore), !urgent && begun.Before(w.logsAt), !w.differs(v, plan):
		return max(min(watchEvery, w.heavy.Quiet(), w.light.Quiet()), watchClosely, rest), nil
	}
	select {
	case w.places <- struct{}{}:
		defer func() { <-w.places }()
	default:
		return max(watchEvery, rest), nil
	}
	err = w.capture(ctx, dir, v, plan, t.omitted)
	if !errors.Is(err, runs.ErrChanged) {
		w.own.noRoom.Store(err != nil)
	}
	took := time.Since(begun)
	w.notBefore, w.logsAt = time.Now().Add(took), time.Now().Add(max(logsEvery, 20*took))
	if errors.Is(err, runs.ErrChanged) {
		if w.failures++; w.failures < maxFailures {
			return max(watchClosely, rest), nil
		}
		err = nil
	}
	w.forget()
	return max(watchClosely, rest), err
}

// plan decides what a restore point would leave out, or how long to wait for a save to finish.
// urgent is set if more than logs and media have changed.
func (w *watcher) plan(v *survey, begun time.Time) (plan saves.Plan, wait time.Duration, urgent bool) {
	newest := map[bool]time.Time{} // of the closed files, by whether they are heavy
	for _, f := range v.changed {
		if v.logs[f.path] || saves.IsMedia(f.path) {
			continue
		}
		heavy := saves.File{Path: f.path, Size: f.id.size}.Heavy()
		written := time.Unix(0, min(f.id.mtime.Nano(), f.id.ctime.Nano())) // a job may set any mtime
		if urgent = true; written.After(newest[heavy]) && w.probes[f.path].openSince.IsZero() {
			newest[heavy] = written
		}
	}
	if urgent = urgent || len(v.Now) < len(v.Before) || !maps.Equal(v.shape.Links, w.point.Shape.Links); !urgent && len(v.NewDirs) == 0 {
		w.pending = time.Time{}
	} else if w.pending.IsZero() {
		w.pending = begun
	}
	if !w.pending.IsZero() {
		v.Waited = begun.Sub(w.pending)
	}
	for heavy, rhythm := range map[bool]*saves.Rhythm{true: &w.heavy, false: &w.light} {
		if !newest[heavy].IsZero() {
			wait = max(wait, rhythm.Observe(newest[heavy], begun))
		}
	}
	if t := newest[true]; wait > 0 && !t.IsZero() && begun.Sub(t) > heavyOverdue {
		v.Waited = max(v.Waited, overdue)
	}
	if wait > 0 && v.Waited < overdue {
		return plan, min(wait, 2*watchClosely), urgent
	}
	for i, f := range v.Now {
		age := begun.Sub(f.Modified)
		v.Now[i].Unsettled = wait > 0 && age < w.heavy.Quiet() && age > -time.Minute && f.Heavy()
	}
	if plan = saves.Undo(v.Change); plan.Waiting && v.Waited < overdue {
		return plan, 2 * watchClosely, urgent
	}
	return plan, 0, urgent
}

// differs reports whether a restore point with this plan would differ from the last one.
func (w *watcher) differs(v *survey, plan saves.Plan) bool {
	back := func(name string) bool { _, is := slices.BinarySearch(plan.Back, name); return is }
	if slices.ContainsFunc(v.changed, func(f found) bool { return !back(f.path) }) {
		return true
	}
	gone := func(e store.Entry) bool { _, is := (&tree{files: v.files}).file(e.Path); return !is && !back(e.Path) }
	after := v.undone(plan, w.point)
	return slices.ContainsFunc(w.point.entries, gone) || !maps.Equal(after.Links, w.point.Shape.Links) ||
		w.point.Rev > 0 && len(after.Dirs) != len(w.point.Shape.Dirs)
}

// capture stores the changed files and commits a restore point. It returns runs.ErrChanged if the
// job has overwritten a file before it was read.
func (w *watcher) capture(ctx context.Context, dir *RunDir, v *survey, plan saves.Plan, omitted []string) error {
	todo := slices.DeleteFunc(slices.Clone(v.changed), func(f found) bool {
		_, back := slices.BinarySearch(plan.Back, f.path)
		return back
	})
	if err := w.read(ctx, dir, v, todo); err != nil {
		return err
	}
	if w.job() != saves.Running {
		return runs.ErrChanged
	}
	next := &record{
		Run: w.own.run, Rev: max(time.Now().UnixNano(), w.point.Rev+1), At: v.At, Omitted: omitted,
		Shape: v.undone(plan, w.point), Streams: slices.Sorted(maps.Keys(w.streams)),
	}
	names := slices.Clone(plan.Back)
	for _, f := range v.files {
		names = append(names, f.path)
	}
	slices.Sort(names)
	fresh := map[string]store.Entry{}
	for _, f := range todo {
		if e, ok := w.stored[f.path]; ok && e.Stamp == f.mark() {
			fresh[f.path] = e
		}
	}
	for _, name := range slices.Compact(names) {
		e, ok := fresh[name]
		if !ok {
			e, ok = w.point.entry(name)
		}
		if ok {
			next.entries = append(next.entries, e)
		}
	}
	if err := w.catalog.writePoint(next, w.point); err != nil {
		return err
	}
	if w.point = next; !plan.Waiting {
		w.pending = time.Time{}
	}
	w.own.point.Store(next)
	return nil
}

// read stores files in w.stored. Those that the job overwrites come first, the smallest first,
// because they change soonest.
func (w *watcher) read(ctx context.Context, dir *RunDir, v *survey, todo []found) error {
	order := func(f found) int {
		switch _, overwritten := w.point.entry(f.path); {
		case v.logs[f.path] || saves.IsMedia(f.path):
			return 2
		case overwritten:
			return 0
		}
		return 1
	}
	slices.SortFunc(todo, func(a, b found) int {
		return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.id.size, b.id.size))
	})
	held, need := map[string]*os.File{}, int64(0)
	for i, f := range todo {
		if !v.logs[f.path] {
			need += f.id.size
		}
		if i >= maxHeld {
			continue
		}
		if file, _, err := dir.Open(f.path); err == nil {
			defer file.Close()
			held[f.path] = file
		}
	}
	if room := w.catalog.room.Load(); room != 0 && need > room {
		return fmt.Errorf("%d MiB do not fit: %w", need>>20, errNoRoom)
	}
	busy := map[string]bool{} // databases that changed while they were read
	for _, f := range todo {
		if e, ok := w.stored[f.path]; ok && e.Stamp == f.mark() {
			continue
		}
		err := w.readFile(ctx, dir, held[f.path], f, v.logs[f.path])
		minor := order(f) == 2 || v.Waited >= overdue && !(saves.File{Path: f.path, Size: f.id.size}).Heavy()
		switch changed := errors.Is(err, runs.ErrChanged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular); {
		case changed && minor, errors.Is(err, fs.ErrPermission): // it keeps its previous version
			busy[saves.Database(f.path)] = true
		case changed:
			return runs.ErrChanged
		case err != nil:
			return err
		}
	}
	delete(busy, "")
	maps.DeleteFunc(w.stored, func(name string, _ store.Entry) bool { return busy[saves.Database(name)] })
	return nil
}

var errNoRoom = errors.New("the archive is full; increase --archive-size or free disk space")

// readFile stores the version of a file that the survey found. file is nil unless it is open already.
func (w *watcher) readFile(ctx context.Context, dir *RunDir, file *os.File, f found, log bool) (err error) {
	if file == nil {
		if file, _, err = dir.Open(f.path); err != nil {
			return err
		}
		defer file.Close()
	}
	was, existed := w.point.entry(f.path)
	appends := log && (saves.IsText(f.path) || strings.Contains(f.path, ".tfevents.") || strings.HasSuffix(f.path, ".wandb"))
	size, earlier := f.id.size, store.Content{}
	switch {
	case appends:
		if size, earlier = wholeLines(f.path, file, size), was.Content; size == 0 {
			return runs.ErrChanged // not even a line yet
		}
	case log && existed && f.modified().Sub(was.Modified) < 10*ReadingTime(size):
		return runs.ErrChanged // a large database is not read again for every change
	}
	same := func() error {
		info, err := file.Stat()
		if err != nil {
			return fmt.Errorf("read %s: %w", f.path, err)
		}
		if now := foundOf(f.path, info); now.id.ino != f.id.ino || now.id.size < size || !appends && now.mark() != f.mark() {
			return runs.ErrChanged
		}
		if w.catalog.full.Load() {
			return errNoRoom
		}
		return nil
	}
	content, err := w.catalog.store.Extend(ctx, earlier, io.NewSectionReader(guarded{file, same}, 0, size), w.pins)
	if err = cmp.Or(err, same()); err != nil {
		w.catalog.garbage.Add(size / 2)
		return err
	}
	w.stored[f.path] = store.Entry{Path: f.path, Mode: f.mode, Modified: f.modified(), Stamp: f.mark(), Content: content}
	return nil
}

// guarded stops reading a file as soon as check fails.
type guarded struct {
	io.ReaderAt
	check func() error
}

// ReadAt implements io.ReaderAt.
func (g guarded) ReadAt(p []byte, at int64) (int, error) {
	if err := g.check(); err != nil {
		return 0, err
	}
	return g.ReaderAt.ReadAt(p, at)
}

// watch starts a watcher for each job of this machine.
func (rp *replicator) watch(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	places := make(chan struct{}, 2*atOnce)
	return rp.whileBusy(ctx, watchEvery, func() bool {
		running := rp.takeUp()
		for _, o := range rp.ownRuns(func(o *ownRun) bool { return running[keyOf(o.run)] && !o.watched }) {
			if rp.verdicts.job(o.run) != saves.Running {
				continue
			}
			o.watched = true
			done := rp.verdicts.watching(o.run)
			work.Go(func() {
				point, err := rp.catalog.readPoint(o.run)
				if err != nil || point.Verdict != nil {
					point = &record{Run: o.run}
				} else {
					o.point.Store(point)
				}
				w := &watcher{
					surveyor: newSurveyor(point), own: o, files: rp.files, catalog: rp.catalog, places: places, logger: rp.logger,
					job: func() saves.Job { return rp.verdicts.job(o.run) },
				}
				w.run(ctx)
				done(w.surveyor)
				rp.verdicts.settle(ctx, o.run)
				o.point.Store(nil)
				o.mu.Lock()
				defer o.mu.Unlock()
				o.tree = nil // a machine that is alone never lets its runs go
			})
		}
		return len(running) > 0
	})
}
