package cluster

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// goroutinesIn counts the goroutines of this process that are in a function.
func goroutinesIn(function string) int {
	stacks := make([]byte, 4<<20)
	return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), function)
}

func TestStandbysOfALargeCluster(t *testing.T) {
	all := tunedLab(t, largeCluster, func(tuning *Tuning) {
		tuning.Heartbeat, tuning.Lease, tuning.RPC, tuning.Commit, tuning.VoterAway = time.Second, time.Second, 3*time.Second, 250*time.Millisecond, time.Second
		tuning.Gossip.Probe, tuning.Gossip.Interval, tuning.Gossip.PushPull = 500*time.Millisecond, 200*time.Millisecond, 5*time.Second
	})
	waitVoters(t, all[0], maxVoters)
	patient := func(m *machine) bool { return m.member.raft.ReloadableConfig().HeartbeatTimeout > m.tuning.Heartbeat }
	rightRoles := func(all []*machine) func() bool {
		return func() bool {
			return !slices.ContainsFunc(all, func(m *machine) bool {
				return len(m.member.raft.servers()) < largeCluster || patient(m) == m.member.raft.isVoter()
			})
		}
	}
	eventually(t, "only stand-bys are patient", rightRoles(all))
	leader, others := leaderOf(t, all)
	var standby *machine
	eventually(t, "the leader lets entries gather for a stand-by", func() bool { // on a busy machine votes may still move
		i := slices.IndexFunc(others, func(m *machine) bool {
			return patient(m) && leader.member.raft.trans.standbys.pauseFor(raft.ServerID(m.member.ID())) > 0
		})
		standby = others[max(0, i)]
		return i >= 0
	})
	for i := range 3 {
		if id := submit(t, standby, fmt.Sprint("k", i)); standby.member.State().View().Experiment(id) == nil {
			t.Errorf("a stand-by does not have its own submission %d", id)
		}
	}
	eventually(t, "only voters watch the leader's process, or keep a connection for forwarding", func() bool {
		return goroutinesIn("cluster.serveLiveness(") == maxVoters-1 && goroutinesIn("(*proposals).serveForward(") < maxVoters
	})
	leader.kill()
	id := submit(t, standby, "after")
	eventually(t, "all have the next leader's entry", func() bool {
		return !slices.ContainsFunc(others, func(m *machine) bool { return m.member.State().View().Experiment(id) == nil })
	})
	eventually(t, "a stand-by has the vote", func() bool { return !slices.Contains(voters(standby.member.raft.servers()), leader.member.ID()) })
	eventually(t, "the new voter is patient no more", rightRoles(others))

	leader.addr = freeAddr(t)
	leader.start(again)
	eventually(t, "a server that is back at another address gets its entries", func() bool { return leader.member.State().View().Experiment(id) != nil })
}

func TestRecentLogsFollowTheLog(t *testing.T) {
	below := raft.NewInmemStore()
	r := &recentLogs{LogStore: below, grown: func(uint64) {}}
	store := func(index, term uint64, size int) {
		if err := r.StoreLog(&raft.Log{Index: index, Term: term, Data: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
	termAt := func(index uint64) uint64 {
		var l raft.Log
		if r.GetLog(index, &l) != nil || l.Index != index {
			return 0
		}
		return l.Term
	}
	for i := range uint64(recentEntries + 10) {
		store(i+1, 1, 10)
	}
	if len(r.entries) != recentEntries || termAt(1) != 1 || termAt(recentEntries+10) != 1 || termAt(recentEntries+11) != 0 {
		t.Errorf("%d entries are kept, or one is wrong", len(r.entries))
	}
	if err := r.DeleteRange(500, recentEntries+10); err != nil { // another leader has other entries there
		t.Fatal(err)
	}
	if store(500, 2, 10); termAt(500) != 2 || termAt(501) != 0 {
		t.Error("a deleted entry is still read")
	}
	if store(900, 3, 10); termAt(501) != 0 || termAt(900) != 3 {
		t.Error("an entry in the gap behind a snapshot is read")
	}
	for i := range uint64(4) {
		store(901+i, 3, recentBytes/2)
	}
	if r.bytes > recentBytes || termAt(901) != 3 {
		t.Errorf("%d bytes are kept", r.bytes)
	}
}
