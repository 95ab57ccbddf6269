package cluster

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/backoff"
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
)

// replayWork says how long an entry takes to apply, counted in small entries.
func replayWork(entry []byte, r fsm.Result) int64 {
	return int64(1 + len(entry)>>11 + len(r.Experiments)/16)
}

// keepReplayShort makes snapshots until ctx ends.
func (c core) keepReplayShort(ctx context.Context) error {
	for pause := snapshotLook; backoff.Sleep(ctx, pause) == nil; {
		pause = snapshotLook
		if c.replica.replayWork.Load() < mostReplay {
			continue
		}
		began := time.Now()
		if err := c.raft.await(ctx, c.raft.Snapshot()); err != nil {
			c.log.Debug("no snapshot was made", "error", err)
		}
		pause = max(snapshotLook, snapshotShare*time.Since(began))
	}
	return nil
}
