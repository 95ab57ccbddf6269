package diskguard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

// DiskOf returns the disk state that a node last reported, even if the node has since gone offline.
func (g *Guard) DiskOf(id string) raftlog.DiskState {
	if id == g.ID {
		return g.Space.State()
	}
	if word := g.Gossip.Health.Last(id); word != nil && g.ReadDisk != nil {
		return g.ReadDisk(word)
	}
	return ""
}

// errNotBetter means that no reachable voter has more free space than this leader.
var errNotBetter = errors.New("no reachable voter has more free disk space")

// lowDiskPause is how long a leader that is low on disk space waits before it looks again for a
// voter with free space, in units of Tuning.Balance.
const lowDiskPause = 10

// LeaveLowDisk transfers leadership to a voter with free space while this leader is low on it.
// Leadership does not return automatically, because the next leader has enough space.
func (g *Guard) LeaveLowDisk(ctx context.Context) error {
	for {
		changed := g.Space.Changed()
		var again <-chan time.Time
		if g.Space.State().Short() {
			again = time.After(lowDiskPause * g.Balance)
			if err := g.moveToRoom(ctx); err != nil && ctx.Err() == nil {
				g.Log.Info("disk space is low, but leadership could not be transferred", "error", err)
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

func (g *Guard) moveToRoom(ctx context.Context) error {
	for _, id := range g.successors() {
		if g.DiskOf(id).Short() {
			continue
		}
		g.Log.Info("disk space is low; transferring leadership", "to", id)
		g.handing.Store(true)
		defer g.handing.Store(false)
		return g.Raft.TransferTo(ctx, id)
	}
	return errNotBetter
}

// successors lists the other reachable voters, highest applied index first.
func (g *Guard) successors() []string {
	now := time.Now()
	applied := map[string]uint64{}
	ids := slices.DeleteFunc(g.Raft.Voters(), func(id string) bool {
		m, _ := g.Gossip.Member(id)
		index, ago, known := g.Gossip.Health.Progress(id, now)
		applied[id] = index
		return id == g.ID || (!m.Alive && (!known || ago >= voters.HeardLately))
	})
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(applied[b], applied[a]) })
	return ids
}
