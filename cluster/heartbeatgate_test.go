package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestAFollowerOnAHungDiskTakesOnlyHeartbeatsOfItsTerm(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) { calm(tuning); tuning.RPC = time.Second })
	from := leader.probe()
	to := followers[0].probe()
	release := followers[0].disk.Hang()
	defer release()
	submit(t, leader, "the follower waits for its disk")
	eventually(t, "the gate is open", to.GateOpen)
	heartbeat := func(term uint64) (resp raft.AppendEntriesResponse, err error) {
		req := &raft.AppendEntriesRequest{RPCHeader: from.Header(), Term: term}
		id, addr := followers[0].server()
		err = from.Transport.NetworkTransport.AppendEntries(id, addr, req, &resp)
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
	if _, id := to.LeaderWithID(); string(id) != leader.member.id || to.CurrentTerm() != term {
		t.Errorf("the follower has leader %q in term %d, want no change", id, to.CurrentTerm())
	}
}
