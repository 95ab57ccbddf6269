package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
)

// Freshness is how far a node's replica can be believed now.
type Freshness int

const (
	// CatchingUp: there is a leader, or may be one in a moment, and the replica does not have everything yet that was committed
	// before the node heard of it.
	CatchingUp Freshness = iota
	// Fresh: the replica had all that, and has followed its leader since.
	Fresh
	// Stale: there is no leader. The replica is the last known state, and what others have committed since is not in it.
	Stale
	// Empty is Stale where nothing was ever known.
	Empty
)

// freshness is a Freshness that can be waited for. Safe for concurrent use.
type freshness struct {
	mu      sync.Mutex
	now     Freshness
	changed chan struct{}
	// at is when the replica was the newest state, for a time without a leader; zero if it never was.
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

// Age is how long ago this node's replica was the newest state; 0 on the leader.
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
		return 24 * time.Hour // nothing was ever known
	}
	return max(0, f.clock.Now().Sub(at))
}

// Freshness says how far this node's replica can be believed, and gives a channel that is closed when that changes.
func (f *freshnessTracker) Freshness() (now Freshness, changed <-chan struct{}) { return f.fresh.get() }

// keepFresh finds out whenever this node finds a leader, after its start or after a time without one, whether its replica has
// everything. It wakes only on news of a leader.
func (f *freshnessTracker) keepFresh(ctx context.Context) error {
	// After a power cut all machines start at once, and their first election takes longer than others.
	patience := time.Now().Add(2 * f.leader.WithoutLeader())
	stalled := false
	for {
		news := f.leader.Changed()
		now, _ := f.fresh.get()
		var again <-chan time.Time
		if _, led := f.leader.Leader(); !led {
			left := max(f.leader.WithoutLeader()-f.leader.Missing(time.Now()), time.Until(patience))
			if again = time.After(left); left <= 0 {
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
				f.clock.compareClocks(ctx) // who signs in here is judged by the cluster's time
				f.fresh.set(Fresh)
				continue
			}
			if stalled = errors.Is(err, ErrStalled); stalled {
				f.fresh.set(f.lastKnown()) // the leader itself cannot say what the newest state is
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

// retryFresh is how soon a leader is asked again that could not say what is committed.
const retryFresh = 200 * time.Millisecond

// lastKnown is what the replica is worth without a leader.
func (f *freshnessTracker) lastKnown() Freshness {
	if id, _, _ := f.replica.State.View().Cluster(); id == "" {
		return Empty
	}
	return Stale
}
