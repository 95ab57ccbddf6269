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
	"github.com/deveronica/cvlab/cluster/runs"
)

// PackCaches moves the caches that an ended run has written into its datasets from its directory to
// the store. Every run of a sweep writes the same ones, and the store has equal content only once.
func (a *Archiver) PackCaches(ctx context.Context, final *snapshot.Snapshot) (failed error) {
	c := a.Catalog
	run := final.Run
	pins := c.Store.Pin()
	defer pins.Release()
	var packed []store.Entry
	for _, e := range final.Entries {
		if rundir.IsDatasetCache(e) && a.pack(ctx, run, e, pins) {
			packed = append(packed, e)
		}
	}
	if len(packed) == 0 {
		return nil
	}
	unlock, ok := c.Locks.TryDrop(run.Experiment) // a drop may rely on the files
	if !ok {
		return peer.ErrBusy
	}
	defer unlock()
	if err := c.Put(final); err != nil { // it now retains the content, durably
		return err
	}
	h, err := c.Load(catalog.Only(run))
	if err != nil {
		return err
	}
	for _, e := range packed {
		if h.Verify(ctx, e.Content, plan.Packed) {
			failed = errors.Join(failed, c.Files.Remove(run, e.Path))
		}
	}
	return failed
}

// pack reads a file into the store, and reports whether it has. A file simply stays if it has
// changed, cannot be read or finds no room.
func (a *Archiver) pack(ctx context.Context, run runs.Ref, e store.Entry, pins *store.Pins) bool {
	s := a.Catalog.Store
	f, err := a.Catalog.Files.Open(run, e.Path)
	if err != nil { // it is packed already
		return false
	}
	defer f.Close()
	if !s.Has(e.Content, pins) && !a.Space.Take(e.Content.Size, plan.Bulk) {
		return false
	}
	got, err := s.Extend(ctx, store.Content{}, io.NewSectionReader(f, 0, f.Size), pins)
	return err == nil && got == e.Content
}
