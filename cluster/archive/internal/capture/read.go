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
	r.pins = r.store.Pin()
	r.stored = 0
	r.failures = 0
	r.unstored = false
}

// readChanged stores files that differ from the last version that was read, which earlier returns.
// It omits streams and media that change meanwhile, and in a busy directory also small files.
func (r *reader) readChanged(ctx context.Context, todo []file, earlier func(string) (store.Entry, bool), at time.Time, busy bool) (map[string]store.Entry, error) {
	// Files that the job overwrites come first, the smallest first, because they change soonest.
	order := func(f file) int {
		switch _, overwritten := earlier(f.Path); {
		case f.Stream || f.Media:
			return 2
		case overwritten:
			return 0
		}
		return 1
	}
	slices.SortFunc(todo, func(a, b file) int { return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.size(), b.size())) })
	held := map[string]*runs.Reader{}
	for _, f := range todo[:min(len(todo), maxHeld)] {
		if opened, err := r.files.Open(r.run, f.Path); err == nil {
			defer opened.Close()
			held[f.Path] = opened
		}
	}
	entries := map[string]store.Entry{}
	changedGroups := map[string]bool{}
	for _, f := range todo {
		was, existed := earlier(f.Path)
		e := store.Entry{}
		err := error(runs.ErrChanged)
		// A large database is not read again for every change.
		if !f.Stream || f.grows() || !existed || at.Sub(was.Modified) >= 10*progress.ReadingTime(f.size()) {
			e, err = r.read(ctx, held[f.Path], f, &was.Content)
		}
		switch {
		case err == nil:
			entries[f.Path] = f.settled(e, at)
		case !vanished(err):
			return nil, err
		case order(f) == 2 || (busy && !f.heavy()) || errors.Is(err, fs.ErrPermission):
			changedGroups[f.Group] = f.Group != ""
		default:
			r.failures++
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

// entry describes a file without reading it.
func (f file) entry() store.Entry {
	return store.Entry{Path: f.Path, Mode: f.Mode, Modified: f.Modified(), Stamp: f.Hash, Content: store.Content{Size: f.size()}}
}

// isUnread reports whether an entry has only the size of its content.
func isUnread(e store.Entry) bool { return e.Content.Size > 0 && e.Content.Digest.IsZero() }

// settled clears the stamp of a file's entry, if a write after a look might not change it.
func (f file) settled(e store.Entry, look time.Time) store.Entry {
	if !f.Stream && look.Sub(f.written) < clockTick {
		e.Stamp = 0
	}
	return e
}

// grows reports whether only the end of a file needs to be read.
func (f file) grows() bool { return f.Stream && (f.Appended || f.continued) }

// makeDurable syncs a file. Without a stored digest, nothing could show that a power failure has
// damaged it.
func (r *reader) makeDurable(name string) error {
	opened, err := r.files.Open(r.run, name)
	if err != nil {
		return err
	}
	defer opened.Close()
	file := opened.Content.(rundir.Section).File
	return file.Sync()
}

// vanished reports whether the listed version of a file can no longer be read.
func vanished(err error) bool {
	return errors.Is(err, runs.ErrChanged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrNotRegular) || errors.Is(err, fs.ErrPermission)
}

// read returns the entry of the listed version of a file. opened is nil unless the file is open
// already. If earlier is not nil, the content is also stored, provided that there is room.
func (r *reader) read(ctx context.Context, opened *runs.Reader, f file, earlier *store.Content) (e store.Entry, err error) {
	e = f.entry()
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
	size := min(opened.Size, f.size())
	start := store.Content{}
	grows := earlier != nil && f.grows()
	if grows {
		start = *earlier
		if f.Text {
			size = wholeLines(opened, size)
		}
	}
	section := opened.Content.(rundir.Section)
	unchanged := func() error {
		info, err := section.File.Stat()
		if err != nil {
			return fmt.Errorf("read %s: %w", f.Path, err)
		}
		if now := rundir.StampOf(info); !f.Stamp.Holds(now) && (!grows || !now.SameFile(f.Stamp) || now.Size() < f.size()) {
			return runs.ErrChanged
		}
		return context.Cause(ctx)
	}
	from := io.NewSectionReader(guarded{section, unchanged}, 0, size)
	tier := plan.Important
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
	if err == nil {
		err = unchanged()
	}
	if err == nil && f.size() >= plan.LargeFile && !f.Stream {
		r.known[e.Stamp] = e.Content
	}
	return e, err
}

// guarded stops reading a file as soon as check fails.
type guarded struct {
	rundir.Section
	check func() error
}

// ReadAt implements io.ReaderAt.
func (g guarded) ReadAt(p []byte, at int64) (int, error) {
	if err := g.check(); err != nil {
		return 0, err
	}
	g.Prefetch(at, int64(len(p)))
	return g.Section.ReadAt(p, at)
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
