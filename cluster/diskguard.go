package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

const (
	// watchTick is how often operations under way are looked at, and restTick how often it is looked whether there are any. One
	// look counts for a second at most: what a stopped or starved process did not see is not the disk's fault.
	watchTick, restTick, longestTick = 250 * time.Millisecond, time.Second, time.Second
	// passOnLimit bounds how long a leader that must end tries to name its successor, passOnTry one try.
	passOnLimit, passOnTry = time.Second, 500 * time.Millisecond
	// passOnPause lets a successor be elected before this node's connections close: their end makes the next in line stand,
	// too, and two who stand at once split the votes.
	passOnPause = 300 * time.Millisecond
	// slowSync is how long making an entry durable may take before people are told, slowSyncPause how often.
	slowSync, slowSyncPause = 200 * time.Millisecond, 10 * time.Minute
	// slowSyncLeast is how many measurements make a picture.
	slowSyncLeast = 100
)

// diskGuard has other nodes lead, or ends this one, when its disk is slow, full, or does not answer.
type diskGuard struct {
	core
	dir      string // of the node's data
	space    *raftlog.Space
	leader   *leadership
	location *location
	out      *outbox
	stall    *stall
	life     *life
	health   func() []byte                          // see Options.Health
	readDisk func(payload []byte) raftlog.DiskState // see Options.DiskOf
	handing  atomic.Bool                            // leadership is being handed to a voter with room
}

func (g *diskGuard) raftDir() string { return raftDir(g.dir) }

// watchDisk has another node lead when an operation on the store takes long, and ends the member when it does not end, or a write has
// failed. Raft itself would go on: its heartbeats need no disk, so a leader would lead, and a follower answer, for ever without
// taking a single change.
func (g *diskGuard) watchDisk(ctx context.Context) error {
	next, longest := time.After(watchTick), watchTick
	led, last, told, tried := false, time.Now(), time.Time{}, time.Time{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.raft.log.Watch.Failed:
			return g.failStop(ctx, g.raft.log.Watch.Failure(), led)
		case now := <-next:
			led = g.leader.IsLeader()
			op, any := g.raft.log.Watch.Oldest(min(now.Sub(last), longest))
			last = now
			if next, longest = time.After(watchTick), longestTick; !any {
				next, longest = time.After(restTick), watchTick // what is found then may have begun just now
			}
			switch {
			case any && op.Age > g.tuning.DeadDisk:
				return g.failStop(ctx, g.raft.log.Watch.Hang(op), led)
			case any && op.Age > g.tuning.SlowDisk:
				if led && now.Sub(tried) > g.tuning.SlowDisk {
					tried = now
					g.passOnSlow(ctx, op)
				}
			default:
				g.diskAnswers()
			}
			told = g.tellSlowDisk(now, told)
		}
	}
}

func (g *diskGuard) tellSlowDisk(now, told time.Time) time.Time {
	if p99, n := g.raft.log.Watch.SyncTime(); n >= slowSyncLeast && p99 > slowSync && now.Sub(told) > slowSyncPause {
		g.log.Warn("the disk is slow to make entries durable; every change waits for it", "p99", p99)
		return now
	}
	return told
}

// failStop cuts this node off from the others, so that none of them waits for it or counts on it, and gives the error
// that ends the node. It touches no disk. The process may be unable to end, with threads that hang in the kernel, so
// everything that others could still reach is closed here.
func (g *diskGuard) failStop(ctx context.Context, cause error, led bool) error {
	g.log.Error("this node stops taking part in the cluster", "error", cause)
	g.life.stop()
	if errors.Is(cause, raftlog.ErrDiskFull) {
		g.space.Set(raftlog.DiskFull)
		g.lastWord()
	}
	if led {
		if g.raft.log.Watch.ConcernsOthers() && !g.handing.Load() {
			g.passOn(ctx)
		}
		select {
		case <-time.After(passOnPause):
		case <-ctx.Done():
		}
	}
	g.raft.abandon()
	if err := g.mesh.Close(); err != nil {
		g.log.Debug("close mesh", "error", err)
	}
	return cause
}

// lastWord tells all nodes how this one feels, so that they can name it when it is gone.
func (g *diskGuard) lastWord() {
	if g.health == nil {
		return
	}
	r := g.out.report(membership.KindState, g.health())
	for n := range g.replica.state.View().Nodes() {
		g.out.send(n.ID, r)
	}
}

// passOn names a successor by the message that raft's own leadership transfer ends with. The transfer itself passes
// through raft's main loop, which waits for the disk. Terms and votes decide as always.
func (g *diskGuard) passOn(ctx context.Context) (to string, ok bool) {
	if leader, known := g.leader.Leader(); known && leader != g.id {
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, passOnLimit)
	defer cancel()
	for _, id := range g.successors() {
		hostport, ok := g.location.meshAddress(id)
		if !ok || ctx.Err() != nil {
			continue
		}
		err := g.raft.trans.askToStand(g.id, raft.Server{ID: raft.ServerID(id), Address: address(id, hostport)})
		if err == nil {
			g.log.Info("leadership was passed on", "to", id)
			return id, true
		}
		g.log.Info("leadership was not passed on", "to", id, "error", err)
	}
	return "", false
}

// bounded runs f and waits for it, but not beyond a limit: on a disk that hangs nothing ever ends. What has not ended by
// then is left to the end of the process.
func bounded(what string, limit time.Duration, f func() error) error {
	done := make(chan error, 1)
	var left sync.WaitGroup
	left.Go(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("%s: not done after %v; left as it is", what, limit)
	}
}
