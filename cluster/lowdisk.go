package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
)

// Disk gives how much room this node's own data directory has.
func (g *diskGuard) Disk() raftlog.DiskState { return g.space.State() }

// DiskChanged gives a channel that is closed when Disk may have changed. Take it before Disk.
func (g *diskGuard) DiskChanged() <-chan struct{} { return g.space.Changed() }

// SyncTime gives how long this node's disk takes to make entries durable: 99 of 100 took no longer. It is 0 before the
// first.
func (g *diskGuard) SyncTime() time.Duration {
	p99, _ := g.raft.log.Watch.SyncTime()
	return p99
}

// diskOf gives the last word of a node on its disk, also of one that is gone since.
func (g *diskGuard) diskOf(id string) raftlog.DiskState {
	if id == g.id {
		return g.Disk()
	}
	if word := g.gossip.Health.Last(id); word != nil && g.readDisk != nil {
		return g.readDisk(word)
	}
	return ""
}

// errNotBetter: no voter that answers has more room than this leader.
var errNotBetter = errors.New("no voter that answers has more disk space")

// lowDiskPause is how long a leader on a low disk waits before it looks again for a voter with room, in looks at the voters.
const lowDiskPause = 10

// leaveLowDisk hands leadership to a voter with room while this leader has little. It does not come back by itself: the
// next leader has room.
func (g *diskGuard) leaveLowDisk(ctx context.Context) error {
	for {
		changed := g.DiskChanged()
		var again <-chan time.Time
		if g.Disk().Short() {
			again = time.After(lowDiskPause * g.tuning.Balance)
			if err := g.moveToRoom(ctx); err != nil && ctx.Err() == nil {
				g.log.Info("the disk is low, and leadership stays here", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-again:
		}
	}
}

func (g *diskGuard) moveToRoom(ctx context.Context) error {
	for _, id := range g.successors() {
		if g.diskOf(id).Short() {
			continue
		}
		g.log.Info("the disk is low; handing leadership over", "to", id)
		g.handing.Store(true)
		defer g.handing.Store(false)
		return g.raft.transferTo(ctx, id)
	}
	return errNotBetter
}

// successors lists the other voters that answer, those first that are furthest.
func (g *diskGuard) successors() []string {
	now, applied := time.Now(), map[string]uint64{}
	ids := slices.DeleteFunc(voters(g.raft.servers()), func(id string) bool {
		m, _ := g.gossip.Member(id)
		index, ago, known := g.gossip.Health.Progress(id, now)
		applied[id] = index
		return id == g.id || !m.Alive && (!known || ago >= heardLately)
	})
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(applied[b], applied[a]) })
	return ids
}
