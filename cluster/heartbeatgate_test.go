package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestTheHeartbeatGateHoldsTheMainLoop(t *testing.T) {
	g := newHeartbeatGate()
	unexpected := func() bool { t.Error("a heartbeat passed the shut gate"); return true }
	_, retry := g.try(unexpected)
	shut := g.openUntil()
	select {
	case <-retry:
	default:
		t.Error("a waiting heartbeat was not woken")
	}
	handled, _ := g.try(func() bool {
		if g.mu.TryLock() {
			t.Error("the gate can shut between the check of a heartbeat and its handling")
			g.mu.Unlock()
		}
		return true
	})
	if !handled {
		t.Error("a heartbeat did not pass the open gate")
	}
	shut()
	g.try(unexpected)
}

func TestAFollowerOnAHungDiskTakesOnlyHeartbeatsOfItsTerm(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) { calm(tuning); tuning.RPC = time.Second })
	from, to := leader.member.raft, followers[0].member.raft
	release := followers[0].disk.Hang()
	defer release()
	submit(t, leader, "the follower waits for its disk")
	eventually(t, "the gate is open", func() bool {
		open, _ := to.trans.gate.try(func() bool { return true })
		return open
	})
	heartbeat := func(term uint64) (resp raft.AppendEntriesResponse, err error) {
		req := &raft.AppendEntriesRequest{RPCHeader: from.trans.header(from.id), Term: term}
		err = from.trans.NetworkTransport.AppendEntries(
			raft.ServerID(to.id), address(to.id, followers[0].addr), req, &resp)
		return resp, err
	}
	term := to.CurrentTerm()
	eventually(t, "a heartbeat of its term is acknowledged", func() bool {
		resp, err := heartbeat(term)
		return err == nil && resp.Success
	})
	if _, err := heartbeat(term + 1); err == nil {
		t.Error("a heartbeat of a later term was handled beside the main loop")
	}
	if _, id := to.LeaderWithID(); string(id) != from.id || to.CurrentTerm() != term {
		t.Errorf("the follower has leader %q in term %d, want no change", id, to.CurrentTerm())
	}
}
