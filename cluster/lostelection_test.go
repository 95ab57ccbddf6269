package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestAnElectionIsLostWhenNoMajorityIsLeft(t *testing.T) {
	c, b := newVoteCount(), &raft.Server{ID: "b"}
	expect := func(story string, term uint64, voters int, refuser *raft.Server, lost bool) {
		t.Helper()
		if c.denied(term, voters, refuser); (len(c.lost) > 0) != lost {
			t.Fatalf("%s: lost is %v", story, !lost)
		}
		if lost {
			if e := <-c.lost; e.term != term || e.refuser != *b {
				t.Errorf("%s: %+v", story, e)
			}
		}
	}
	expect("of three, the old leader is gone", 2, 3, nil, false)
	expect("and the other one refuses", 2, 3, b, true)
	expect("of five, one refuses", 3, 5, b, false)
	expect("a late refusal from the term before", 2, 5, b, false)
	expect("the old leader is gone", 3, 5, nil, false)
	expect("and a third cannot be asked", 3, 5, nil, true)
	expect("a voter is cut off from the first", 4, 3, nil, false)
	expect("and from the second, so there is nobody to ask", 4, 3, nil, false)
}

func TestASuccessorWithAShorterLogLetsTheOtherVoterStand(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) {
		calm(tuning)
		tuning.SlowDisk, tuning.SuccessionStep = time.Hour, time.Hour
	})
	if turn, _ := turnOf(followers[0].member.ID(), leader.member.ID(), voters(leader.member.raft.servers())); turn != 0 {
		slices.Reverse(followers)
	}
	first, second := followers[0], followers[1]
	term := leader.member.raft.CurrentTerm()
	release := first.disk.Hang() // it gets one more message, and no other until that is written
	defer release()
	for i := range 20 {
		submit(t, leader, fmt.Sprint("with the second only ", i))
	}
	leader.kill()
	release()
	submit(t, second, "after the kill") // it gives up sooner than an election timer ends
	if now := second.member.raft.CurrentTerm(); !second.member.IsLeader() || now != term+2 {
		t.Errorf("the second leads: %v, %d terms later; want one lost election and one won", second.member.IsLeader(), now-term)
	}
}

func TestAVoteRequestReachesAVoterThatWasRestarted(t *testing.T) {
	t.Parallel()
	_, followers := votingLab(t, steady)
	from, to := followers[0].member, followers[1]
	ask := func() {
		t.Helper()
		request := &raft.RequestVoteRequest{RPCHeader: from.raft.trans.header(from.ID())} // of term 0, so it changes nothing
		if err := from.raft.trans.RequestVote(raft.ServerID(to.id.ID()), address(to.id.ID(), to.addr), request, &raft.RequestVoteResponse{}); err != nil {
			t.Fatal(err)
		}
	}
	ask() // its connection is kept
	if err := to.stop(); err != nil {
		t.Fatal(err)
	}
	to.start(again)
	ask()
}
