package diskguard

import (
	"context"
	"errors"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
)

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
