// Package diskguard keeps one machine's disk from blocking the cluster. It moves leadership away
// from a slow or full disk, and stops a node whose disk has failed or whose log was deleted.
package diskguard

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

const (
	// watchTick is how often operations under way are looked at, and restTick how often it is
	// looked whether there are any. One look counts for a second at most: what a stopped or starved
	// process did not see is not the disk's fault.
	watchTick, restTick, longestTick = 250 * time.Millisecond, time.Second, time.Second
	// passOnLimit bounds how long a leader that must stop tries to name its successor.
	passOnLimit = time.Second
	// passOnPause lets a successor be elected before this node's connections close: their end makes
	// the next in line stand, too, and two who stand at once split the votes.
	passOnPause = 300 * time.Millisecond
	// slowSync is how long making an entry durable may take before people are told, slowSyncPause
	// how often.
	slowSync, slowSyncPause = 200 * time.Millisecond, 10 * time.Minute
	// slowSyncLeast is how many measurements make a picture.
	slowSyncLeast = 100
)

// Guard has other nodes lead, or ends this one, when its disk is slow, full, or does not answer.
type Guard struct {
	ID                          string
	Dir                         string // of the node's data
	Log                         *slog.Logger
	SlowDisk, DeadDisk, Balance time.Duration // see cluster.Tuning
	Space                       *raftlog.Space
	Mesh                        io.Closer
	Gossip                      *membership.Gossip
	File                        *membership.FileStore
	Raft                        *consensus.Node
	Leader                      *consensus.Leadership
	Resolve                     func(id string) (hostport string, ok bool)
	ReadDisk                    func(payload []byte) raftlog.DiskState // see cluster.Options.DiskOf

	Stop       func()            // makes the member reject further changes
	Interrupt  func(cause error) // fails the proposals that wait for this node's log
	SendHealth func()            // sends a final health report to all members
	Advise     func(error) error // adds advice to a raftlog.DamageError

	handing atomic.Bool // leadership is being handed to a voter with room
}

// WatchDisk has another node lead when an operation on the store takes long, and ends the member
// when it does not end, or a write has failed. Raft itself would go on: its heartbeats need no
// disk, so a leader would lead, and a follower answer, for ever without taking a single change.
func (g *Guard) WatchDisk(ctx context.Context) error {
	next := time.After(watchTick)
	longest := watchTick
	led := false
	last := time.Now()
	told := time.Time{}
	tried := time.Time{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.Raft.Log.Watch.Failed:
			return g.failStop(ctx, g.Raft.Log.Watch.Failure(), led)
		case now := <-next:
			led = g.Leader.IsLeader()
			op, any := g.Raft.Log.Watch.Oldest(min(now.Sub(last), longest))
			last = now
			next = time.After(watchTick)
			longest = longestTick
			if !any {
				next = time.After(restTick)
				longest = watchTick // what is found then may have begun just now
			}
			switch {
			case any && op.Age > g.DeadDisk:
				return g.failStop(ctx, g.Raft.Log.Watch.Hang(op), led)
			case any && op.Age > g.SlowDisk:
				if led && now.Sub(tried) > g.SlowDisk {
					tried = now
					g.passOnSlow(ctx, op)
				}
			case !any || !g.Raft.Leads():
				// A write that ended is not enough: raft may be in the next one, still unaware of
				// its successor, and a second transfer would end that successor's term.
				g.diskAnswers()
			}
			told = g.tellSlowDisk(now, told)
		}
	}
}

func (g *Guard) tellSlowDisk(now, told time.Time) time.Time {
	if p99, n := g.Raft.Log.Watch.SyncTime(); n >= slowSyncLeast && p99 > slowSync && now.Sub(told) > slowSyncPause {
		g.Log.Warn("disk syncs are slow, which delays every change", "p99", p99)
		return now
	}
	return told
}

// failStop cuts this node off from the others, so that none of them waits for it or counts on it,
// and gives the error that ends the node. It touches no disk. The process may be unable to end,
// with threads that hang in the kernel, so everything that others could still reach is closed here.
func (g *Guard) failStop(ctx context.Context, cause error, led bool) error {
	g.Log.Error("disk failure; this node is disconnecting from the cluster", "error", cause)
	g.Stop()
	if errors.Is(cause, raftlog.ErrDiskFull) {
		g.Space.Set(raftlog.DiskFull)
		g.SendHealth()
	}
	if led {
		if g.Raft.Log.Watch.ConcernsOthers() && !g.handing.Load() {
			g.PassOn(ctx)
		}
		select {
		case <-time.After(passOnPause):
		case <-ctx.Done():
		}
	}
	g.Raft.Abandon()
	if err := g.Mesh.Close(); err != nil {
		g.Log.Debug("close mesh", "error", err)
	}
	return cause
}

// PassOn names a successor by the message that raft's own leadership transfer ends with. The
// transfer itself passes through raft's main loop, which waits for the disk. Terms and votes decide
// as always.
func (g *Guard) PassOn(ctx context.Context) (to string, ok bool) {
	if leader, known := g.Leader.Leader(); known && leader != g.ID {
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, passOnLimit)
	defer cancel()
	for _, id := range g.successors() {
		hostport, ok := g.Resolve(id)
		if !ok || ctx.Err() != nil {
			continue
		}
		err := g.Raft.AskToStand(id, hostport)
		if err == nil {
			g.Log.Info("transferred leadership", "to", id)
			return id, true
		}
		g.Log.Info("could not transfer leadership", "to", id, "error", err)
	}
	return "", false
}

// errPassedOn aborts waits for a leader's log once another node leads. Callers that can retry a
// change do so on the new leader.
var errPassedOn = errors.New("the leader's disk is slow, so leadership moved to another node")

// passOnSlow transfers leadership to another voter because this leader's disk is temporarily
// unresponsive; writing a large checkpoint can occupy a hard disk for many seconds. Raft's main
// loop is blocked on the disk, so it can neither transfer leadership nor learn who leads. This node
// therefore records its successor and forwards requests there until raft catches up.
func (g *Guard) passOnSlow(ctx context.Context, op raftlog.Operation) {
	if op.ForElection() || g.handing.Load() {
		return // another node is already a candidate
	}
	g.Log.Warn("the disk is slow; transferring leadership", "doing", op.Name, "for", op.Age.Round(100*time.Millisecond))
	to, ok := g.PassOn(ctx)
	if !ok {
		return // no successor; the cluster waits for this disk
	}
	g.Leader.SetSuccessor(to)
	g.Interrupt(errPassedOn)
}

// diskAnswers clears the successor, since raft now resumes and learns who leads. If this node still
// leads, the successor was not elected.
func (g *Guard) diskAnswers() { g.Leader.ClearSuccessor() }
