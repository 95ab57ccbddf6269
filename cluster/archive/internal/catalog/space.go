package catalog

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// MeasureEvery is how long a measurement of the disk is used.
const MeasureEvery = 2 * time.Second

// Space accounts for the disk space of the archive. It is safe for concurrent use.
type Space struct {
	Catalog *Catalog
	// Budget is the size limit in bytes; 0 means a fifth of the disk.
	Budget int64
	// Trees calls keep for the content of all code trees.
	Trees func(keep func(store.Content) error) error

	mu       sync.Mutex
	measured time.Time
	room     plan.Room
	used     int64
	excess   int64
	// exhausted is until when each tier cannot gain room at the expense of lower ones.
	exhausted [plan.Tiers]time.Time
}

// Room returns how many more bytes of each tier the archive accepts.
func (sp *Space) Room() plan.Room {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if time.Since(sp.measured) >= MeasureEvery {
		sp.measure()
	}
	return sp.room
}

// Take reserves room for content that is about to be stored, and reports whether there is enough.
func (sp *Space) Take(bytes int64, tier plan.Tier) bool {
	if sp.Room()[tier] < bytes {
		return false
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	for tier := range sp.room {
		sp.room[tier] -= bytes
	}
	return true
}

// Measure returns by how many bytes the archive exceeds its limit, and whether pruning is
// worthwhile.
func (sp *Space) Measure() (excess int64, prune bool) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.measure()
	return sp.excess, sp.Catalog.garbage.Load() > min(max(1<<20, sp.used/20), max(0, sp.room[plan.Extra]))
}

// Exhausted records that evicting the tiers below one has not freed enough. Until the given time
// that tier gets only free space, or its copies would arrive and be evicted in turn.
func (sp *Space) Exhausted(tier plan.Tier, until time.Time) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.exhausted[tier], sp.measured = until, time.Time{}
}

// measure updates the room. A twentieth of the disk stays free, and a twentieth of the limit is
// reserved for essential content. Each tier may also take the space of those below it.
func (sp *Space) measure() {
	c := sp.Catalog
	var disk unix.Statfs_t
	used, err := c.Store.Size()
	if err = errors.Join(err, unix.Statfs(c.Dir, &disk)); err != nil {
		c.Logger.Warn("could not measure the archive's disk usage", "error", err)
		return
	}
	used += c.tailBytes()
	size, free := int64(disk.Blocks)*disk.Bsize, int64(disk.Bavail)*disk.Bsize
	floor := min(size/20, 20<<30)
	limit := min(cmp.Or(sp.Budget, size/5), used+free-floor)
	sp.measured, sp.used, sp.excess = time.Now(), used, used-limit

	var packed plan.Room
	if used > limit/4 {
		for _, experiment := range c.Experiments() {
			for tier, bytes := range c.Packed(experiment) {
				packed[tier] += bytes
			}
		}
	}
	lower := int64(0)
	for tier := range plan.Tiers {
		room := limit - used
		if tier < plan.Essential {
			room -= max(0, min(limit/20, 1<<30))
		}
		if time.Now().After(sp.exhausted[tier]) {
			room = min(room+min(lower, used), free-floor/2)
		}
		sp.room[tier], lower = room, lower+packed[tier]
	}
}

// Wasted records that content was stored which no snapshot will refer to.
func (sp *Space) Wasted(bytes int64) { sp.Catalog.garbage.Add(bytes) }

// Prune frees the content that no snapshot retains and no code tree refers to.
func (sp *Space) Prune(ctx context.Context) error {
	c := sp.Catalog
	expected := c.garbage.Swap(0)
	freed, err := c.Store.Prune(ctx, func(keep func(store.Content) error) error {
		list, err := c.listDirs()
		for _, run := range list {
			err = cmp.Or(err, c.keepRun(run, keep))
		}
		return cmp.Or(err, sp.Trees(keep))
	})
	c.garbage.Add(max(0, expected-freed) / 2) // some of it may have been pinned
	sp.Measure()
	return err
}

func (c *Catalog) keepRun(run runs.Ref, keep func(store.Content) error) error {
	all, err := c.read(run)
	own := c.Owns(run)
	for _, s := range all {
		for _, e := range s.Entries {
			switch {
			case !e.Dropped:
				err = cmp.Or(err, keep(e.Content))
			case own && e.Content.List: // the list alone, which says how to send the original
				err = cmp.Or(err, keep(store.Content{Digest: e.Content.Digest}))
			}
		}
	}
	return err
}
