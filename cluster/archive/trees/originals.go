package trees

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// origin is the original of a tree. The zero value means that there is none.
type origin struct {
	dir      string // as it was registered
	real     string // without links
	withheld []string
	added    int
}

// Scan registers the absolute directory dir as the original of a tree, and no longer as that of
// versions that it does not contain. If only disposable files have changed, Scan returns the
// existing tree. It reads only the files that changed since the last scan. progress may be nil.
func (c *Cache) Scan(ctx context.Context, dir string, h Header, progress func(Progress)) (Result, error) {
	return c.ScanBefore(ctx, dir, h, time.Time{}, progress)
}

// ScanBefore is like Scan, but leaves out what was created after a time, unless that is zero.
func (c *Cache) ScanBefore(ctx context.Context, dir string, h Header, before time.Time, progress func(Progress)) (Result, error) {
	s := &scanner{cache: c, dir: filepath.Clean(dir), header: h.normalized(), quiet: true, before: before, progress: progress}
	found, err := s.run(ctx)
	if err != nil {
		return Result{}, err
	}
	defer found.discard()
	result := Result{Summary: found.Summary, Omitted: found.omitted, OmittedCount: found.omittedCount}
	_, known := c.Info(found.ID)
	for _, t := range c.versionsIn(found) {
		if known || t.coreDigest != found.coreDigest {
			continue
		}
		if same, err := c.Adopt(ctx, t.ID, s.dir, progress); same && err == nil {
			result.Summary = t.Summary
			return result, c.dropOutdated(t, found)
		}
	}
	t, err := c.install(found.description, found.manifest)
	if err != nil {
		return Result{}, err
	}
	defer c.release(t)
	if !known { // otherwise the survey may refer to other modes than the tree's manifest has
		c.keepSurvey(t, found)
	}
	return result, errors.Join(c.dropOutdated(t, found), c.setOriginal(ctx, t, found))
}

// Snapshot is like Scan, but also stores the content as a copy. If an environment differs from an
// existing copy only in caches, Snapshot returns that tree.
func (c *Cache) Snapshot(ctx context.Context, dir string, h Header, progress func(Progress)) (Result, error) {
	s := &scanner{cache: c, dir: filepath.Clean(dir), header: h.normalized(), progress: progress}
	found, err := s.run(ctx)
	if err != nil {
		return Result{}, err
	}
	defer found.discard()
	var stored int64
	t := c.holdEquivalent(found.coreDigest)
	if t == nil {
		if t, err = c.install(found.description, found.manifest); err != nil {
			return Result{}, err
		}
		stored, err = c.copyOriginal(ctx, t, s.dir, progress)
		if err != nil {
			c.release(t)
			return Result{}, errors.Join(err, c.abandon(t.ID))
		}
	}
	defer c.release(t)
	result := Result{Summary: t.Summary, Omitted: found.omitted, OmittedCount: found.omittedCount, NewBytes: stored}
	return result, errors.Join(c.dropOutdated(t, found), c.setOriginal(ctx, t, found))
}

// CopyOriginal makes a copy of a tree from its original on this machine, or resumes that.
func (c *Cache) CopyOriginal(ctx context.Context, id ID, progress func(Progress)) error {
	t, err := c.hold(id)
	if err != nil {
		return err
	}
	defer c.release(t)
	info, _ := c.Info(id)
	if info.Original == "" {
		return &Error{Err: ErrChanged}
	}
	_, err = c.copyOriginal(ctx, t, info.Original, progress)
	return err
}

// holdEquivalent returns and holds a tree that has a copy and the given core digest, or returns
// nil.
func (c *Cache) holdEquivalent(coreDigest ID) *tree {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.trees {
		if t.hasCopy && t.coreDigest == coreDigest {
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
// as the original. A dataset matches whatever was added, and whatever happened to volatile files
// that can be restored. A directory that does not exist does not match. progress may be nil.
func (c *Cache) Adopt(ctx context.Context, id ID, dir string, progress func(Progress)) (bool, error) {
	return c.AdoptSource(ctx, id, dir, time.Time{}, progress)
}

// AdoptSource is Adopt for the directory from which the tree was read at the time scanned. It reads
// only the files that have changed since.
func (c *Cache) AdoptSource(ctx context.Context, id ID, dir string, scanned time.Time, progress func(Progress)) (bool, error) {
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
	if t.Kind == Dataset {
		s.expect = nil
		s.version = newVersion(t, expect)
	}
	if !scanned.IsZero() {
		entries, _, _ := newDecoder(whole(manifest)) // the header was just decoded
		s.trust = &trust{entries: entries, since: scanned}
		if s.trust.reader, err = c.accountOf(ctx, t.Owner); err != nil {
			return false, err
		}
	}
	s.totals.Store(&Progress{TotalFiles: t.Files, TotalBytes: t.Bytes})
	found, err := s.run(ctx)
	if errors.Is(err, ErrChanged) || (errors.Is(err, ErrUnreadable) && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR))) {
		c.logger.DebugContext(ctx, "the directory does not match the tree", "tree", id, "difference", err)
		return false, c.unsetOriginal(t, s.dir)
	} else if err != nil {
		return false, err
	}
	defer found.discard()
	c.keepSurvey(t, found)
	if info, _ := c.Info(id); info.Original != s.dir {
		err = c.dropOutdated(t, found)
	}
	err = errors.Join(err, c.setOriginal(ctx, t, found))
	return err == nil, err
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

// setOriginal records that a scanned directory matches t.
func (c *Cache) setOriginal(ctx context.Context, t *tree, found *scanned) error {
	if err := c.saveVolatile(ctx, t, found); err != nil {
		c.logger.DebugContext(ctx, "failed to save a lock or cache file; the next check tries again", "tree", t.ID, "error", err)
	}
	c.changing.Lock()
	defer c.changing.Unlock()
	c.touch(t)
	return c.saveOriginal(t, found.origin)
}

func (c *Cache) unsetOriginal(t *tree, dir string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if info, _ := c.Info(t.ID); info.Original != dir { // or it was removed
		return nil
	}
	return c.saveOriginal(t, origin{})
}

// saveOriginal requires c.changing.
func (c *Cache) saveOriginal(t *tree, o origin) error {
	if t.original.dir == o.dir && t.original.real == o.real && t.original.added == o.added && slices.Equal(t.original.withheld, o.withheld) {
		return nil
	}
	err := writeRecord(t.dir, t.description, o)
	// A directory that has changed must go out of use even if the disk is full.
	if err == nil || o.dir == "" {
		c.mu.Lock()
		t.original = o
		if o.dir == "" && !t.hasCopy {
			t.supersedePatches()
		}
		c.mu.Unlock()
	}
	return err
}
