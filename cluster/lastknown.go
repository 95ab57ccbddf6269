package cluster

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

const (
	// knownTick is how often it is noted that the replica is still the newest state while nothing changes.
	knownTick = time.Minute
	// knownSync is how long after a change the note is on the disk, for a power cut; for the end of the process it is there after knownPause.
	knownSync = 5 * time.Second
	// knownPause lets one note serve many entries.
	knownPause = 50 * time.Millisecond
)

// noteKnown keeps beside the log how far the replica is, so that this node knows the state again after a start without a leader.
func (f *freshnessTracker) noteKnown(ctx context.Context) error {
	var sync <-chan time.Time
	noted := uint64(0)
	for {
		changed := f.replica.State.Changed()
		_, turned := f.Freshness()
		if index := f.note(); index != noted && sync == nil {
			noted, sync = index, time.After(knownSync)
		}
		select {
		case <-ctx.Done():
			f.note()
			return nil
		case <-changed:
			f.note()                           // the first change after a rest is noted at once
			_ = backoff.Sleep(ctx, knownPause) // the next select sees the end of ctx
		case <-turned:
		case <-time.After(knownTick):
		case <-sync:
			sync = nil
			f.raft.Log.Flush()
		}
	}
}

// note gives the index that it has noted.
func (f *freshnessTracker) note() uint64 {
	v, at := f.replica.State.View(), f.clock.Now()
	switch fresh, _ := f.Freshness(); {
	case v.Index() == 0:
		return 0
	case fresh != Fresh:
		at = v.Time() // it may have been the newest state later, too
	}
	// What raft has handed over is in this node's own log. The state may have more, if it was taken from another node.
	index := f.replica.HandedOver()
	f.raft.Log.Last.NoteApplied(index, at)
	return index
}
