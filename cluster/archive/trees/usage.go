package trees

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Usage is the disk space that the cache occupies.
type Usage struct {
	Total int64 // hard links count once
	Free  int64 // available on the file system, beyond Config.MinFree
	Trees map[ID]TreeUsage
}

// TreeUsage is the disk space of one tree. A copy that is being received counts in full.
type TreeUsage struct {
	Share     int64 // its part of Usage.Total
	Exclusive int64 // what removing it frees
}

// space caches a tree's disk usage.
type space struct {
	TreeUsage
	known   bool
	version int // detects a change during a measurement
}

func (s *space) forget()         { *s = space{version: s.version + 1} }
func (s *space) set(bytes int64) { *s = space{TreeUsage{bytes, bytes}, true, s.version + 1} }

// sharingChanged discards the measurements that depend on link counts: those of trees that share
// files, and of the given trees, which now do.
func (c *Cache) sharingChanged(linked ...ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.trees {
		if t.space.Share != t.space.Exclusive || !t.space.known {
			t.space.forget()
		}
	}
	for _, id := range linked {
		if t := c.trees[id]; t != nil {
			t.space.forget()
		}
	}
}

// relatedTrees returns the other trees whose copies may share files with that of t.
func (c *Cache) relatedTrees(t *tree) (others []*tree) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.trees {
		hasFiles := o.hasCopy || o.hasPartial
		if o != t && o.Owner == t.Owner && o.Kind == t.Kind && hasFiles {
			others = append(others, o)
		}
	}
	return others
}

// resized discards the measurement of a tree.
func (c *Cache) resized(t *tree) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.space.forget()
}

// Usage measures the cache. It examines only the copies that changed since the last call.
func (c *Cache) Usage(ctx context.Context) (Usage, error) {
	for _, t := range c.all() {
		c.expirePatches(t, patchGrace)
	}
	if err := c.emptyTrash(); err != nil {
		c.logger.WarnContext(ctx, "failed to delete removed datasets and environments", "error", err)
	}
	u := Usage{Trees: map[ID]TreeUsage{}}
	for _, t := range c.all() {
		c.mu.Lock()
		s := t.space
		c.mu.Unlock()
		if !s.known {
			if err := s.add(ctx, unix.AT_FDCWD, t.dir); err != nil {
				return Usage{}, fmt.Errorf("measure %s: %w", t.dir, err)
			}
			s.known = true
			c.mu.Lock()
			if t.space.version == s.version {
				t.space = s
			}
			c.mu.Unlock()
		}
		if s.Exclusive < s.Share && len(c.relatedTrees(t)) == 0 { // all its hard links are internal
			s.Exclusive = s.Share
		}
		u.Trees[t.ID] = s.TreeUsage
		u.Total += s.Share
	}
	var scans TreeUsage
	err := scans.add(ctx, unix.AT_FDCWD, filepath.Join(c.dir, scansDir))
	free, freeErr := c.free()
	u.Total += scans.Share
	u.Free = max(free, 0)
	return u, errors.Join(err, freeErr)
}

// add counts a file or directory. Each link to a file gets an equal share of it, which counts the
// file once without remembering inodes.
func (u *TreeUsage) add(ctx context.Context, dir int, name string) error {
	var st unix.Stat_t
	err := ctx.Err()
	if err == nil {
		err = lstatAt(dir, name, &st)
	}
	if bytes := st.Blocks * 512; err == nil && (isDir(&st) || st.Nlink <= 1) {
		u.Share += bytes
		u.Exclusive += bytes
	} else if err == nil {
		u.Share += bytes / int64(st.Nlink)
	}
	if err == nil && isDir(&st) {
		err = eachName(dir, name, func(dir int, name string) error { return u.add(ctx, dir, name) })
	}
	if errors.Is(err, unix.ENOENT) { // removed meanwhile
		return nil
	}
	return err
}

// free returns the space that copies may still take. It is negative below Config.MinFree.
func (c *Cache) free() (int64, error) {
	disk, err := c.cfg.DiskMeter.Measure(c.dir)
	if errors.Is(err, unix.ENOENT) { // the disk was too full to create it
		disk, err = c.cfg.DiskMeter.Measure(filepath.Dir(c.dir))
	}
	if err != nil {
		return 0, fmt.Errorf("measure the free space of %s: %w", c.dir, err)
	}
	return disk.Free - c.cfg.MinFree, nil
}

func (c *Cache) checkFree(need int64) error {
	free, err := c.free()
	if err == nil && need > 0 && need > free {
		return &Error{Err: ErrNoSpace, Path: c.dir, Need: need - free}
	}
	return err
}
