package cluster

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

func submission(key string) fsm.Entry {
	return fsm.Entry{By: "ana", Key: key, Command: &fsm.Submit{Spec: fsm.Spec{
		Project: "p", Priority: fsm.Normal, Command: []string{"true"}, Device: fsm.Device{Kind: fsm.DeviceCPU},
	}}}
}

func TestAFoundedClusterKeepsWhatItAcknowledged(t *testing.T) {
	m := newMachine(t, "solo")
	member := m.start(found("lab"))
	if got := submit(t, m, "a"); got != 1 {
		t.Fatalf("first experiment has number %d, want 1", got)
	}
	id, name := member.ClusterID(), member.Name()
	if id == "" || name != "lab" {
		t.Fatalf("cluster %q named %q", id, name)
	}
	if err := m.stop(); err != nil {
		t.Fatalf("run ended with %v", err)
	}
	member = m.start(found("another name, which must be ignored"))
	if got := submit(t, m, "b"); got != 2 {
		t.Fatalf("after a restart the next experiment has number %d, want 2", got)
	}
	if got := submit(t, m, "a"); got != 1 {
		t.Fatalf("a repeated key gave experiment %d, want the first one's 1", got)
	}
	if member.ClusterID() != id || member.Name() != "lab" {
		t.Fatalf("after a restart the cluster is %q named %q", member.ClusterID(), member.Name())
	}
}

func TestAloneItLeadsAtOnce(t *testing.T) {
	m := newMachine(t, "solo")
	m.tuning.Heartbeat, m.tuning.Lease = time.Hour, time.Second // it cannot wait for its election timer
	m.start(found("lab"))
	submit(t, m, "a")
}

func TestADirectoryWithoutClusterIsRefused(t *testing.T) {
	m := newMachine(t, "lost")
	if err := m.tryStart(again); !errors.Is(err, ErrNoCluster) {
		t.Fatalf("open gave %v, want ErrNoCluster", err)
	}
}

func TestALostLogIsNotBootstrappedAgain(t *testing.T) {
	m := newMachine(t, "solo")
	m.start(found("lab"))
	submit(t, m, "a")
	m.stop()
	if err := os.RemoveAll(consensus.Dir(m.dir)); err != nil {
		t.Fatal(err)
	}
	err := m.tryStart(found("lab"))
	if !errors.Is(err, raftlog.ErrDamaged) || !strings.Contains(err.Error(), "cvlab admin recover") {
		t.Fatalf("open gave %v, want ErrDamaged with advice", err)
	}
}

func TestADamagedClusterFileIsRefusedWithAdvice(t *testing.T) {
	m := newMachine(t, "solo")
	m.start(found("lab"))
	m.stop()
	if err := os.WriteFile(m.member.file.Path, []byte(`{"format":1,"phase":"mem`), 0o600); err != nil {
		t.Fatal(err)
	}
	err := m.tryStart(found("lab"))
	if !errors.Is(err, raftlog.ErrDamaged) || !strings.Contains(err.Error(), "--as-new") {
		t.Fatalf("open gave %v, want ErrDamaged with advice", err)
	}
}

func TestThreeMachinesBecomeThreeVotersAndAnyTakesWrites(t *testing.T) {
	all := lab(t, 3)
	started := time.Now()
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	t.Logf("three voters after %v", time.Since(started))
	_, followers := leaderOf(t, all)
	for i, m := range followers {
		n := submit(t, m, m.name)
		// Read your own write: the follower's own replica has it already.
		if e := m.member.State().View().Experiment(n); e == nil {
			t.Fatalf("follower %d answered experiment %d before its own replica had it", i, n)
		}
	}
	for _, m := range all {
		eventually(t, "all replicas agree", func() bool {
			return m.member.State().View().Digest() == all[0].member.State().View().Digest()
		})
	}
	for _, member := range all[1].member.Members() {
		if member.Role != RoleVoter || !member.Registered || member.Name == "" {
			t.Errorf("member %+v", member)
		}
	}
}

func TestWritesOnAFollowerDoNotWaitForTheCommitTimer(t *testing.T) {
	// Followers hear of a commit with the next entry, or after this timer.
	all := tunedLab(t, 3, func(tuning *Tuning) { tuning.Commit = time.Hour })
	waitVoters(t, all[0], 3)
	_, followers := leaderOf(t, all)
	second := followers[0]
	for range 20 {
		if n := submit(t, second, ""); second.member.State().View().Experiment(n) == nil {
			t.Fatalf("the follower was not notified of the commit of experiment %d", n)
		}
	}
}

func TestAConfirmedReadSeesEveryEarlierAnswer(t *testing.T) {
	all := lab(t, 3)
	waitVoters(t, all[0], 3)
	leader, followers := leaderOf(t, all)
	for i := range 20 {
		n := submit(t, leader, "")
		f := followers[i%2]
		if err := f.member.Barrier(t.Context()); err != nil {
			t.Fatalf("barrier: %v", err)
		}
		if f.member.State().View().Experiment(n) == nil {
			t.Fatalf("read %d after a barrier does not show experiment %d", i, n)
		}
	}
}

func TestAKilledLeaderIsReplacedByProof(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	all := tunedLab(t, 3, noElectionTimer)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	leader, followers := leaderOf(t, all)
	for _, f := range followers {
		submit(t, f, f.name) // connections are warm, as in a cluster that works
	}
	hearsOf := func(m *machine) time.Duration {
		for _, h := range m.member.Health() {
			if h.Node == leader.member.ID() {
				return h.Heard
			}
		}
		return time.Hour
	}
	leader.member.PublishHealth([]byte("well"))
	eventually(t, "all have heard how the leader feels", func() bool {
		return hearsOf(followers[0]) < time.Second && hearsOf(followers[1]) < time.Second
	})
	leader.kill()
	submit(t, followers[0], "after the kill")
	submit(t, followers[1], "after the kill")
	next, _ := leaderOf(t, followers)
	if heard := hearsOf(next); heard < 3*time.Second {
		t.Errorf("the next leader takes the dead one for alive, heard %v ago: it would give it work", heard)
	}
}

func TestAStoppingLeaderHandsOver(t *testing.T) {
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	leader, followers := leaderOf(t, all)
	if err := leader.stop(); err != nil {
		t.Fatalf("run ended with %v", err)
	}
	// Only the successor is sure to know by now. Its request for votes may still be on its way.
	unaware := 0
	for _, m := range followers {
		if id, known := m.member.Leader(); known && id == leader.member.ID() {
			unaware++
		}
	}
	if unaware == len(followers) {
		t.Error("a stopped leader is still taken for the leader")
	}
	submit(t, followers[0], "next")
	leader.start(again)
	n := submit(t, leader, "back")
	if leader.member.State().View().Experiment(n) == nil {
		t.Error("the returned machine does not show its own write")
	}
	waitVoters(t, leader, 3) // SIGTERM changed no membership
}

func TestAnUnknownCommandStopsTheNode(t *testing.T) {
	m := newMachine(t, "solo")
	member := m.start(found("lab"))
	submit(t, m, "a")
	// As a leader of a newer version would commit it.
	unknown := m.probe().Apply([]byte(`{"kind":"from the future","at":"2026-01-01T00:00:00Z","body":{}}`), time.Second)
	_ = unknown.Error()
	<-member.replica.Broken()
	// The state of before: what the node itself had put into the log in front of the entry is among them.
	before := member.State().View().Digest()
	if at := member.State().Index(); at >= unknown.Index() {
		t.Errorf("the state is at %d, the entry that was not understood is %d", at, unknown.Index())
	}
	good, err := fsm.Encode(submission("c"))
	if err != nil {
		t.Fatal(err)
	}
	if a, _ := member.replica.Apply(&raft.Log{Index: unknown.Index() + 1, Data: good}).(consensus.Applied); !errors.Is(a.Err, fsm.ErrUnknownCommand) {
		t.Errorf("a stopped replica answered the next entry with %+v", a)
	}
	_, err = member.Commit(t.Context(), submission("b"))
	if !errors.Is(err, ErrNotApplied) {
		t.Errorf("a stopped replica answered a proposal with %v", err)
	}
	m.group.Wait()
	m.group = nil
	if !errors.Is(m.err, fsm.ErrUnknownCommand) || !strings.Contains(m.err.Error(), "upgrade") {
		t.Fatalf("run ended with %v, want the sentence of ErrUnknownCommand", m.err)
	}
	if member.State().View().Digest() != before {
		t.Error("the state changed after the entry that was not understood")
	}
	if _, err := member.replica.Snapshot(); err == nil {
		t.Error("a stopped replica gives a snapshot")
	}
	// And it stays so: the log holds the entry.
	if err := m.tryStart(again); err != nil {
		t.Fatalf("open: %v", err)
	}
	m.group.Wait()
	m.group = nil
	if !errors.Is(m.err, fsm.ErrUnknownCommand) {
		t.Fatalf("second run ended with %v", m.err)
	}
}

func TestTheLeaderRefusesWhatItDoesNotUnderstand(t *testing.T) {
	m := newMachine(t, "solo")
	member := m.start(found("lab"))
	submit(t, m, "a")
	a := member.answerForward(t.Context(), "somebody", forwardRequest{
		Op: opPropose, Hops: 1, Limit: 1000, Entry: []byte(`{"kind":"from the future","at":"2026-01-01T00:00:00Z","body":{}}`),
	})
	if !errors.Is(a.err(), ErrNotUnderstood) {
		t.Fatalf("answer %+v, want ErrNotUnderstood", a)
	}
	submit(t, m, "b")
}

func TestWithoutAMajorityNothingIsClaimed(t *testing.T) {
	t.Parallel()
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	leader, followers := leaderOf(t, all)
	followers[0].kill()
	followers[1].kill()
	ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
	defer cancel()
	_, err := leader.member.Propose(ctx, submission("alone"))
	if !errors.Is(err, ErrUnknown) {
		t.Errorf("the first write without a majority gave %v, want ErrUnknown: it lies in the leader's log", err)
	}
	eventually(t, "the leader has stepped down", func() bool { return !leader.member.IsLeader() })
	ctx, cancel = context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err = leader.member.Propose(ctx, submission("nobody leads")); !errors.Is(err, ErrNotApplied) {
		t.Errorf("a write without a leader gave %v, want ErrNotApplied", err)
	}
	// The majority returns; the repeat with the same key finds out what became of the first.
	followers[0].start(again)
	n := submit(t, followers[0], "alone")
	if again := submit(t, followers[0], "alone"); again != n {
		t.Errorf("one key made experiments %d and %d", n, again)
	}
}

func TestAVoterThatStaysAwayIsReplaced(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	all := tunedLab(t, 4, func(tuning *Tuning) { tuning.VoterAway = time.Second })
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	leader, followers := leaderOf(t, all)
	var gone, standby *machine
	for _, m := range followers {
		if m.member.raft.IsVoter() {
			gone = m
		} else {
			standby = m
		}
	}
	gone.kill()
	eventually(t, "the stand-by votes for the absent", func() bool {
		v := leader.member.raft.Voters()
		return len(v) == 3 && slices.Contains(v, standby.member.ID())
	})
	submit(t, standby, "a")
	gone.start(again)
	submit(t, gone, "back, without a vote")
	if gone.member.raft.IsVoter() {
		t.Error("the returned machine kept its vote")
	}
}

func TestAllKilledAndStartedAgainLoseNothing(t *testing.T) {
	t.Parallel()
	all := lab(t, 3)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	n := submit(t, all[1], "acknowledged")
	for _, m := range all {
		m.kill()
	}
	for _, m := range all {
		m.start(again) // each starts with an empty replica, and must let the others in all the same
	}
	if got := submit(t, all[2], "acknowledged"); got != n {
		t.Errorf("the acknowledged experiment %d is now %d", n, got)
	}
}
