package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/recovery"
)

// clone is a copy of a machine's disk on another machine.
func (m *machine) clone() *machine {
	m.t.Helper()
	c := newMachine(m.t, m.name)
	copyDir(m.t, m.dir, c.dir)
	return c
}

func TestACopyOfALiveNodeNeverOpensItsLog(t *testing.T) {
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	_, followers := leaderOf(t, all)
	original := followers[0]
	original.stop()
	copied := original.clone()
	original.start(again)
	if err := copied.tryStart(again); !errors.Is(err, ErrDuplicate) || !strings.Contains(err.Error(), "cvlab machine reset-identity") {
		t.Fatalf("the copy started: %v", err)
	}
	// Also when the original has moved since, and only the others know where it is.
	original.stop()
	original.addr, original.gossip = "127.0.0.1:0", "127.0.0.1:0"
	original.start(again)
	eventually(t, "the others know the new address", func() bool {
		for _, m := range all {
			if n := m.member.State().View().Node(original.member.ID()); n == nil || n.Mesh != original.addr {
				return false // whichever of them is asked
			}
		}
		return true
	})
	if err := copied.tryStart(again); !errors.Is(err, ErrDuplicate) || !strings.Contains(err.Error(), original.addr) {
		t.Fatalf("the copy started: %v", err)
	}
	// When the original is gone, the copy may be it.
	original.stop()
	copied.start(again)
	submit(t, copied, "as before")
}

func TestTwoMachinesWithOneKeyAreNoticedByAll(t *testing.T) {
	all := lab(t, 2)
	eventually(t, "the second is a server", func() bool { return len(all[0].member.raft.Servers()) == 2 })
	original := all[1]
	original.stop()
	copied := original.clone()
	// Both start at one moment, so that neither finds the other.
	both := func(o *Options) { o.trustDuplicates = true }
	original.start(both)
	copied.start(both)
	began := time.Now()
	for _, m := range []*machine{original, copied, all[0]} {
		eventually(t, m.name+" at "+m.addr+" raises the alarm", func() bool {
			p := m.member.Problems()
			return len(p) == 1 && strings.Contains(p[0].String(), original.addr) && strings.Contains(p[0].String(), copied.addr)
		})
	}
	t.Logf("noticed by all after %v", time.Since(began))
}

func TestANodeThatMovedIsNoTwin(t *testing.T) {
	all := lab(t, 2)
	eventually(t, "the second is a server", func() bool { return len(all[0].member.raft.Servers()) == 2 })
	moved := all[1]
	moved.kill()
	moved.addr, moved.gossip = "127.0.0.1:0", "127.0.0.1:0"
	moved.start(again)
	submit(t, moved, "a")
	eventually(t, "the first sees it at its new address", func() bool { return all[0].member.gossip.MeshOf(moved.member.ID()) == moved.addr })
	for _, m := range all {
		if p := m.member.Problems(); len(p) != 0 {
			t.Errorf("%s complains: %v", m.name, p)
		}
	}
}

// A disk was imaged after cvlab had run there once: each copy is a cluster of its own, with one key.
func TestACopyCannotJoinItsOriginal(t *testing.T) {
	first := newMachine(t, "first")
	first.start(found("lab"))
	_ = first.stop()
	copied := first.clone()
	first.start(again)
	second := newMachine(t, "second")
	second.start(joining(first.addr, newToken(t, first, 1)))
	if err := copied.tryStart(joining(first.addr, newToken(t, first, 1))); !errors.Is(err, ErrDuplicate) || !strings.Contains(err.Error(), "cvlab machine reset-identity") {
		t.Fatalf("with its own cluster it joins its original: %v", err)
	}
	if _, err := recovery.SetAsideCluster(copied.dir); err != nil {
		t.Fatal(err)
	}
	for _, peer := range []*machine{first, second} {
		err := copied.tryStart(joining(peer.addr, newToken(t, first, 1)))
		if err == nil || !strings.Contains(err.Error(), "cvlab machine reset-identity") {
			t.Fatalf("it joins through %s: %v", peer.name, err)
		}
	}
	if n := first.member.State().View().Node(first.member.ID()); n == nil || n.Mesh != first.addr {
		t.Errorf("the original is registered as %+v", n)
	}
}
