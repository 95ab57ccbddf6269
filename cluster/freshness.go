package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
)

// Freshness describes how up to date a node's replica is.
type Freshness int

const (
	// CatchingUp means that there is a leader, or may be one shortly, and the replica still lacks
	// entries that were committed before the node learned of that leader.
	CatchingUp Freshness = iota
	// Fresh means that the replica has caught up and has followed its leader since.
	Fresh
	// Stale means that there is no leader. The replica holds the last known state and lacks
	// anything that others have committed since.
	Stale
	// Empty is like Stale, but the replica has never held any state.
	Empty
)

// freshness holds a Freshness whose changes can be waited for. It is safe for concurrent use.
type freshness struct {
	mu      sync.Mutex
	now     Freshness
	changed chan struct{}
	// at is when the replica was last known to be current, for use while there is no leader. It is
	// zero if the replica never was.
	at time.Time
}

func newFreshness() *freshness { return &freshness{changed: make(chan struct{})} }

func (f *freshness) since(at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.at = at
}

func (f *freshness) asOf() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.at
}

func (f *freshness) get() (Freshness, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now, f.changed
}

func (f *freshness) set(now Freshness) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.now == now {
		return
	}
	f.now = now
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *freshness) isFresh() bool {
	now, _ := f.get()
	return now == Fresh
}

// freshnessTracker keeps a freshness up to date, and records it for the next start.
type freshnessTracker struct {
	fresh   *freshness
	replica *consensus.Replica
	raft    *consensus.Node
	leader  *consensus.Leadership
	clock   *clusterClock
	reads   *reads
}

// Age returns how long ago this node's replica was last known to be current. It is 0 on the leader.
func (f *freshnessTracker) Age() time.Duration {
	now, _ := f.fresh.get()
	if contact := f.leader.LastContact(); now == Fresh && contact >= 0 {
		return contact
	}
	at := f.fresh.asOf()
	if last := f.replica.State.View().Time(); last.After(at) {
		at = last
	}
	if at.IsZero() {
		return 24 * time.Hour // the replica has never held any state
	}
	return max(0, f.clock.Now().Sub(at))
}

// Freshness returns how up to date this node's replica is, and a channel that is closed when that
// changes.
func (f *freshnessTracker) Freshness() (now Freshness, changed <-chan struct{}) { return f.fresh.get() }

// keepFresh checks whether the replica has caught up each time this node finds a leader, after
// startup or after a period without one. It wakes only on leader changes.
func (f *freshnessTracker) keepFresh(ctx context.Context) error {
	// After a power cut all machines start simultaneously, and their first election takes longer
	// than usual.
	patience := time.Now().Add(2 * f.leader.WithoutLeader())
	stalled := false
	for {
		news := f.leader.Changed()
		now, _ := f.fresh.get()
		var again <-chan time.Time
		if _, led := f.leader.Leader(); !led {
			left := max(f.leader.WithoutLeader()-f.leader.Missing(time.Now()), time.Until(patience))
			again = time.After(left)
			if left <= 0 {
				if now == Fresh {
					f.fresh.since(f.clock.Now().Add(-f.leader.Missing(time.Now())))
				}
				f.fresh.set(f.lastKnown())
				again = nil
			}
			stalled = false
		} else if now != Fresh {
			if !stalled {
				f.fresh.set(CatchingUp)
			}
			err := f.reads.Barrier(ctx)
			if err == nil {
				f.clock.compareClocks(ctx) // sign-ins are checked against the cluster's time
				f.fresh.set(Fresh)
				continue
			}
			stalled = errors.Is(err, ErrStalled)
			if stalled {
				f.fresh.set(f.lastKnown()) // even the leader cannot confirm the latest state
			}
			again = time.After(retryFresh)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		case <-again:
		}
	}
}

// retryFresh is the delay before a retry when the leader could not confirm what is committed.
const retryFresh = 200 * time.Millisecond

// lastKnown returns the replica's freshness while there is no leader.
func (f *freshnessTracker) lastKnown() Freshness {
	if id, _, _ := f.replica.State.View().Cluster(); id == "" {
		return Empty
	}
	return Stale
}
