package catalog

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

// MeasureEvery is how long a measurement of the disk is used.
const MeasureEvery = 2 * time.Second

// Space applies the node's disk budget to the tiers of the archive. It is safe for concurrent use.
type Space struct {
	Catalog *Catalog
	Budget  *diskbudget.Budget
	// Limit is the size limit in bytes; 0 means none.
	Limit int64
	// Trees calls keep for the content of all code trees.
	Trees func(keep func(store.Content) error) error

	mu       sync.Mutex
	measured time.Time
	room     plan.Room
	used     int64
	excess   plan.Room
	// exhausted is until when each tier cannot gain room at the expense of lower ones.
	exhausted [plan.Tiers]time.Time
}

// Used returns the size of the archive in bytes.
func (sp *Space) Used() int64 {
	sp.Room()
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return sp.used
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

// Measure returns how many bytes each tier and those below it must give up, and whether pruning is
// worthwhile.
func (sp *Space) Measure() (excess plan.Room, prune bool) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.measure()
	return sp.excess, sp.Catalog.garbage.Load() > min(max(1<<20, sp.used/20), max(0, sp.room[plan.Bulk]))
}

// Exhausted records that evicting the tiers below one has not freed enough. Until the given time
// that tier gets only free space, or its copies would arrive and be evicted in turn.
func (sp *Space) Exhausted(tier plan.Tier, until time.Time) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.exhausted[tier] = until
	sp.measured = time.Time{}
}

// unusedBytes returns how many more bytes of a tier fit without evicting anything from the archive.
func (sp *Space) unusedBytes(tier plan.Tier) int64 {
	var free int64
	switch b := sp.Budget; tier {
	case plan.Extra:
		free = b.Room(diskbudget.Spare)
	case plan.Essential:
		free = b.Room(diskbudget.Record) + b.Offered(diskbudget.Cache)
	default:
		free = b.Room(diskbudget.Copy) + b.Offered(diskbudget.Cache)
	}
	return min(free, cmp.Or(sp.Limit, math.MaxInt64)-sp.used)
}

// measure updates the room, and the offer to the budget. Large files leave a twentieth of the
// archive's space, so that they are not evicted right away. Each tier may also take the space of
// those below it, as far as the disk stays above its floor.
func (sp *Space) measure() {
	c := sp.Catalog
	used, err := c.Store.Size()
	if err != nil {
		c.Logger.Warn("could not measure the archive's disk usage", "error", err)
		return
	}
	sp.measured = time.Now()
	sp.used = used + c.tailBytes()
	packed := plan.Room{plan.Important: used} // an estimate, while there is plenty of room
	if sp.unusedBytes(plan.Extra) < 3*sp.used {
		packed = plan.Room{}
		for _, experiment := range c.Experiments() {
			for tier, bytes := range c.Packed(experiment) {
				packed[tier] += bytes
			}
		}
	}
	var evictable plan.Room // below each tier
	lower := int64(0)
	for tier := range plan.Tiers {
		room := sp.unusedBytes(tier)
		sp.excess[tier] = -room
		if tier < plan.Essential {
			room -= max(0, min((sp.used+room)/20, 1<<30))
		}
		if time.Now().After(sp.exhausted[tier]) {
			evictable[tier] = min(lower, sp.used)
		}
		sp.room[tier] = min(room+evictable[tier], sp.Budget.Room(diskbudget.Run))
		lower += packed[tier]
	}
	sp.excess[plan.Extra] = max(sp.excess[plan.Bulk], min(sp.excess[plan.Extra], packed[plan.Extra]))
	sp.Budget.Offer(diskbudget.Spare, evictable[plan.Bulk])
	sp.Budget.Offer(diskbudget.Copy, max(0, evictable[plan.Essential]-evictable[plan.Bulk]))
}

// Wasted records that content was stored which no snapshot will refer to.
func (sp *Space) Wasted(bytes int64) { sp.Catalog.garbage.Add(bytes) }

// Prune frees the content that no snapshot retains and no code tree refers to.
func (sp *Space) Prune(ctx context.Context) error {
	c := sp.Catalog
	expected := c.garbage.Swap(0)
	freed, err := c.Store.Prune(ctx, func(keep func(store.Content) error) error {
		list, err := c.listDirs()
		if err != nil {
			return err
		}
		for _, run := range list {
			if err := c.keepRun(run, keep); err != nil {
				return err
			}
		}
		return sp.Trees(keep)
	})
	c.garbage.Add(max(0, expected-freed) / 2) // some of it may have been pinned
	sp.Measure()
	return err
}

func (c *Catalog) keepRun(run runs.Ref, keep func(store.Content) error) error {
	all, err := c.read(run)
	if err != nil {
		return err
	}
	own := c.Owns(run)
	for _, s := range all {
		for _, e := range s.Entries {
			switch {
			case !e.Dropped:
				err = keep(e.Content)
			case own && e.Content.List: // the list alone, which says how to send the original
				err = keep(store.Content{Digest: e.Content.Digest})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
