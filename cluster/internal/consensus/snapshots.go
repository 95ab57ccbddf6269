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

// Raft takes a snapshot after a fixed number of entries, but one entry may hold a sweep of 10,000
// experiments. The relevant measure is how long replaying the entries would take at startup.
const (
	// mostReplay is the amount of replayWork that triggers a snapshot: a quarter of a second on a
	// slow core.
	mostReplay = 1500
	// snapshotLook is how often the amount is checked.
	snapshotLook = 20 * time.Second
	// After a snapshot, the next one waits snapshotShare times as long as that snapshot took.
	snapshotShare = 30
	// A burst is more than burstWork within burstLook, about 1,500 submissions a second. A snapshot
	// waits for the burst to end, for at most burstLooks checks.
	burstWork, burstLook, burstLooks = 375, 500 * time.Millisecond, 10
)

// replayWork estimates the cost of applying an entry, in units of one small entry.
func replayWork(entry []byte, r fsm.Result) int64 {
	return int64(1 + len(entry)>>11 + len(r.Experiments)/16 + len(r.Group)/2)
}

// KeepReplayShort takes snapshots until ctx is done.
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

// waitForBurst waits for a burst of entries to end. A snapshot would slow the burst down and be
// outdated immediately.
func waitForBurst(ctx context.Context, work func() int64) error {
	for range burstLooks {
		before := work()
		if err := backoff.Sleep(ctx, burstLook); err != nil || work()-before <= burstWork {
			return err
		}
	}
	return nil
}

// SnapshotKeeping takes a snapshot, after which raft discards the log entries before index.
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

// ErrSuspect is returned when a leader with a suspect replica declines to send a snapshot.
var ErrSuspect = errors.New("this node's replica differs from the majority's")

// guardedSnapshots prevents a leader from sending its snapshots while its replica is suspect. A
// follower must still be able to open the ones that it receives.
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
