package catalog

import (
	"context"
	"errors"
	"io/fs"
	"maps"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
)

// DeletedOf returns the files of a run that a user has deleted.
func (c *Catalog) DeletedOf(run runs.Ref) snapshot.Deleted {
	if c.Deleted == nil {
		return nil
	}
	return snapshot.Deleted(c.Deleted(run))
}

// withoutDeleted prepares a snapshot for being stored.
func (c *Catalog) withoutDeleted(s *snapshot.Snapshot) *snapshot.Snapshot {
	rest := s.Without(c.DeletedOf(s.Run))
	if rest != s {
		c.forgot.Store(true)
	}
	return rest
}

// HasForgotten reports whether snapshots have lost deleted files since the last call, so that the
// store should be pruned.
func (c *Catalog) HasForgotten() bool { return c.forgot.Swap(false) }

// ForgetDeleted removes the deleted files from the stored snapshots of a run.
func (c *Catalog) ForgetDeleted(run runs.Ref) error {
	defer c.lock(run.Experiment)()
	before, err := c.read(run)
	if err != nil {
		return err
	}
	after := maps.Clone(before)
	for slot, old := range before {
		s := c.withoutDeleted(old)
		if s == old {
			continue
		}
		if err = c.Store.WithReserve(func() error { return c.write(slot, s, nil, true) }); err != nil {
			break
		}
		after[slot] = s
	}
	if !maps.Equal(before, after) {
		c.changed(run, before, after)
	}
	return err
}

// RemoveDeleted removes the deleted files from the directory of a run on this disk, with the links
// that keep published checkpoints. It reports whether there were any.
func (c *Catalog) RemoveDeleted(ctx context.Context, run runs.Ref) (removed bool, failed error) {
	deleted := c.DeletedOf(run)
	remove := func(name string) {
		err := c.Files.Remove(run, name)
		removed = removed || err == nil
		if !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
	}
	for _, f := range deleted {
		remove(f.Path)
	}
	records, err := c.Files.WalkRecords(ctx, run)
	for _, f := range records {
		if deleted.Has(f.Path) {
			remove(f.Path)
		}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		failed = errors.Join(failed, err)
	}
	return removed, failed
}
