package capture

import (
	"context"
	"errors"
	"io"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// PackCaches moves the caches that an ended run has written into its datasets from its directory to
// the store. Every run of a sweep writes the same ones, and the store has equal content only once.
func (a *Archiver) PackCaches(ctx context.Context, final *snapshot.Snapshot) (err error) {
	for _, e := range final.Entries {
		if rundir.IsDatasetCache(e) {
			err = errors.Join(err, a.pack(ctx, final, e))
		}
	}
	return err
}

// pack does nothing if the file is gone or changed, or if the store has no room.
func (a *Archiver) pack(ctx context.Context, final *snapshot.Snapshot, e store.Entry) error {
	c, run := a.Catalog, final.Run
	f, err := c.Files.Open(run, e.Path)
	if err != nil {
		return nil //nolint:nilerr // it is packed already
	}
	defer f.Close()
	unlock, ok := c.Locks.TryDrop(run.Experiment) // a drop may rely on the file
	if !ok {
		return peer.ErrBusy
	}
	defer unlock()
	pins := c.Store.Pin()
	defer pins.Release()
	if !c.Store.Has(e.Content, pins) && !a.Space.Take(e.Content.Size, plan.Bulk) {
		return nil
	}
	if got, err := c.Store.Extend(ctx, store.Content{}, io.NewSectionReader(f, 0, f.Size), pins); err != nil || got != e.Content {
		return err
	}
	if err := c.Put(final); err != nil { // it now retains the content, durably
		return err
	}
	h, err := c.Load(catalog.Only(run))
	if err != nil || !h.Verify(ctx, e.Content, plan.Packed) {
		return err
	}
	return c.Files.Remove(run, e.Path)
}
