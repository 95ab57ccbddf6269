package catalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

// Verify reads some content from one of the given places, and reports whether it is intact and
// durable there. What it finds damaged no longer counts as a copy.
func (h *Holdings) Verify(ctx context.Context, content store.Content, in plan.Hold) bool {
	if in&plan.Packed != 0 && h.claimed[content] {
		f, err := h.catalog.Store.Read(content)
		if err == nil {
			_, err = io.Copy(io.Discard, store.WithContext(ctx, f))
		}
		if err == nil {
			return true
		}
	}
	if h.final[content] {
		in &^= plan.Live // a running job must not be able to destroy what an earlier attempt left
	}
	return slices.ContainsFunc(h.places[content], func(p place) bool {
		return p.kind(h.catalog.Status(p.of.Run))&in != 0 && h.verifyPlace(ctx, p, false)
	})
}

// Recheck reads every local instance of some content, after a transfer of it has failed.
func (h *Holdings) Recheck(ctx context.Context, content store.Content) {
	for _, p := range h.places[content] {
		h.verifyPlace(ctx, p, true) // also stores its list of chunks again
	}
	h.Verify(ctx, content, plan.Packed)
}

func (h *Holdings) verifyPlace(ctx context.Context, p place, suspect bool) bool {
	f := h.open(p)
	if f == nil {
		return false
	}
	defer f.Close()
	if f.Fresh && !suspect {
		return h.makeDurable(p, f) == nil
	}
	return h.catalog.rehash(ctx, f) == nil && h.makeDurable(p, f) == nil
}

// makeDurable syncs a file that the job may not have synced, and the directories above it.
func (h *Holdings) makeDurable(p place, f *Plain) error {
	err := f.File.Sync()
	key := [2]string{snapshot.Key(p.of.Run), path.Dir(p.entry.Path)}
	if _, done := h.synced.Load(key); done || err != nil {
		return err
	}
	dir, name, err := h.catalog.Files.Locate(p.of.Run, p.entry.Path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err = dir.SyncParents(name); err == nil {
		h.synced.Store(key, true)
	}
	return err
}

// Vouch verifies content for a machine that wants to drop its own copy. It vouches for nothing
// unless it has the given snapshots, because only they make it retain the content.
func (c *Catalog) Vouch(ctx context.Context, experiment uint64, ids []snapshot.ID, contents []store.Content) ([]bool, error) {
	if err := c.Update(experiment, nil, nil); err != nil {
		return nil, err
	}
	h, err := c.Load(Scope{Experiment: experiment})
	if err != nil {
		return nil, err
	}
	verified := make([]bool, len(contents))
	for _, id := range ids {
		if snapshot.Best(h.Snapshots, id.Run, id.Label).Rev < id.Rev {
			return verified, nil
		}
	}
	for i, content := range contents {
		verified[i] = h.Verify(ctx, content, plan.Packed|plan.Spare|plan.Original|plan.Live)
	}
	return verified, nil
}

// RemoveSpare removes the files with some content from the directories of retired attempts. With
// exceptOne, it leaves those of the newest such attempt.
func (h *Holdings) RemoveSpare(content store.Content, exceptOne bool) (err error) {
	var spare []place
	for _, p := range h.places[content] {
		if p.kind(h.catalog.Status(p.of.Run)) != plan.Spare {
			continue
		}
		if f := h.open(p); f != nil { // first, because removing one name of a file changes its stamp
			spare = append(spare, p)
			f.Close()
		}
	}
	for _, p := range spare {
		if !exceptOne || p.of != spare[0].of {
			err = errors.Join(err, h.catalog.Files.Remove(p.of.Run, p.entry.Path))
		}
	}
	return err
}

// Sync makes the snapshots of an experiment durable. They are the only record of a file once it is
// removed from its directory.
func (c *Catalog) Sync(experiment uint64) error {
	err := atomicfile.SyncDir(c.runsDir())
	for _, sum := range c.Runs(experiment) {
		if f, oerr := os.Open(filepath.Join(c.runDir(sum.Run), slotFinal)); oerr == nil {
			err = errors.Join(err, f.Sync(), f.Close(), atomicfile.SyncDir(c.runDir(sum.Run)))
		}
	}
	return err
}

const (
	syncEvery = 10 * time.Second
	// scrubEvery is the time per pack, which covers a terabyte in twelve days.
	scrubEvery = time.Minute
)

// Run syncs and scrubs the store until ctx ends. Content that turns out to be missing or damaged is
// released, which makes other machines send it again.
func (c *Catalog) Run(ctx context.Context) error {
	pack := uint32(0)
	scrubbed := time.Time{}
	lost := int64(0)
	suspect := c.Store.Cut()
	for pause := time.Duration(0); c.Passes.Sleep(ctx, passes.ArchiveScrub, pause) == nil; pause = syncEvery {
		err := c.Store.Sync(nil)
		if time.Since(scrubbed) >= scrubEvery {
			next, serr := c.Store.Scrub(pack)
			if serr != nil {
				next = pack + 1
			}
			pack = next
			scrubbed = time.Now()
			err = errors.Join(err, serr)
		}
		if now := c.Store.Lost(); suspect || now != lost {
			lost = now
			suspect = false
			for _, experiment := range c.Experiments() {
				if ctx.Err() == nil {
					err = errors.Join(err, c.Update(experiment, nil, nil))
				}
			}
		}
		if err != nil {
			c.Logger.Warn("could not sync and check the archive", "error", err)
		}
		c.mu.Lock()
		clear(c.loaded)
		c.mu.Unlock()
	}
	return nil
}

// Recreate starts anew if somebody has removed the archive's directory.
func (c *Catalog) Recreate() error {
	if _, err := os.Stat(c.runsDir()); err == nil && !c.Store.Gone() {
		return nil
	}
	c.Logger.Warn("the archive was deleted; a new one will be filled from other machines", "directory", c.Dir)
	if err := c.makeDirs(); err != nil {
		return fmt.Errorf("recreate the archive: %w", err)
	}
	return c.Store.Renew()
}
