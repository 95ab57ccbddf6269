package codestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/ui/api"
)

// Purge removes the snapshots that were deleted with their runs from this machine's archive, along
// with their uploads, and returns their number. It also applies the disk budget to the other
// uploads. It is idempotent.
func (c *Store) Purge(ctx context.Context) (int, error) {
	c.tidy(ctx)
	all, err := c.Trees.Trees()
	if err != nil {
		return 0, err
	}
	removed := 0
	for _, d := range all {
		if c.View().CodeDeletedAt(d.String()) == 0 {
			continue
		}
		gone, perr := c.purge(ctx, d)
		err = errors.Join(err, perr)
		if gone {
			removed++
		}
	}
	if removed > 0 {
		err = errors.Join(err, c.Trees.Prune(ctx))
	}
	return removed, err
}

// purge removes one snapshot, unless it was shipped again for a submission that is yet to arrive.
func (c *Store) purge(ctx context.Context, d archive.Digest) (gone bool, err error) {
	s, err := c.Snapshot(ctx, d.String())
	if err != nil {
		if ctx.Err() != nil {
			return false, err
		}
		s = &api.CodeSnapshot{} // a damaged list must not keep the snapshot; tidy removes its uploads
	}
	c.saving.Lock()
	defer c.saving.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetOld()
	if at := c.View().CodeDeletedAt(d.String()); at == 0 || c.shipped[d].index >= at {
		return false, nil
	}
	// The uploads go first: after a crash, only the snapshot still lists them.
	for _, f := range s.Files {
		if _, expected := c.expected[f.SHA256]; expected || f.Link != "" {
			continue
		}
		if err := os.Remove(filepath.Join(c.Dir, filepath.Base(f.SHA256))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("delete uploaded code: %w", err)
		}
	}
	err = c.Trees.DeleteTree(d)
	return err == nil, err
}

// lastUpload is when a snapshot was last stored, as a log index and as a time.
type lastUpload struct {
	index uint64
	at    time.Time
}

// expect protects the uploads of a snapshot from Purge until it is stored.
func (c *Store) expect(s api.CodeSnapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetOld()
	if c.expected == nil {
		c.expected = map[string]time.Time{}
	}
	now := time.Now()
	for _, f := range s.Files {
		if f.Link == "" {
			c.expected[f.SHA256] = now
		}
	}
}

// save stores a snapshot in the archive, where an earlier deletion no longer applies to it.
func (c *Store) save(ctx context.Context, s api.CodeSnapshot, list []byte) (archive.Digest, error) {
	c.saving.RLock()
	defer c.saving.RUnlock()
	d, err := c.Trees.Save(ctx, c.tree(s, list))
	if err != nil {
		return d, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range s.Files {
		delete(c.expected, f.SHA256)
	}
	if len(c.expected) == 0 {
		c.expected = nil // a map never shrinks
	}
	if c.shipped == nil {
		c.shipped = map[archive.Digest]lastUpload{}
	}
	c.shipped[d] = lastUpload{index: c.View().Index(), at: time.Now()}
	return d, nil
}

// forgetOld ends the protection of submissions that were abandoned. The caller holds mu.
func (c *Store) forgetOld() {
	maps.DeleteFunc(c.expected, func(_ string, at time.Time) bool { return time.Since(at) > keepUpload })
	maps.DeleteFunc(c.shipped, func(_ archive.Digest, s lastUpload) bool { return time.Since(s.at) > keepUpload })
}
