package cluster

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

const (
	// knownTick is how often an unchanged replica is recorded as still current.
	knownTick = time.Minute
	// knownSync is how long after a change the record is synced and survives a power cut. It
	// survives a process exit after knownPause.
	knownSync = 5 * time.Second
	// knownPause is the delay that lets one write of the record cover many entries.
	knownPause = 50 * time.Millisecond
)

// noteKnown records the replica's applied index next to the log, so that this node can restore the
// state after a restart without a leader.
func (f *freshnessTracker) noteKnown(ctx context.Context) error {
	var sync <-chan time.Time
	noted := uint64(0)
	for {
		changed := f.replica.State.Changed()
		_, turned := f.Freshness()
		if index := f.note(); index != noted && sync == nil {
			noted = index
			sync = time.After(knownSync)
		}
		select {
		case <-ctx.Done():
			f.note()
			return nil
		case <-changed:
			f.note()                           // record the first change after idling immediately
			_ = backoff.Sleep(ctx, knownPause) // the next select handles cancellation
		case <-turned:
		case <-time.After(knownTick):
		case <-sync:
			sync = nil
			f.raft.Log.Flush()
		}
	}
}

// note records the applied index and returns it.
func (f *freshnessTracker) note() uint64 {
	v := f.replica.State.View()
	at := f.clock.Now()
	switch fresh, _ := f.Freshness(); {
	case v.Index() == 0:
		return 0
	case fresh != Fresh:
		at = v.Time() // it may also have been current later
	}
	// Entries that raft has delivered are in this node's own log. The state may be further ahead if
	// it was fetched from another node.
	index := f.replica.HandedOver()
	f.raft.Log.Last.NoteApplied(index, at)
	return index
}
