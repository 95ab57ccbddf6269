package catalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Guard makes the reads of a file from rundir.Files.Open fail on bytes that differ from the run's
// snapshot. It does nothing if no snapshot lists this version of the file. The error wraps
// store.ErrDamaged if the file is already known to be damaged.
func (h *Holdings) Guard(ctx context.Context, run runs.Ref, r *runs.Reader) error {
	s := snapshot.Best(h.Snapshots, run, snapshot.Final, snapshot.Quiet)
	e, listed := s.Entry(r.Path)
	if s.Ended && r.Size < e.Content.Size && !r.Modified.After(e.Modified) {
		return store.ErrDamaged // cut off by a power failure
	}
	// As in snapshot.Merge, a chmod or a move to another disk makes no new version.
	if !listed || r.Size != e.Content.Size || !r.Modified.Equal(e.Modified) {
		return nil
	}
	f, err := h.plain(place{of: s, entry: &e}, r.Content.(rundir.Section))
	if err != nil {
		return err
	}
	final := s.Ended && !s.Adopted()
	settled := f.stamp.Hash() == e.Stamp && !h.isStream(s, e.Path)
	if !final && !settled {
		return nil
	}
	if h.catalog.isDamaged(f.place, f.stamp) {
		return store.ErrDamaged
	}
	content, err := h.verified(ctx, f)
	if err == nil {
		r.Content = content
		r.Final = final
	}
	return err
}

// isStream reports whether a running job may change a file without changing its stamp.
func (h *Holdings) isStream(s *snapshot.Snapshot, name string) bool {
	return slices.Contains(s.Streams, name) || h.catalog.Classifier.Traits(name).Stream
}

// maxVerified is the size above which the store cannot hold a file's list of chunks.
const maxVerified = 100 << 30

// verified returns a reader that hashes only the chunks that it touches. Closing it closes f.
func (h *Holdings) verified(ctx context.Context, f *Plain) (runs.Content, error) {
	c := h.catalog
	content := f.entry.Content
	key := damageKey(f.stamp, content)
	chunks, err := h.chunksOf(content)
	if err != nil {
		// Without its list of chunks, a file is hashed whole. That also stores the list again,
		// unless the disk is full.
		if _, done := c.rehashed.Load(key); done || content.Size > maxVerified {
			return f.Section, nil
		}
		if err := c.rehash(ctx, f); err != nil {
			return nil, err
		}
		if chunks, err = h.chunksOf(content); err != nil {
			c.rehashed.Store(key, true)
			return f.Section, nil
		}
	}
	var buf []byte
	return verifiedFile{chunks.From(func(span store.Span) ([]byte, error) {
		data, err := c.Store.ReadSpan(f, span, &buf)
		if err != nil {
			return nil, c.judge(f, err)
		}
		return data, nil
	}), f}, nil
}

type verifiedFile struct {
	*store.File
	plain io.Closer
}

// Close implements io.Closer.
func (f verifiedFile) Close() error { return f.plain.Close() }

// chunksOf is Store.Read with a cache.
func (h *Holdings) chunksOf(content store.Content) (*store.File, error) {
	if f, ok := h.opened.Load(content); ok {
		return f.(*store.File), nil
	}
	f, err := h.catalog.Store.Read(content)
	if err == nil && content.List {
		h.opened.Store(content, f)
	}
	return f, err
}

// rehash reads a whole file, and returns nil if it has the content of its place.
func (c *Catalog) rehash(ctx context.Context, f *Plain) error {
	pins := c.Store.Pin()
	defer pins.Release()
	// Name returns the digest even if the disk has no room for the list of chunks.
	got, err := c.Store.Name(ctx, store.WithContext(ctx, io.NewSectionReader(f, 0, f.Size())), pins)
	switch {
	case got == f.entry.Content:
		err = nil
	case got.Size > 0 || err == nil:
		err = store.ErrDamaged
	}
	return c.judge(f, err)
}

// judge records what the outcome of a read says about a file, and returns the error for the reader.
// A nil outcome means that the whole file is intact.
func (c *Catalog) judge(f *Plain, outcome error) error {
	experiment := f.of.Run.Experiment
	key := damageKey(f.stamp, f.entry.Content)
	switch {
	case !f.Unchanged():
		return runs.ErrChanged
	case outcome == nil:
		c.setDamaged(experiment, key, false) // the fault may have been a cable's
	case errors.Is(outcome, store.ErrDamaged), errors.Is(outcome, syscall.EIO):
		if c.setDamaged(experiment, key, true) {
			c.Logger.Warn("a file of a run is damaged, and will be restored if it has an intact copy; check the disk", "experiment", experiment, "file", f.File.Name(), "error", outcome)
		}
		return fmt.Errorf("read %s: %w", f.entry.Path, store.ErrDamaged)
	}
	return outcome
}
