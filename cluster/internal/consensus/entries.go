package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
)

// enqueueLimit is the timeout for enqueuing an operation in raft.
const enqueueLimit = 2 * time.Second

// Append submits an entry to the leader's log. The returned function waits until the entry is
// committed and applied here. After an error the entry may still take effect; see NotAppended.
func (c *Node) Append(ctx context.Context, data []byte) (wait func(context.Context) (Applied, error)) {
	var f raft.ApplyFuture
	if err := c.transfers.unlessPaused(func() { f = c.raft.Apply(data, untilDeadline(ctx, enqueueLimit)) }); err != nil {
		return func(context.Context) (Applied, error) { return Applied{}, err }
	}
	return func(ctx context.Context) (Applied, error) {
		if err := c.await(ctx, f); err != nil {
			return Applied{}, err
		}
		if c.at != nil {
			c.at(StepCommitted)
		}
		if a, ok := f.Response().(Applied); ok {
			return a, nil
		}
		return Applied{Err: errors.New("the replica returned no result")}, nil
	}
}

// untilDeadline caps limit at ctx's deadline. The result is always positive: raft takes no context,
// and treats 0 as no timeout.
func untilDeadline(ctx context.Context, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline))
	}
	return max(limit, time.Millisecond)
}

// NotAppended reports whether an error proves that the entry did not reach the log.
func NotAppended(err error) bool {
	return slices.ContainsFunc([]error{
		raft.ErrNotLeader, raft.ErrLeadershipTransferInProgress, raft.ErrEnqueueTimeout, raft.ErrAbortedByRestore,
	}, func(harmless error) bool { return errors.Is(err, harmless) })
}

// Barrier commits an entry that changes nothing, and waits until all earlier ones are applied.
func (c *Node) Barrier(ctx context.Context) error {
	return c.commit(ctx, func() raft.Future { return c.raft.Barrier(enqueueLimit) })
}

// commit enqueues one of raft's own entries and waits for the result.
func (c *Node) commit(ctx context.Context, enqueue func() raft.Future) error {
	var f raft.Future
	if err := c.transfers.unlessPaused(func() { f = enqueue() }); err != nil {
		return err
	}
	return c.await(ctx, f)
}

// Leads reports whether raft is in the leader state. Unlike Leadership.IsLeader, it ignores a
// successor that was named while the disk hangs.
func (c *Node) Leads() bool { return c.raft.State() == raft.Leader }

// CurrentTerm returns the latest term that this server has seen.
func (c *Node) CurrentTerm() uint64 { return c.raft.CurrentTerm() }

// CommitIndex returns the index of the latest entry that is known to be committed.
func (c *Node) CommitIndex() uint64 { return c.raft.CommitIndex() }

// AppliedIndex returns the index of the latest entry that raft has passed to the replica.
func (c *Node) AppliedIndex() uint64 { return c.raft.AppliedIndex() }

// FirstIndex returns the index of the oldest entry in the log, or 0 if the log is empty.
func (c *Node) FirstIndex() (uint64, error) { return c.Log.Entries.FirstIndex() }

// LastIndex returns the index of the latest entry, committed or not.
func (c *Node) LastIndex() uint64 { return c.raft.LastIndex() }

// LastTerm returns the term of the latest entry.
func (c *Node) LastTerm() (term uint64) {
	if _, err := fmt.Sscan(c.raft.Stats()["last_log_term"], &term); err != nil {
		return c.CurrentTerm() // never less than the entry's term
	}
	return term
}

// IsCommand reports whether an entry is for the state, as opposed to raft's own entries.
func IsCommand(l *raft.Log) bool { return l.Type == raft.LogCommand }

// CreateLog writes a new log in the given term into an empty directory. The log consists of a
// snapshot of v, whose last entry has lastTerm and whose only voter is the server id at hostport.
func CreateLog(dir, id, hostport string, term uint64, v fsm.View, index, lastTerm uint64) error {
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: address(id, hostport)}}}
	return raftlog.Create(dir, raftlog.Beginning{
		Term:     term,
		Snapshot: raft.SnapshotMeta{Index: index, Term: lastTerm, Configuration: alone},
		State:    snapshot{v}.Persist,
	})
}
