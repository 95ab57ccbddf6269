package diskguard

import (
	"context"
	"errors"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
)

// errPassedOn ends the waits for a leader's log once another node leads; who can repeat a change does so there.
var errPassedOn = errors.New("the leader's disk is slow, so leadership moved to another node")

// passOnSlow gives leadership to another voter because this leader's disk does not answer for now: writing a large checkpoint to a hard
// disk may take it many seconds. Raft's main loop waits for the disk and can hand nothing over, nor learn who leads. So this node
// remembers its successor, and sends there what it is asked, until raft knows more.
func (g *Guard) passOnSlow(ctx context.Context, op raftlog.Operation) {
	if op.ForElection() || g.handing.Load() {
		return // somebody else stands for election already
	}
	g.Log.Warn("the disk is slow; transferring leadership", "doing", op.Name, "for", op.Age.Round(100*time.Millisecond))
	to, ok := g.PassOn(ctx)
	if !ok {
		return // nobody can; then everybody waits for this disk
	}
	g.Leader.SetSuccessor(to)
	g.Interrupt(errPassedOn)
}

// diskAnswers forgets the successor: raft goes on and hears who leads. If it still leads itself, its successor was not elected.
func (g *Guard) diskAnswers() { g.Leader.ClearSuccessor() }
