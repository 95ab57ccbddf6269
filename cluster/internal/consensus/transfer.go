package consensus

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// handOverLimit bounds how long a stopping leader waits for its successor.
const handOverLimit = 2 * time.Second

// transferLimit allows one of raft's leadership transfers per voter and term.
//
// A transfer that times out can leave a request in the queue of the voter's replication goroutine.
// A second one then blocks on that queue, and if the term ends meanwhile, raft rejects every write
// in all later terms of this server (hashicorp/raft#696).
type transferLimit struct {
	mu    sync.Mutex        // held during a transfer
	tried map[string]uint64 // the term of the last transfer to each voter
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
	best, progress := others[0], uint64(0)
	for _, id := range others {
		if f := c.follower(id); f.Reached && !f.Failed && f.Match >= progress {
			best, progress = id, f.Match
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
		return c.retryTransfer(servers[i])
	}
	err := c.await(ctx, c.raft.LeadershipTransferToServer(servers[i].ID, servers[i].Address))
	c.transfers.tried[id] = c.CurrentTerm() // read last: the transfer may be in a later term
	return err
}

// retryTransfer requests that a voter start an election, if it has the complete log. Unlike raft's
// transfer it does not pause writes, so a stuck voter blocks nothing.
func (c *Node) retryTransfer(to raft.Server) error {
	if c.raft.State() != raft.Leader {
		return raft.ErrNotLeader
	}
	if c.follower(string(to.ID)).Match < c.LastIndex() {
		return fmt.Errorf("transfer leadership: node %s has not caught up", to.ID)
	}
	return c.trans.askToStand(c.id, to)
}

// AskToStand asks the voter at hostport to start an election. It bypasses raft's main loop, so it
// works while that loop is blocked on the disk.
func (c *Node) AskToStand(id, hostport string) error {
	return c.trans.askToStand(c.id, raft.Server{ID: raft.ServerID(id), Address: address(id, hostport)})
}

func (c *Node) follower(id string) Contact { return c.Follower(id, true, time.Now()) }
