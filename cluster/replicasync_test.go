package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/replicasync"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/raftlog/raftlogtest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// manualMarks disables periodic marks, so that the test commits them itself.
func manualMarks(t *Tuning) { marksEvery(time.Hour)(t) }

func marksEvery(interval time.Duration) func(*Tuning) {
	return func(t *Tuning) {
		steady(t)
		t.CompareEvery = interval
	}
}

// corrupt changes the state of one replica, as a memory error or a wrong log entry would.
func corrupt(t *testing.T, m *machine, notes string) {
	t.Helper()
	if err := m.member.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	entry, err := fsm.Encode(fsm.Entry{By: "ana", Command: &fsm.Annotate{Experiments: []uint64{1}, Notes: &notes}})
	if err != nil {
		t.Fatal(err)
	}
	m.probe().Tamper(func(*uint64) {
		if result, err := m.member.State().Apply(m.member.State().Index(), entry); err != nil || result.Refused() {
			t.Fatalf("%+v, %v", result, err)
		}
	})
}

func savedStates(m *machine) []string {
	paths, _ := filepath.Glob(filepath.Join(m.dir, "diverged", "state-*")) // the pattern is valid
	return paths
}

func differsFile(m *machine) string { return filepath.Join(consensus.Dir(m.dir), "differs") }

func notesOf(m *machine) string { return m.member.State().View().Experiment(1).Notes }

func commitMark(t *testing.T, m *machine) {
	t.Helper()
	eventually(t, "a mark is committed", func() bool {
		_, err := m.member.Propose(t.Context(), fsm.Entry{By: m.member.id, Command: &fsm.Mark{}})
		return err == nil
	})
}

func waitReplica(t *testing.T, m *machine, state string) ReplicaCheck {
	t.Helper()
	var c ReplicaCheck
	eventually(t, fmt.Sprintf("the replica of %s is %s", m.name, state), func() bool {
		c = m.member.ReplicaCheck()
		return c.State == state
	})
	return c
}

func waitEqualReplicas(t *testing.T, all ...*machine) {
	t.Helper()
	eventually(t, "the replicas are equal", func() bool {
		first := all[0].member.State().View()
		return !slices.ContainsFunc(all, func(m *machine) bool {
			v := m.member.State().View()
			return v.Index() != first.Index() || v.Digest() != first.Digest()
		})
	})
}

func restartMachine(t *testing.T, m *machine, set func(*Options)) {
	t.Helper()
	if err := m.stop(); err != nil {
		t.Fatal(err)
	}
	m.start(set)
}

func takeSnapshot(t *testing.T, m *machine) {
	t.Helper()
	eventually(t, m.name+" has taken a snapshot", func() bool { return m.probe().Snapshot().Error() == nil })
}

func TestADifferingReplicaIsRepaired(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for _, role := range []string{"follower", "leader", "non-voter"} {
		t.Run(role, func(t *testing.T) {
			all := tunedLab(t, 4, manualMarks)
			for _, m := range all {
				waitVoters(t, m, 3)
				submit(t, m, m.name)
			}
			odd, others := leaderOf(t, all)
			if role != "leader" {
				odd = others[slices.IndexFunc(others, func(m *machine) bool { return m.member.raft.IsVoter() == (role == "follower") })]
			}
			term := odd.member.raft.CurrentTerm()
			corrupt(t, odd, "wrong")
			takeSnapshot(t, odd) // persist the difference
			commitMark(t, all[0])

			check := waitReplica(t, odd, ReplicaRepaired)
			if role == "leader" && odd.member.raft.CurrentTerm() == term {
				t.Error("the leader has not handed over")
			}
			files := savedStates(odd)
			if len(files) != 1 || !strings.Contains(check.Alert.String(), files[0]) || check.Matched.IsZero() {
				t.Fatalf("saved %v, and reports %+v", files, check)
			}
			data, err := os.ReadFile(files[0])
			saved := fsm.New()
			if err := errors.Join(err, saved.Restore(bytes.NewReader(data))); err != nil || saved.View().Experiment(1).Notes != "wrong" {
				t.Errorf("the saved state is not the one that differed: %v", err)
			}
			submit(t, odd, "after the repair")
			waitEqualReplicas(t, all...)

			restartMachine(t, odd, again)
			submit(t, odd, "after the restart")
			waitEqualReplicas(t, all...)
			if got := odd.member.ReplicaCheck(); got.State != ReplicaRepaired || notesOf(odd) != "" {
				t.Errorf("after a restart the replica is %s, with the notes %q", got.State, notesOf(odd))
			}
			if err := os.Remove(files[0]); err != nil {
				t.Fatal(err)
			}
			commitMark(t, odd)
			for _, m := range all {
				waitReplica(t, m, ReplicaOK)
			}
		})
	}
}

// The node crashed during a repair, with a wrong entry in its log. It resumes without waiting for
// the leader's next mark, and the entry is gone afterward.
func TestARepairResumesAndDropsTheWrongEntry(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, manualMarks)
	odd := followers[0]
	if _, err := odd.member.Propose(t.Context(), fsm.Entry{By: "ana", Command: &fsm.Annotate{Experiments: []uint64{1}, Notes: new("genuine")}}); err != nil {
		t.Fatal(err)
	}
	if err := odd.stop(); err != nil {
		t.Fatal(err)
	}
	log, err := raftlog.Open(raftlog.Options{Dir: consensus.Dir(odd.dir), Member: true, Logger: testLog(t, odd.name)})
	noError(t, err)
	wrong, err := raftlogtest.Forge(log.Entries, "genuine", "forged")
	noError(t, err, log.Close())
	if err := os.WriteFile(differsFile(odd), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	odd.start(again)
	waitReplica(t, odd, ReplicaRepaired)
	if first, err := odd.member.raft.Log.Entries.FirstIndex(); err != nil || first <= wrong {
		t.Errorf("the log starts at %d (%v), and still has the wrong entry %d", first, err, wrong)
	}
	restartMachine(t, odd, again)
	submit(t, odd, "after")
	waitEqualReplicas(t, leader, odd)
	if got := notesOf(odd); got != "genuine" {
		t.Errorf("the notes are %q", got)
	}
	if _, err := os.Stat(differsFile(odd)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the repair is not finished: %v", err)
	}
}

func TestWithoutAMajorityNothingIsRepaired(t *testing.T) {
	t.Parallel()
	disputedBy := func(t *testing.T, m *machine, notes string) {
		t.Helper()
		check := waitReplica(t, m, ReplicaDisputed)
		if check.Alert.IsZero() || notesOf(m) != notes || m.member.replica.Suspect.Load() || len(savedStates(m)) > 0 {
			t.Errorf("%s has the notes %q, want %q, and reports %+v", m.name, notesOf(m), notes, check)
		}
	}
	t.Run("all three differ", func(t *testing.T) {
		leader, followers := votingLab(t, manualMarks)
		all := append(followers, leader)
		for _, m := range all {
			corrupt(t, m, m.name)
		}
		commitMark(t, leader)
		for _, m := range all {
			disputedBy(t, m, m.name)
		}
	})
	t.Run("two nodes", func(t *testing.T) {
		all := tunedLab(t, 2, manualMarks)
		submit(t, all[1], "a")
		corrupt(t, all[0], "wrong")
		commitMark(t, all[0])
		disputedBy(t, all[1], "")
	})
	t.Run("until the third voter is back", func(t *testing.T) {
		leader, followers := votingLab(t, manualMarks)
		if err := followers[1].stop(); err != nil {
			t.Fatal(err)
		}
		corrupt(t, followers[0], "wrong")
		commitMark(t, leader)
		disputedBy(t, followers[0], "wrong")
		disputedBy(t, leader, "")
		followers[1].start(again)
		waitReplica(t, followers[0], ReplicaRepaired)
		waitReplica(t, leader, ReplicaOK)
	})
}

func TestARaiseIsAMark(t *testing.T) {
	t.Parallel()
	all := labOfBefore(t, time.Hour)
	_, followers := leaderOf(t, all)
	for _, m := range all {
		waitVoters(t, m, 3)
		submit(t, m, m.name)
	}
	corrupt(t, followers[0], "wrong")
	if err := all[0].member.raise(t.Context(), "ana", "k", fsm.Newest); err != nil {
		t.Fatal(err)
	}
	waitReplica(t, followers[0], ReplicaRepaired)
	waitEqualReplicas(t, all...)
}

// The leader's periodic marks find no difference under load, across restarts and leader changes, or
// on a node that starts from the leader's snapshot. They do find a real difference.
func TestReplicasAreComparedContinuously(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	often := marksEvery(400 * time.Millisecond)
	leader, all := votingLab(t, often)
	all = append(all, leader)
	submitted := 0
	compareUnderLoad := func() {
		t.Helper()
		began := time.Now()
		eventually(t, "all replicas have matched again", func() bool {
			submitted++
			submit(t, all[submitted%len(all)], fmt.Sprint("load ", submitted))
			return !slices.ContainsFunc(all, func(m *machine) bool { return !m.member.ReplicaCheck().Matched.After(began) })
		})
		for _, m := range all {
			if c := m.member.ReplicaCheck(); c.State == ReplicaDisputed || m.member.replica.Suspect.Load() || len(savedStates(m)) > 0 {
				t.Fatalf("false alarm on %s: %+v", m.name, c)
			}
		}
	}
	compareUnderLoad()
	takeSnapshot(t, leader)
	restartMachine(t, leader, again)
	compareUnderLoad()
	for _, m := range all {
		eventually(t, "the log is compacted", func() bool { return m.member.raft.SnapshotKeeping(t.Context(), m.member.State().Index()) == nil })
	}
	late := newMachine(t, "late")
	often(&late.tuning)
	late.start(joining(leader.addr, newToken(t, leader, 1)))
	all = append(all, late)
	compareUnderLoad()
	corrupt(t, late, "wrong")
	waitReplica(t, late, ReplicaRepaired)
}

// A replica that skips entries applies no marks, so it has no digest to compare.
func TestAReplicaThatMissesMarksIsOverdue(t *testing.T) {
	t.Parallel()
	_, followers := votingLab(t, marksEvery(200*time.Millisecond))
	followers[0].probe().Tamper(func(skipUpTo *uint64) { *skipUpTo = 1 << 40 })
	if c := waitReplica(t, followers[0], ReplicaOverdue); c.Alert.IsZero() {
		t.Error("there is no alert")
	}
}

func TestASuspectLeaderDoesNotSpreadItsState(t *testing.T) {
	t.Parallel()
	all := tunedLab(t, 2, manualMarks)
	leader := all[0].member
	follower := all[1].member
	submit(t, all[1], "a")
	for _, m := range all {
		takeSnapshot(t, m)
	}
	open := func(m *Member) error {
		list, err := m.raft.Log.Snapshots.List()
		if err != nil {
			t.Fatal(err)
		}
		_, r, err := m.raft.Log.Snapshots.Open(list[0].ID)
		if err != nil {
			return err
		}
		return r.Close()
	}
	// A follower of release e41a3922 sends this request.
	fetch := func() error {
		conn, err := follower.DialPeer(t.Context(), leader.id, replicasync.Protocol)
		if err != nil {
			return err
		}
		defer conn.Close()
		return errors.Join(mesh.WriteFrame(conn, map[string]int{"from": 1}), fsm.New().Restore(conn))
	}
	if err := errors.Join(open(leader), fetch()); err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		m.probe().ClearMarks() // or a match would clear the suspect flag
		m.member.replica.Suspect.Store(true)
	}
	if err := open(leader); !errors.Is(err, consensus.ErrSuspect) {
		t.Errorf("the leader opens its snapshot: %v", err)
	}
	if fetch() == nil {
		t.Error("the leader sends its state")
	}
	if err := open(follower); err != nil {
		t.Errorf("a follower cannot open a snapshot: %v", err)
	}
}
