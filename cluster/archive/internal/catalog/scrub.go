package catalog

import (
	"context"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// scrubBytes is how much of the run directories is read per scrubEvery: the size of a pack.
const scrubBytes = 64 << 20

// Scrub hashes the files of ended runs in turn, until ctx ends. It lowers the priority of its
// goroutine for good.
func (c *Catalog) Scrub(ctx context.Context) error {
	store.Quietly()
	defer c.saveScrub()
	pause := func() bool {
		if backoff.Sleep(ctx, scrubEvery) != nil {
			return false
		}
		c.saveScrub()
		return true
	}
	for pause() {
		var read int64
		c.ScrubOnce(ctx, func(size int64) {
			read += max(size, store.MinChunk)
			for read >= scrubBytes && pause() {
				read -= scrubBytes
			}
		})
	}
	return nil
}

// ScrubOnce completes the current pass of the scrub. It calls pace with the size of each file.
func (c *Catalog) ScrubOnce(ctx context.Context, pace func(size int64)) {
	experiments := c.Experiments()
	c.mu.Lock()
	first, _ := slices.BinarySearch(experiments, c.scrub.Next)
	c.mu.Unlock()
	for _, experiment := range experiments[first:] {
		c.scrubFrom(experiment)
		for _, sum := range c.Runs(experiment) {
			if !sum.Own || !sum.Ended {
				continue
			}
			if h, err := c.Load(Only(sum.Run)); err == nil {
				h.scrub(ctx, snapshot.Best(h.Snapshots, sum.Run, snapshot.Final), pace)
			}
		}
		if ctx.Err() != nil {
			return
		}
	}
	c.scrubFrom(0)
}

func (c *Catalog) scrubFrom(experiment uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scrub.Next = experiment
}

func (h *Holdings) scrub(ctx context.Context, s *snapshot.Snapshot, pace func(size int64)) {
	for i := 0; i < len(s.Entries) && ctx.Err() == nil; i++ {
		var size int64
		if f := h.openUntouched(place{of: s, entry: &s.Entries[i]}); f != nil {
			size = f.Size()
			_ = h.catalog.rehash(ctx, f) // it records the outcome
			if !f.Fresh {
				// Jobs have better uses for the page cache, and the next pass must reach the disk.
				_ = unix.Fadvise(int(f.File.Fd()), 0, 0, unix.FADV_DONTNEED)
			}
			f.Close()
		}
		pace(size)
	}
}
