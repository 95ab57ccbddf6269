package consensus

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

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

// KeepReplayShort makes snapshots until ctx ends.
func (c *Node) KeepReplayShort(ctx context.Context) error {
	snapshotWhenDue(ctx, c.replica.replayWork.Load, func() {
		if err := c.await(ctx, c.raft.Snapshot()); err != nil {
			c.logger.Debug("could not take a snapshot", "error", err)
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

// SnapshotKeeping takes a snapshot, after which raft discards the log entries before an index.
func (c *Node) SnapshotKeeping(ctx context.Context, index uint64) error {
	config := c.raft.ReloadableConfig()
	usual := config.TrailingLogs
	config.TrailingLogs = max(c.raft.LastIndex(), index) - index + 1
	if err := c.raft.ReloadConfig(config); err != nil {
		return err
	}
	err := c.await(ctx, c.raft.Snapshot())
	config = c.raft.ReloadableConfig()
	config.TrailingLogs = usual
	return errors.Join(err, c.raft.ReloadConfig(config))
}

// ErrSuspect is why a leader with a suspect replica sends no snapshot.
var ErrSuspect = errors.New("this node's replica differs from the majority's")

// guardedSnapshots keeps a leader from sending its snapshots while its replica is suspect. A
// follower must still open the ones that it receives.
type guardedSnapshots struct {
	raft.SnapshotStore
	node *Node
}

// Open implements raft.SnapshotStore.
func (g guardedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if g.node.replica.Suspect.Load() && g.node.Leads() { // never suspect before raft runs
		return nil, nil, ErrSuspect
	}
	return g.SnapshotStore.Open(id)
}
