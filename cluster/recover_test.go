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
	"github.com/deveronica/cvlab/fsm"
)

func (m *machine) plan() *recovery.Recovery {
	m.t.Helper()
	r, err := recovery.PlanRecovery(m.t.Context(), recovery.RecoverOptions{Dir: m.dir, Identity: m.id, Name: m.name, Logger: testLog(m.t, m.name)})
	if err != nil {
		m.t.Fatalf("plan recovery of %s: %v", m.name, err)
	}
	return r
}

func (m *machine) recover() *recovery.Recovery {
	m.t.Helper()
	r := m.plan()
	if _, err := r.Carry(time.Now()); err != nil {
		m.t.Fatalf("recover %s: %v", m.name, err)
	}
	return r
}

func TestOneOfThreeGoesOnWhenTheOthersAreLost(t *testing.T) {
	t.Parallel()
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	for i := range 5 {
		submit(t, all[i%3], fmt.Sprint(i))
	}
	survivor, lost := all[2], all[:2]
	eventually(t, "the survivor knows it all", func() bool { return survivor.member.State().View().Experiment(5) != nil })
	for _, m := range lost {
		m.kill()
	}
	survivor.stop()
	r := survivor.recover()
	if len(r.Against) != 0 || len(r.Lost) != 0 || len(r.Peers) != 2 || r.Epoch != 2 || r.Time.IsZero() {
		t.Fatalf("the recovery was %+v", r)
	}
	survivor.start(again)
	if got := submit(t, survivor, "after"); got != 6 {
		t.Errorf("the next experiment has number %d, want 6", got)
	}
	if got := submit(t, survivor, "3"); got != 4 {
		t.Errorf("a repeat of an old request gave %d, want 4: the keys were lost", got)
	}
	if v := survivor.member.raft.Voters(); len(v) != 1 {
		t.Errorf("%d voters after a recovery, want 1", len(v))
	}
	if _, _, epoch := survivor.member.State().View().Cluster(); epoch != 2 {
		t.Errorf("the state is of epoch %d, want 2", epoch)
	}
	// As a new node it is welcome.
	reborn := newMachine(t, "reborn")
	reborn.start(joining(survivor.addr, newToken(t, survivor, 1)))
	submit(t, reborn, "through the new node")
}

func TestRecoveryIsRefusedWhileAnotherHasMore(t *testing.T) {
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	submit(t, all[0], "a")
	behind, ahead, third := all[0], all[1], all[2]
	behind.stop()
	submit(t, ahead, "b")
	// The others work: there is nothing to recover.
	r := behind.plan()
	if len(r.Against) == 0 || !strings.Contains(r.Against[0], "cvlab up") {
		t.Fatalf("nothing stands against a recovery beside a leader: %+v", r.Peers)
	}
	third.kill()
	eventually(t, "the one that is left has no leader", func() bool { _, known := ahead.member.Leader(); return !known })
	r = behind.plan()
	if len(r.Against) == 0 || !strings.Contains(r.Against[0], "has more") {
		t.Fatalf("nothing stands against a recovery with less: %+v %+v", r, r.Peers)
	}
	if _, err := r.Carry(time.Now()); !errors.Is(err, recovery.ErrRecoveryRefused) {
		t.Fatalf("it was carried out: %v", err)
	}
	if left, err := filepath.Glob(filepath.Join(behind.dir, "*damaged*")); err != nil || len(left) > 0 {
		t.Errorf("a refused recovery left %v", left)
	}
}

func TestALonelyNodeIsRecoveredFromWhatIsWhole(t *testing.T) {
	m := worn(t)
	last := m.member.raft.LastIndex()
	bulk(t, m, "lost", 3000)
	before := m.member.State().View()
	// The newest entry is lost below the checksums, and with it the newest snapshot.
	tail, err := m.disk.LastIndex()
	if err = errors.Join(err, m.disk.Store.DeleteRange(tail, tail)); err != nil {
		t.Fatal(err)
	}
	_ = m.stop()
	snapshots, err := filepath.Glob(filepath.Join(consensus.Dir(m.dir), "snapshots", "*", "state.bin"))
	if err != nil || len(snapshots) == 0 {
		t.Fatalf("snapshots %v, %v", snapshots, err)
	}
	if err := os.Truncate(snapshots[len(snapshots)-1], 10); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(m.dir, "cluster.json"), 50); err != nil {
		t.Fatal(err)
	}
	if err := m.tryStart(again); !errors.Is(err, raftlog.ErrDamaged) {
		t.Fatalf("start gave %v, want ErrDamaged", err)
	}
	r := m.recover()
	said := strings.Join(r.Lost, "\n")
	for _, want := range []string{"cluster.json", filepath.Base(filepath.Dir(snapshots[len(snapshots)-1])), fmt.Sprintf("entries %d to %d", tail, tail)} {
		if !strings.Contains(said, want) {
			t.Errorf("the plan does not say that %s is lost:\n%s", want, said)
		}
	}
	m.start(again)
	if id, name, _ := m.member.State().View().Cluster(); id == "" || name != "lab" || m.member.ClusterID() != id {
		t.Errorf("it came back as cluster %q, %q", id, name)
	}
	if before.Experiment(41) == nil || m.member.State().View().Experiment(41) == nil {
		t.Errorf("an experiment below entry %d was lost", last)
	}
	submit(t, m, "after")
}

func TestARecoveryThatIsCutShortIsFinished(t *testing.T) {
	m := newMachine(t, "solo")
	m.start(found("lab"))
	submit(t, m, "a")
	m.stop()
	r := m.plan()
	if err := r.Build(); err != nil {
		t.Fatal(err)
	}
	if _, err := raftlog.Quarantine(m.dir, time.Now(), "raft"); err != nil {
		t.Fatal(err)
	}
	// Power cut: the old log is away and the new one is not in its place.
	if err := m.tryStart(again); !errors.Is(err, raftlog.ErrDamaged) || !strings.Contains(err.Error(), "cvlab admin recover") {
		t.Fatalf("start gave %v", err)
	}
	r = m.recover()
	if r.Epoch != 2 {
		t.Errorf("the second try opens epoch %d, want 2", r.Epoch)
	}
	m.start(again)
	if _, _, epoch := m.member.State().View().Cluster(); epoch != 2 || mesh.NthEpoch(m.member.file.Get().Epoch) != 2 {
		t.Errorf("epoch %d in the state, %d in the file", epoch, m.member.file.Get().Epoch)
	}
	if got := submit(t, m, "a"); got != 1 {
		t.Errorf("the request before the recovery gives %d now", got)
	}
	m.stop()
	// The same cut, and nobody runs recover again: the node takes the epoch from the state.
	if err := m.member.file.Update(func(f *membership.ClusterFile) { f.Epoch = 1 }); err != nil {
		t.Fatal(err)
	}
	m.start(again)
	if e := mesh.NthEpoch(m.member.file.Get().Epoch); e != 2 {
		t.Errorf("the file says epoch %d after a start, want 2", e)
	}
}

func TestAKeyThatWasLostIsReplacedByRecovery(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "solo")
	m.start(found("lab"))
	submit(t, m, "a")
	m.stop()
	former := m.id.ID()
	if err := os.Remove(filepath.Join(m.dir, "identity.pem")); err != nil {
		t.Fatal(err)
	}
	if err := m.tryStart(again); !errors.Is(err, raftlog.ErrDamaged) { // it made a new key, and that is another node
		t.Fatalf("start gave %v, want ErrDamaged", err)
	}
	m.recover()
	m.start(again)
	if m.member.ID() == former || !m.member.o.Peers.IsMember(m.member.ID()) {
		t.Fatalf("it is %s, a member: %v", m.member.ID(), m.member.o.Peers.IsMember(m.member.ID()))
	}
	r, err := m.member.Propose(t.Context(), fsm.Entry{By: m.member.ID(), Command: &fsm.Remove{Node: former, Off: true}})
	if err != nil || r.Refused() {
		t.Fatalf("forget the former self: %+v, %v", r, err)
	}
}
