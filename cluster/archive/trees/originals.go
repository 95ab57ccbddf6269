package trees

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// origin is the original of a tree. The zero value means that there is none.
type origin struct {
	dir      string // as it was registered
	real     string // without links
	withheld []string
}

// Scan registers the absolute directory dir as the original of a tree, and no longer as that of
// older versions. It reads only the files that changed since the last scan. progress may be nil.
func (c *Cache) Scan(ctx context.Context, dir string, h Header, progress func(Progress)) (Result, error) {
	s := &scanner{cache: c, dir: filepath.Clean(dir), header: h.normalized(), quiet: true, progress: progress}
	found, err := s.run(ctx)
	if err != nil {
		return Result{}, err
	}
	defer discard(found.manifest)
	t, err := c.install(found.description, found.manifest)
	if err != nil {
		return Result{}, err
	}
	defer c.release(t)
	return Result{Summary: t.Summary, Omitted: found.omitted, OmittedCount: found.omittedCount}, c.setOriginal(t, found.origin)
}

// Snapshot is like Scan, but also stores the content as a copy. If an environment differs from an
// existing copy only in caches, Snapshot returns that tree.
func (c *Cache) Snapshot(ctx context.Context, dir string, h Header, progress func(Progress)) (Result, error) {
	s := &scanner{cache: c, dir: filepath.Clean(dir), header: h.normalized(), progress: progress}
	found, err := s.run(ctx)
	if err != nil {
		return Result{}, err
	}
	defer discard(found.manifest)
	t := c.holdEquivalent(found.essence)
	if t == nil {
		if t, err = c.install(found.description, found.manifest); err != nil {
			return Result{}, err
		}
		if err := c.copyOriginal(ctx, t, s.dir, progress); err != nil {
			c.release(t)
			return Result{}, errors.Join(err, c.abandon(t.ID))
		}
	}
	defer c.release(t)
	return Result{Summary: t.Summary, Omitted: found.omitted, OmittedCount: found.omittedCount}, c.setOriginal(t, found.origin)
}

// holdEquivalent returns and holds a tree that has a copy and the given essence, or returns nil.
func (c *Cache) holdEquivalent(essence ID) *tree {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.trees {
		if t.hasCopy && t.essence == essence {
			t.holds++
			return t
		}
	}
	return nil
}

// abandon deletes what a failed snapshot wrote, unless another one has taken over.
func (c *Cache) abandon(id ID) error {
	err := c.remove(id, func(t *tree) removal {
		if t.hasCopy {
			return removeNothing
		}
		return removeFiles
	})
	if errors.Is(err, ErrInUse) {
		return nil
	}
	return err
}

// Adopt reports whether dir has the content of a tree whose manifest is here, and if so records it
// as the original. A directory that does not exist does not match. progress may be nil.
func (c *Cache) Adopt(ctx context.Context, id ID, dir string, progress func(Progress)) (bool, error) {
	t, err := c.hold(id)
	if err != nil {
		return false, err
	}
	defer c.release(t)
	manifest, err := c.Manifest(id)
	if err != nil {
		return false, err
	}
	defer manifest.Close()
	expect, _, err := newDecoder(manifest)
	if err != nil {
		return false, &Error{Err: ErrDamaged, Path: manifest.Name(), Cause: err}
	}
	s := &scanner{cache: c, dir: filepath.Clean(dir), header: t.Header, quiet: true, expect: expect, progress: progress}
	s.totals.Store(&Progress{TotalFiles: t.Files, TotalBytes: t.Bytes})
	found, err := s.run(ctx)
	if errors.Is(err, ErrChanged) || errors.Is(err, ErrUnreadable) && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR)) {
		c.logger.DebugContext(ctx, "the directory does not match the tree", "tree", id, "difference", err)
		return false, c.unsetOriginal(t, s.dir)
	} else if err != nil {
		return false, err
	}
	discard(found.manifest)
	if err := c.setOriginal(t, found.origin); err != nil {
		return false, err
	}
	return true, nil
}

// Unchanged reports whether the tree has an original that still matches. One that does not is no
// longer the original. Unchanged examines every file, but reads only those that were touched.
func (c *Cache) Unchanged(ctx context.Context, id ID) (bool, error) {
	info, ok := c.Info(id)
	if !ok {
		return false, notFound(id)
	}
	if info.Original == "" {
		return false, nil
	}
	return c.Adopt(ctx, id, info.Original, nil)
}

// setOriginal records that a directory matches t, and therefore none of t's other versions.
func (c *Cache) setOriginal(t *tree, o origin) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	header := t.encode()
	for _, other := range c.all() {
		if other.original.dir == o.dir && other.essence != t.essence && bytes.Equal(other.encode(), header) {
			if err := c.saveOriginal(other, origin{}); err != nil {
				return err
			}
		}
	}
	c.touch(t)
	return c.saveOriginal(t, o)
}

func (c *Cache) unsetOriginal(t *tree, dir string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if t.original.dir != dir {
		return nil
	}
	return c.saveOriginal(t, origin{})
}

// saveOriginal requires c.changing.
func (c *Cache) saveOriginal(t *tree, o origin) error {
	if t.original.dir == o.dir && t.original.real == o.real && slices.Equal(t.original.withheld, o.withheld) {
		return nil
	}
	err := writeRecord(t.dir, t.description, o)
	// A directory that has changed must go out of use even if the disk is full.
	if err == nil || o.dir == "" {
		c.mu.Lock()
		t.original = o
		c.mu.Unlock()
	}
	return err
}
