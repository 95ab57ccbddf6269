package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// transferLimit allows one of raft's leadership transfers per voter and term.
//
// A transfer that times out can leave a request in the queue of the voter's replication goroutine.
// A second one then blocks on that queue, and if the term ends meanwhile, raft rejects every write
// in all later terms of this server (hashicorp/raft#696).
type transferLimit struct {
	mu    sync.Mutex        // held during a transfer
	tried map[string]uint64 // the term of the last transfer to each voter
}

// handOver transfers leadership to the most up-to-date voter, if this server leads and there is one.
func (c *consensus) handOver(ctx context.Context) error {
	others := slices.DeleteFunc(voters(c.servers()), func(id string) bool { return id == c.id })
	if c.State() != raft.Leader || len(others) == 0 {
		return nil
	}
	best, progress := others[0], uint64(0)
	for _, id := range others {
		if f := c.follower(id); f.Reached && !f.Failed && f.Match >= progress {
			best, progress = id, f.Match
		}
	}
	return c.transferTo(ctx, best)
}

// transferTo transfers leadership to a voter. All transfers must go through it.
func (c *consensus) transferTo(ctx context.Context, id string) error {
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
		return c.retryTransfer(servers[i])
	}
	err := c.await(ctx, c.LeadershipTransferToServer(servers[i].ID, servers[i].Address))
	c.transfers.tried[id] = c.CurrentTerm() // read last: raft may have started it in a later term
	return err
}

// retryTransfer asks a voter to stand for election if it has the whole log.
// Unlike raft's transfer it does not pause writes, so a stuck voter holds nobody up.
func (c *consensus) retryTransfer(to raft.Server) error {
	if c.State() != raft.Leader {
		return raft.ErrNotLeader
	}
	if c.follower(string(to.ID)).Match < c.LastIndex() {
		return fmt.Errorf("transfer leadership: node %s has not caught up", to.ID)
	}
	return c.trans.askToStand(c.id, to)
}

func (c *consensus) follower(id string) contact {
	return c.trans.followers.look(id, c.CurrentTerm(), true, time.Now())
}
