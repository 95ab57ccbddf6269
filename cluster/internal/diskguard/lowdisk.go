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

// DiskOf gives the last word of a node on its disk, also of one that is gone since.
func (g *Guard) DiskOf(id string) raftlog.DiskState {
	if id == g.ID {
		return g.Space.State()
	}
	if word := g.Gossip.Health.Last(id); word != nil && g.ReadDisk != nil {
		return g.ReadDisk(word)
	}
	return ""
}

// errNotBetter: no voter that answers has more room than this leader.
var errNotBetter = errors.New("no reachable voter has more free disk space")

// lowDiskPause is how long a leader on a low disk waits before it looks again for a voter with room, in looks at the voters.
const lowDiskPause = 10

// LeaveLowDisk hands leadership to a voter with room while this leader has little. It does not come back by itself: the
// next leader has room.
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

// successors lists the other voters that answer, those first that are furthest.
func (g *Guard) successors() []string {
	now, applied := time.Now(), map[string]uint64{}
	ids := slices.DeleteFunc(g.Raft.Voters(), func(id string) bool {
		m, _ := g.Gossip.Member(id)
		index, ago, known := g.Gossip.Health.Progress(id, now)
		applied[id] = index
		return id == g.ID || !m.Alive && (!known || ago >= voters.HeardLately)
	})
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(applied[b], applied[a]) })
	return ids
}
