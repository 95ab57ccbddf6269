package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestASuccessorWithAShorterLogLetsTheOtherVoterStand(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) {
		calm(tuning)
		tuning.SlowDisk = time.Hour
		tuning.SuccessionStep = 2 * time.Second
	})
	// Voters stand in the order of their IDs.
	if followers[0].member.ID() > followers[1].member.ID() {
		slices.Reverse(followers)
	}
	first, second := followers[0], followers[1]
	term := leader.member.raft.CurrentTerm()
	release := first.disk.Hang() // receives one more message, then blocks on it
	defer release()
	for i := range 20 {
		submit(t, leader, fmt.Sprint("with the second only ", i))
	}
	leader.kill()
	release()
	eventually(t, "the second leads", second.member.IsLeader)
	submit(t, second, "after the kill")
	if now := second.member.raft.CurrentTerm(); !second.member.IsLeader() || now != term+2 {
		t.Errorf("the second leads: %v, %d terms later; want one lost election and one won", second.member.IsLeader(), now-term)
	}
}

func TestAVoteRequestReachesAVoterThatWasRestarted(t *testing.T) {
	t.Parallel()
	_, followers := votingLab(t, steady)
	from := followers[0].probe()
	to := followers[1]
	id, addr := to.server()
	ask := func() {
		t.Helper()
		// Term 0, so it changes nothing.
		request := &raft.RequestVoteRequest{RPCHeader: from.Header()}
		if err := from.Transport.RequestVote(id, addr, request, &raft.RequestVoteResponse{}); err != nil {
			t.Fatal(err)
		}
	}
	ask() // the connection is cached
	if err := to.stop(); err != nil {
		t.Fatal(err)
	}
	to.start(again)
	ask()
}
