package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/recovery"
)

// recovered returns three machines, of which the third was recovered alone while the other two were
// powered off.
func recovered(t *testing.T) (survivor *machine, old []*machine) {
	t.Helper()
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	for i := range 3 {
		submit(t, all[i], fmt.Sprint(i))
	}
	survivor, old = all[2], all[:2]
	eventually(t, "the survivor knows it all", func() bool { return survivor.member.State().View().Experiment(3) != nil })
	for _, m := range old {
		m.kill()
	}
	_ = survivor.stop()
	survivor.recover()
	return survivor, old
}

func TestAnOldMajorityGoesOnInTheRecoveredCluster(t *testing.T) {
	t.Parallel()
	survivor, old := recovered(t)
	survivor.start(again)
	submit(t, survivor, "after")
	// Power returns to two of the three voters, which elect their own leader.
	for _, m := range old {
		m.start(again)
	}
	for _, m := range old {
		if err := m.ended(); !errors.Is(err, ErrMovesOn) {
			t.Fatalf("%s ended with %v, want ErrMovesOn", m.name, err)
		}
		m.start(again)
	}
	waitVoters(t, survivor, 3)
	if got := submit(t, old[0], "together"); got != 5 {
		t.Errorf("the next experiment through an old machine has number %d, want 5", got)
	}
	if p := survivor.member.Problems(); len(p) > 0 {
		t.Errorf("problems %v", p)
	}
}

// While the recovered machine is offline, the old quorum continues and accepts submissions. These
// must not be lost silently.
func TestAnOldMajorityThatHasMoreStopsAndSaysSo(t *testing.T) {
	t.Parallel()
	survivor, old := recovered(t)
	for _, m := range old {
		m.start(again)
	}
	submit(t, old[0], "only here")
	survivor.start(again)
	for _, m := range old {
		err := m.ended()
		if !errors.Is(err, ErrOutdated) || errors.Is(err, ErrMovesOn) {
			t.Fatalf("%s ended with %v, want ErrOutdated", m.name, err)
		}
		for _, want := range []string{survivor.name, "1 change", "--as-new", survivor.addr} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s does not say %q: %v", m.name, want, err)
			}
		}
	}
	said := fmt.Sprint(survivor.member.Problems())
	for _, m := range old {
		if !strings.Contains(said, m.name) || !strings.Contains(said, "--as-new") {
			t.Errorf("the recovered side does not say what to do on %s: %s", m.name, said)
		}
	}
	if got := submit(t, survivor, "here"); got != 4 {
		t.Errorf("the next experiment has number %d, want 4", got)
	}
}

// Two users recover on two machines concurrently. The longer log wins, and the other machine
// continues in that cluster.
func TestOneOfTwoRecoveriesWins(t *testing.T) {
	t.Parallel()
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	submit(t, all[0], "a")
	for _, m := range all[1:] {
		eventually(t, "all know it", func() bool { return m.member.State().View().Experiment(1) != nil })
	}
	all[0].kill()
	loser, winner := all[1], all[2]
	_ = loser.stop()
	_ = winner.stop()
	for _, m := range []*machine{loser, winner} {
		m.recover()
	}
	number := func(m *machine) uint64 {
		f, err := recovery.OpenFile(m.dir)
		if err != nil {
			t.Fatal(err)
		}
		return f.Get().Epoch
	}
	if number(loser) > number(winner) {
		loser, winner = winner, loser
	}
	if number(loser) == number(winner) {
		t.Fatal("two recoveries have begun one epoch")
	}
	winner.start(again)
	loser.start(again)
	if err := loser.ended(); !errors.Is(err, ErrMovesOn) {
		t.Fatalf("the other one ended with %v, want ErrMovesOn", err)
	}
	loser.start(again)
	if got := submit(t, loser, "b"); got != 2 {
		t.Errorf("the next experiment has number %d, want 2", got)
	}
	if !winner.member.IsLeader() {
		t.Error("the winner does not lead")
	}
}

func TestAMoveThatIsCutShort(t *testing.T) {
	t.Parallel()
	survivor, old := recovered(t)
	m := old[0]
	const outdatedDir = "raft.outdated"
	move := func() error { return recovery.FinishMove(m.dir, m.member.file.Get(), time.Now()) }
	// The old log was set aside, but cluster.json still requires it, so it is restored.
	rename(t, m.dir, "raft", outdatedDir)
	if err := move(); err != nil {
		t.Fatal(err)
	}
	if have, err := raftlog.Exists(consensus.Dir(m.dir)); err != nil || !have {
		t.Fatalf("the log did not come back: %v", err)
	}
	// cluster.json belongs to the recovered cluster, so the node starts with an empty log.
	f, err := recovery.OpenFile(survivor.dir)
	if err != nil {
		t.Fatal(err)
	}
	survivor.start(again)
	rename(t, m.dir, "raft", outdatedDir)
	err = m.member.file.Update(func(c *membership.ClusterFile) {
		c.Phase = membership.PhaseJoined
		c.Epoch = f.Get().Epoch
		c.GossipKeys = f.Get().GossipKeys
		c.Peers = []membership.Peer{{ID: survivor.id.ID(), Mesh: survivor.addr, Gossip: survivor.gossip}}
	})
	if err != nil {
		t.Fatal(err)
	}
	m.start(again)
	submit(t, m, "through it")
	if _, err := os.Lstat(filepath.Join(m.dir, outdatedDir)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the old log lies in the way: %v", err)
	}
}

func rename(t *testing.T, dir, from, to string) {
	t.Helper()
	if err := os.Rename(filepath.Join(dir, from), filepath.Join(dir, to)); err != nil {
		t.Fatal(err)
	}
}

func TestEpochNumbers(t *testing.T) {
	ascending := []uint64{1, 2, mesh.EpochNumber(2, 5, "a"), mesh.EpochNumber(2, 6, "a"), mesh.EpochNumber(2, 1<<40, "a"), mesh.EpochNumber(3, 0, "a")}
	for i, e := range ascending[1:] {
		if e <= ascending[i] {
			t.Errorf("%d is not newer than %d", e, ascending[i])
		}
	}
	if got := mesh.NthEpoch(mesh.EpochNumber(3, 1<<40, "a")); got != 3 {
		t.Errorf("it is epoch %d, want 3", got)
	}
}
