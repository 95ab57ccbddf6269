package capture

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/progress"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// maxHeld is how many files are opened in advance, so that the job may rename or delete them.
	maxHeld = 128
	// maxFailures is after how many interrupted snapshots their content is released.
	maxFailures = 16
	// longestLine is how far from the end of a log the last line break is searched.
	longestLine = 256 << 10
	// clockTick exceeds the granularity of file times. A write within it may not change a stamp.
	clockTick = 20 * time.Millisecond
)

// reader turns the files of one run into the entries of a snapshot.
type reader struct {
	run   runs.Ref
	files *rundir.Files
	store *store.Store
	space *catalog.Space

	pins     *store.Pins
	known    map[uint64]store.Content // by stamp, so that an interrupted snapshot is not read again
	stored   int64
	failures int
	unstored bool // a file was only hashed, for want of room
}

func (a *Archiver) newReader(run runs.Ref) *reader {
	c := a.Catalog
	return &reader{run: run, files: c.Files, store: c.Store, space: a.Space, pins: c.Store.Pin(), known: map[uint64]store.Content{}}
}

// close releases the content that was read for a snapshot that was not taken.
func (r *reader) close() {
	r.pins.Release()
	r.space.Wasted(r.stored)
}

// reset prepares for the next snapshot.
func (r *reader) reset() {
	r.pins.Release()
	clear(r.known)
	r.pins, r.stored, r.failures, r.unstored = r.store.Pin(), 0, 0, false
}

// readChanged stores the files that differ from the quiet snapshot. It omits streams and media that
// change meanwhile, and in a busy directory also small files.
func (r *reader) readChanged(ctx context.Context, l *look, o *observer, busy bool) (map[string]store.Entry, error) {
	quiet := o.quiet
	// Files that the job overwrites come first, the smallest first, because they change soonest.
	order := func(f file) int {
		switch _, overwritten := quiet.Entry(f.Path); {
		case f.Stream || f.Media:
			return 2
		case overwritten:
			return 0
		}
		return 1
	}
	todo := slices.DeleteFunc(slices.Clone(l.changed), func(f file) bool { return !f.Stream && (f.open() || o.cutOff(l, f)) })
	slices.SortFunc(todo, func(a, b file) int { return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.size(), b.size())) })
	held := map[string]*runs.Reader{}
	for _, f := range todo[:min(len(todo), maxHeld)] {
		if opened, err := r.files.Open(r.run, f.Path); err == nil {
			defer opened.Close()
			held[f.Path] = opened
		}
	}
	entries, changedGroups := map[string]store.Entry{}, map[string]bool{}
	for _, f := range todo {
		was, existed := quiet.Entry(f.Path)
		e, err := store.Entry{}, error(runs.ErrChanged)
		// A large database is not read again for every change.
		if !f.Stream || f.Appended || f.continued || !existed || l.at.Sub(was.Modified) >= 10*progress.ReadingTime(f.size()) {
			e, err = r.read(ctx, held[f.Path], f, &was.Content)
		}
		switch {
		case err == nil:
			if !f.Stream && l.at.Sub(f.written) < clockTick {
				e.Stamp = 0
			}
			entries[f.Path] = e
		case !vanished(err):
			return nil, err
		case order(f) == 2 || busy && !f.heavy() || errors.Is(err, fs.ErrPermission):
			changedGroups[f.Group] = f.Group != ""
		default:
			r.failures++
			if r.failures == maxFailures {
				r.space.Wasted(r.stored)
				r.reset()
			}
			return nil, runs.ErrChanged
		}
	}
	for _, f := range todo {
		if changedGroups[f.Group] {
			delete(entries, f.Path)
		}
	}
	return entries, nil
}

// vanished reports whether the listed version of a file can no longer be read.
func vanished(err error) bool {
	return errors.Is(err, runs.ErrChanged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular) || errors.Is(err, fs.ErrPermission)
}

// read returns the entry of the listed version of a file. opened is nil unless the file is open
// already. If earlier is not nil, the content is also stored, provided that there is room.
func (r *reader) read(ctx context.Context, opened *runs.Reader, f file, earlier *store.Content) (e store.Entry, err error) {
	e = store.Entry{Path: f.Path, Mode: f.Mode, Modified: f.Modified(), Stamp: f.Stamp.Hash()}
	e.Content = r.known[e.Stamp]
	if e.Content.Size > 0 {
		return e, nil
	}
	if opened == nil {
		if opened, err = r.files.Open(r.run, f.Path); err != nil {
			return e, err
		}
		defer opened.Close()
	}
	size, start := min(opened.Size, f.size()), store.Content{}
	grows := earlier != nil && f.Stream && (f.Appended || f.continued)
	if grows {
		start = *earlier
		if f.Text {
			size = wholeLines(opened, size)
		}
	}
	unchanged := func() error {
		info, err := opened.Content.(rundir.Section).File.Stat()
		if err != nil {
			return fmt.Errorf("read %s: %w", f.Path, err)
		}
		if now := rundir.StampOf(info); !f.Stamp.Holds(now) && (!grows || !now.SameFile(f.Stamp) || now.Size() < f.size()) {
			return runs.ErrChanged
		}
		return context.Cause(ctx)
	}
	from, tier := io.NewSectionReader(guarded{opened, unchanged}, 0, size), plan.Important
	if size < plan.LargeFile || f.Stream {
		tier = plan.Essential
	}
	if more := max(0, size-start.Size); earlier != nil && r.space.Take(more, tier) {
		r.stored += more
		e.Content, err = r.store.Extend(ctx, start, from, r.pins)
	} else {
		r.unstored = r.unstored || earlier != nil
		e.Content, err = r.store.Name(ctx, from, r.pins)
	}
	if err = cmp.Or(err, unchanged()); err == nil && f.size() >= plan.LargeFile && !f.Stream {
		r.known[e.Stamp] = e.Content
	}
	return e, err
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

// wholeLines returns the size of a log without a partial last line, unless that is its only one.
func wholeLines(f io.ReaderAt, size int64) int64 {
	end := make([]byte, min(size, longestLine))
	start := size - int64(len(end))
	_, err := f.ReadAt(end, start)
	if i := bytes.LastIndexAny(end, "\r\n"); err == nil && i >= 0 {
		return start + int64(i) + 1
	}
	return size
}
