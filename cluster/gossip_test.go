package cluster

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
)

func healthOf(m *machine, node string) (membership.Health, bool) {
	for _, h := range m.member.Health() {
		if h.Node == node {
			return h, true
		}
	}
	return membership.Health{}, false
}

func hears(m *machine, from *machine, payload string) func() bool {
	return func() bool {
		h, ok := healthOf(m, from.member.ID())
		return ok && string(h.Payload) == payload
	}
}

func allAlive(m *machine, n int) func() bool {
	return func() bool {
		alive := 0
		for _, member := range m.member.Members() {
			if member.Alive == Alive {
				alive++
			}
		}
		return alive == n
	}
}

func TestBeaconsReachTheLeaderAndChangesReachAll(t *testing.T) {
	all := lab(t, 3)
	for _, m := range all {
		eventually(t, "all are alive", allAlive(m, 3))
	}
	leader, followers := leaderOf(t, all)

	followers[0].member.SendHealth([]byte("gpu 0: 41 degrees"))
	eventually(t, "the leader hears the report", hears(leader, followers[0], "gpu 0: 41 degrees"))
	first, _ := healthOf(leader, followers[0].member.ID())
	if !first.Direct || first.Heard < 0 || first.Heard > 5*time.Second {
		t.Errorf("report %+v", first)
	}
	leader.member.SendHealth([]byte("mine"))
	if !hears(leader, leader, "mine")() {
		t.Error("the leader does not hear itself")
	}
	if hears(followers[1], followers[0], "gpu 0: 41 degrees")() {
		t.Error("a report went to a follower at once")
	}

	followers[0].member.PublishHealth([]byte("gpu 0 fell off the bus"))
	for _, m := range all {
		eventually(t, "all hear the change", hears(m, followers[0], "gpu 0 fell off the bus"))
	}
	large := strings.Repeat("x", 20_000) // beyond any packet
	followers[1].member.PublishHealth([]byte(large))
	for _, m := range all {
		eventually(t, "all hear the large change", hears(m, followers[1], large))
	}
	followers[1].member.SendHealth(bytes.Repeat([]byte("y"), 5000))
	eventually(t, "the leader hears the large report", hears(leader, followers[1], strings.Repeat("y", 5000)))
	followers[1].member.SendHealth(make([]byte, membership.MaxPayload+1))
	if h, _ := healthOf(followers[1], followers[1].member.ID()); len(h.Payload) > membership.MaxPayload {
		t.Error("a payload beyond the limit was taken")
	}
}

func TestALateComerLearnsTheStateOfAll(t *testing.T) {
	all := lab(t, 2)
	all[1].member.PublishHealth([]byte("busy"))
	eventually(t, "the first hears it", hears(all[0], all[1], "busy"))
	late := newMachine(t, "late")
	late.start(joining(all[0].addr, newToken(t, all[0], 1)))
	eventually(t, "the late comer hears it", hears(late, all[1], "busy"))
}

func TestAMemberForgottenByGossipIsFoundAgain(t *testing.T) {
	t.Parallel()
	all := []*machine{newMachine(t, "m0"), newMachine(t, "m1")}
	for _, m := range all {
		m.tuning.Gossip.ForgetDead = 300 * time.Millisecond
	}
	all[0].start(found("lab"))
	all[1].start(joining(all[0].addr, newToken(t, all[0], 1)))
	for _, m := range all {
		eventually(t, "both are alive", allAlive(m, 2))
	}
	all[1].kill()
	eventually(t, "it is missed", func() bool { return len(all[0].member.contacts.Missing()) == 1 })
	eventually(t, "it is dead for long enough to be forgotten", func() bool {
		m, _ := all[0].member.gossip.Member(all[1].member.ID())
		return !m.Alive && time.Since(m.Since) > 3*all[0].tuning.Gossip.ForgetDead
	})
	// It comes back deaf: it knows nobody, so only the others can find it.
	if err := all[1].open(again); err != nil {
		t.Fatal(err)
	}
	if err := all[1].member.file.Update(func(f *membership.ClusterFile) { f.Peers = nil }); err != nil {
		t.Fatal(err)
	}
	all[1].run()
	for _, m := range all {
		eventually(t, "both are alive again", allAlive(m, 2))
	}
}

func TestMetaAndReportsFitTheirPackets(t *testing.T) {
	m := newMachine(t, "solo")
	member := m.start(found("lab"))
	if n := len(member.gossip.NodeMeta(0)); n > 200 {
		t.Errorf("node meta has %d bytes", n)
	}
	// memberlist silently never sends a broadcast that does not fit: packet, label, encryption, compound header.
	size := len(member.report(membership.KindState, make([]byte, membership.BroadcastPayload)).Encode())
	if room := 1200 - 2 - (2 + len(member.ClusterID())) - 45 - 2 - 1; size > room {
		t.Errorf("the largest broadcast has %d bytes, a packet has room for %d", size, room)
	}
}
