package consensus

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// handOverLimit bounds how long a stopping leader waits for its successor.
const handOverLimit = 2 * time.Second

// transferPoll is the interval at which retryTransfer checks its progress.
const transferPoll = 2 * time.Millisecond

// transferGuard allows one of raft's leadership transfers per voter and term, and pauses writes
// during later attempts, which use retryTransfer.
//
// A transfer that times out can leave a request in the queue of the voter's replication goroutine.
// A second one then blocks on that queue, and if the term ends meanwhile, raft rejects every write
// in all later terms of this server (hashicorp/raft#696).
type transferGuard struct {
	mu    sync.Mutex        // held during a transfer
	tried map[string]uint64 // the term of the last transfer to each voter
	pause sync.RWMutex      // held by retryTransfer, and for reading while a write is enqueued
}

// HandOver transfers leadership to the most up-to-date voter, if this server leads and there is
// one.
func (c *Node) HandOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, handOverLimit)
	defer cancel()
	others := slices.DeleteFunc(c.Voters(), func(id string) bool { return id == c.id })
	if c.raft.State() != raft.Leader || len(others) == 0 {
		return nil
	}
	best := others[0]
	progress := uint64(0)
	for _, id := range others {
		if f := c.follower(id); f.Reached && !f.Failed && f.Match >= progress {
			best = id
			progress = f.Match
		}
	}
	return c.TransferTo(ctx, best)
}

// TransferTo transfers leadership to a voter. All transfers must go through it.
func (c *Node) TransferTo(ctx context.Context, id string) error {
	if !c.transfers.mu.TryLock() {
		return raft.ErrLeadershipTransferInProgress
	}
	defer c.transfers.mu.Unlock()
	servers := c.servers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	if i < 0 {
		return fmt.Errorf("transfer leadership: node %s is not a server", id)
	}
	if c.transfers.tried[id] == c.CurrentTerm() {
		return c.retryTransfer(ctx, servers[i])
	}
	err := c.await(ctx, c.raft.LeadershipTransferToServer(servers[i].ID, servers[i].Address))
	c.transfers.tried[id] = c.CurrentTerm() // read last: the transfer may be in a later term
	return err
}

// retryTransfer performs the steps of raft's transfer without the queue that can block. Writes
// pause only once the voter has caught up. If it gets stuck after that, they resume after about one
// election timeout.
func (c *Node) retryTransfer(ctx context.Context, to raft.Server) error {
	ctx, cancel := context.WithTimeout(ctx, c.timing.Heartbeat)
	defer cancel()
	if err := c.awaitCatchUp(ctx, to.ID); err != nil {
		return err
	}
	// Pause writes: if the voter lacked even one entry, it would depose this leader and then lose.
	c.transfers.pause.Lock()
	defer c.transfers.pause.Unlock()
	if err := c.await(ctx, c.raft.Barrier(untilDeadline(ctx, enqueueLimit))); err != nil {
		return fmt.Errorf("transfer leadership: flush queued writes: %w", err)
	}
	if err := c.awaitCatchUp(ctx, to.ID); err != nil {
		return err
	}
	if err := c.trans.askToStand(c.id, to); err != nil {
		return err
	}
	if err := poll(ctx, func() bool { return !c.Leads() }); err != nil {
		return fmt.Errorf("transfer leadership: node %s has not started an election: %w", to.ID, err)
	}
	return nil
}

// awaitCatchUp waits until a follower has all entries that are in the leader's log now.
func (c *Node) awaitCatchUp(ctx context.Context, id raft.ServerID) error {
	last := c.LastIndex()
	if err := poll(ctx, func() bool { return !c.Leads() || c.follower(string(id)).Match >= last }); err != nil {
		return fmt.Errorf("transfer leadership: node %s has not caught up: %w", id, err)
	}
	if !c.Leads() {
		return raft.ErrNotLeader
	}
	return nil
}

// poll waits until done returns true or ctx ends.
func poll(ctx context.Context, done func() bool) error {
	for !done() {
		if err := backoff.Sleep(ctx, transferPoll); err != nil {
			return err
		}
	}
	return nil
}

// unlessPaused calls enqueue, which passes a write to raft. During retryTransfer it rejects the
// write instead, as raft does during its own transfer. All writes must go through it.
func (t *transferGuard) unlessPaused(enqueue func()) error {
	if !t.pause.TryRLock() {
		return raft.ErrLeadershipTransferInProgress
	}
	defer t.pause.RUnlock()
	enqueue()
	return nil
}

// AskToStand asks the voter at hostport to start an election. It bypasses raft's main loop, so it
// works while that loop is blocked on the disk.
func (c *Node) AskToStand(id, hostport string) error {
	return c.trans.askToStand(c.id, raft.Server{ID: raft.ServerID(id), Address: address(id, hostport)})
}

func (c *Node) follower(id string) Contact { return c.Follower(id, true, time.Now()) }
