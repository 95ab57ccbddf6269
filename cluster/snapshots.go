package cluster

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
)

// Raft makes a snapshot after a number of entries, but one entry may hold a sweep of 10,000. What counts is how long a start would take to
// apply them again.
const (
	// mostReplay is after how much replayWork a snapshot is made: a quarter of a second on a slow core.
	mostReplay = 1500
	// snapshotLook is how often that is looked at.
	snapshotLook = 20 * time.Second
	// After a snapshot there is none for snapshotShare times as long as it took.
	snapshotShare = 30
	// A burst is more than burstWork in burstLook, about 1,500 submissions a second. A snapshot waits for its end, for burstLooks at most.
	burstWork, burstLook, burstLooks = 375, 500 * time.Millisecond, 10
)

// replayWork says how long an entry takes to apply, counted in small entries.
func replayWork(entry []byte, r fsm.Result) int64 {
	return int64(1 + len(entry)>>11 + len(r.Experiments)/16 + len(r.Group)/2)
}

// keepReplayShort makes snapshots until ctx ends.
func (c core) keepReplayShort(ctx context.Context) error {
	snapshotWhenDue(ctx, c.replica.replayWork.Load, func() {
		if err := c.raft.await(ctx, c.raft.Snapshot()); err != nil {
			c.log.Debug("no snapshot was made", "error", err)
		}
	})
	return nil
}

func snapshotWhenDue(ctx context.Context, work func() int64, snapshot func()) {
	for pause := snapshotLook; backoff.Sleep(ctx, pause) == nil; {
		pause = snapshotLook
		if work() >= mostReplay && waitForBurst(ctx, work) == nil {
			began := time.Now()
			snapshot()
			pause = max(snapshotLook, snapshotShare*time.Since(began))
		}
	}
}

// waitForBurst waits for the end of a burst of entries. A snapshot would slow them down, and be out of date at once.
func waitForBurst(ctx context.Context, work func() int64) error {
	for range burstLooks {
		before := work()
		if err := backoff.Sleep(ctx, burstLook); err != nil || work()-before <= burstWork {
			return err
		}
	}
	return nil
}
