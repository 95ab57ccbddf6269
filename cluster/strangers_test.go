package cluster

import (
	"bytes"
	"net"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/membership/gossiptest"
	"github.com/deveronica/cvlab/cluster/recovery"
)

// Anything from a sender without the cluster's gossip key is ignored, and the members are
// unaffected.
func TestGossipOfStrangersIsNotHeard(t *testing.T) {
	all := lab(t, 2)
	for _, m := range all {
		eventually(t, "all are alive", allAlive(m, 2))
	}
	stranger := newMachine(t, "stranger")
	stranger.start(found("other"))
	self := all[0]
	if err := stranger.member.gossip.Join(membership.Peer{ID: self.member.ID(), Gossip: self.gossip}); err == nil {
		t.Error("a node of another cluster exchanges its members with ours")
	}
	for _, kind := range []string{"udp", "tcp"} {
		for _, junk := range [][]byte{{}, {0}, []byte("GET / HTTP/1.1\r\n\r\n"), bytes.Repeat([]byte{9}, 1400), bytes.Repeat([]byte{0xff}, 60_000)} {
			c, err := net.Dial(kind, self.gossip)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = c.Write(junk) // the peer may have closed it already
			c.Close()
		}
	}
	self.member.PublishHealth([]byte("still here"))
	eventually(t, "the members hear each other", hears(all[1], self, "still here"))
	if _, known := self.member.gossip.Member(stranger.member.ID()); known || !allAlive(self, 2)() {
		t.Error("the stranger has become known, or a member was lost")
	}
}

// A non-voter cannot depose the leader, whatever log index and term it claims.
func TestAMemberWithoutAVoteUnseatsNobody(t *testing.T) {
	t.Parallel()
	all := tunedLab(t, 4, steady)
	leader, _ := leaderOf(t, all)
	waitVoters(t, leader, 3)
	votes := map[string]raft.Server{}
	for _, s := range leader.probe().GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			votes[string(s.ID)] = s
		}
	}
	var learner *machine
	for _, m := range all {
		if _, is := votes[m.member.ID()]; !is {
			learner = m
		}
	}
	term := func(m *machine) uint64 {
		n, err := strconv.ParseUint(m.probe().Stats()["term"], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for _, m := range all {
		eventually(t, "all know the leader and each other", func() bool {
			_, known := m.member.Leader()
			return known && len(m.member.raft.Servers()) == len(all)
		})
	}
	before := term(leader)
	trans := learner.probe().Transport
	far := before + 1_000_000
	from := learner.probe().Header()
	for _, s := range votes {
		var poll raft.RequestPreVoteResponse
		if err := trans.RequestPreVote(s.ID, s.Address, &raft.RequestPreVoteRequest{RPCHeader: from, Term: far, LastLogIndex: 1 << 40, LastLogTerm: far}, &poll); err != nil || poll.Granted {
			t.Errorf("%s answers a pre-vote with %+v, %v", s.ID, poll, err)
		}
		for _, transfer := range []bool{false, true} {
			ask := raft.RequestVoteRequest{RPCHeader: from, Term: far, LastLogIndex: 1 << 40, LastLogTerm: far, LeadershipTransfer: transfer}
			var answer raft.RequestVoteResponse
			if err := trans.RequestVote(s.ID, s.Address, &ask, &answer); err != nil || answer.Granted || answer.Term != before {
				t.Errorf("%s, asked with transfer %v in term %d: votes %v, in term %d, %v", s.ID, transfer, before, answer.Granted, answer.Term, err)
			}
		}
		if err := trans.TimeoutNow(s.ID, s.Address, &raft.TimeoutNowRequest{RPCHeader: from}, &raft.TimeoutNowResponse{}); err == nil {
			t.Errorf("%s stands for election at the word of a non-voter", s.ID)
		}
	}
	submit(t, leader, "afterwards")
	if now := term(leader); !leader.member.IsLeader() || now != before {
		t.Errorf("the leader leads: %v, in term %d, before %d", leader.member.IsLeader(), now, before)
	}
}

// steady lengthens the timeouts, so that a busy test machine does not cause elections.
func steady(t *Tuning) {
	t.Heartbeat = 2 * time.Second
	t.Lease = 2 * time.Second
	t.RPC = 5 * time.Second
}

func gossipTo(t *testing.T, m *machine) *gossiptest.Sender {
	f := m.member.file.Get()
	return gossiptest.Dial(t, m.gossip, f.ID, f.GossipKeys[0])
}

// A node responds to pings in order of arrival, so a skipped ping was dropped.
func TestGossipNeedsThePresentKeyAndLabel(t *testing.T) {
	m := newMachine(t, "solo")
	old := m.start(found("lab")).file.Get()
	submit(t, m, "before")
	if err := m.stop(); err != nil {
		t.Fatal(err)
	}
	r, err := recovery.PlanRecovery(t.Context(), recovery.RecoverOptions{Dir: m.dir, Identity: m.id, Logger: testLog(t, m.name)})
	if err == nil {
		_, err = r.Carry(time.Now()) // replaces the gossip key
	}
	if err != nil {
		t.Fatal(err)
	}
	key := m.start(again).file.Get().GossipKeys[0]
	s := gossipTo(t, m)
	s.Send(s.Compressed(s.Ping(1), 1<<10))
	if got := s.NextAck(); got != 1 {
		t.Fatalf("a member's compressed ping is answered with %d", got)
	}
	bomb := s.Compressed(s.Ping(2), 40<<20)
	for _, c := range []struct {
		name, label string
		key         []byte
	}{
		{"no key", old.ID, nil},
		{"another key", old.ID, bytes.Repeat([]byte{7}, len(key))},
		{"the key from before the recovery", old.ID, old.GossipKeys[0]},
		{"another label", "other", key},
	} {
		s.SendAs(c.label, c.key, s.Ping(2))
		s.SendAs(c.label, c.key, bomb)
		s.Send(s.Ping(3))
		if s.NextAck() != 3 {
			t.Fatalf("a packet with %s is answered", c.name)
		}
	}
}

// A holder of the gossip key can claim a false address for a voter, in a way that the voter cannot
// refute. The voter remains reachable.
func TestAFalseAddressInGossipCutsNobodyOff(t *testing.T) {
	t.Parallel()
	all := tunedLab(t, 3, steady)
	leader, others := leaderOf(t, all)
	waitVoters(t, leader, 3)
	victim, liar := others[0], others[1]
	id := victim.member.ID()
	about := victim.member.location.DescribeSelf()
	about.Mesh = liar.addr
	s := gossipTo(t, leader)
	s.Send(s.Alive(id, victim.gossip, about))
	eventually(t, "the leader has heard the claim", func() bool { return leader.member.gossip.MeshOf(id) == liar.addr })

	leader.mesh.Cut(func(peer string, _, _ netip.Addr) bool { return peer == id })
	conn, err := leader.member.DialPeer(t.Context(), id, consensus.ProtocolLiveness)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if at := conn.RemoteAddr().String(); at != victim.addr {
		t.Errorf("the leader talks to %s, the voter is at %s", at, victim.addr)
	}
	number := submit(t, leader, "afterwards")
	eventually(t, "the voter has the next entry", func() bool { return victim.member.State().View().Experiment(number) != nil })
	if at := leader.member.State().View().Node(id).Mesh; at != victim.addr || !victim.member.raft.IsVoter() {
		t.Errorf("it is registered at %s, votes: %v", at, victim.member.raft.IsVoter())
	}
}

func TestANodeOverrulesAFalseReportInItsName(t *testing.T) {
	leader, others := leaderOf(t, lab(t, 2))
	victim := others[0]
	claim := victim.member.report(membership.KindReport, []byte("free"))
	claim.Seq += 1 << 40
	s := gossipTo(t, leader)
	s.Send(s.Report(claim))
	eventually(t, "the leader has heard the claim", hears(leader, victim, "free"))
	eventually(t, "the node's own word counts again", func() bool {
		victim.member.SendHealth([]byte("busy"))
		return hears(leader, victim, "busy")()
	})
}
