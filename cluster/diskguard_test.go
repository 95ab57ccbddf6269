package cluster

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// calm makes elections by timers take longer than these tests wait for anything quick.
func calm(tuning *Tuning) {
	tuning.Heartbeat, tuning.Lease, tuning.RPC = 5*time.Second, 2*time.Second, 5*time.Second
	tuning.SlowDisk, tuning.DeadDisk = time.Second, time.Hour
}

// noElectionTimer makes the election timer outlast a proposal, so a submission that succeeds after
// a fault shows that the leader was replaced without it.
func noElectionTimer(tuning *Tuning) {
	calm(tuning)
	tuning.Heartbeat, tuning.Lease = 2*proposeLimit, 2*proposeLimit
	// Without the timer nothing resolves a split vote, so the first candidate needs a head start
	// that also suffices on a busy machine.
	tuning.SuccessionStep = 2 * time.Second
}

// ended waits for Run to end by itself and gives its error.
func (m *machine) ended() error {
	m.t.Helper()
	ended := make(chan struct{})
	m.watch.Go(func() { m.group.Wait(); close(ended) })
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		m.t.Fatalf("%s did not end", m.name)
	}
	m.group = nil
	return m.err
}

func votingLab(t *testing.T, tune func(*Tuning)) (leader *machine, followers []*machine) {
	t.Helper()
	all := tunedLab(t, 3, tune)
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	for _, m := range all {
		submit(t, m, m.name)
	}
	leader, followers = leaderOf(t, all)
	eventually(t, "all logs are equal", func() bool {
		last := leader.member.raft.LastIndex()
		return followers[0].member.raft.LastIndex() == last && followers[1].member.raft.LastIndex() == last
	})
	return leader, followers
}

func TestALeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, noElectionTimer)
	release := leader.disk.Hang()
	defer release()
	// This write lies in the leader's hung log; its key lets it be asked again from the next leader.
	n := submit(t, followers[0], "while the disk hangs")
	if again := submit(t, followers[1], "while the disk hangs"); again != n {
		t.Errorf("one key made experiments %d and %d", n, again)
	}
	if leader.member.IsLeader() {
		t.Error("it still takes itself for the leader")
	}
	submit(t, leader, "through the node whose disk hangs")
	release()
	submit(t, followers[0], "when it answers again")
	eventually(t, "it has caught up", func() bool {
		return leader.member.State().Index() == followers[0].member.State().Index()
	})
	eventually(t, "it relies on raft again", func() bool { return !leader.probe().HasSuccessor(leader.member.leader) })
}

// A slow disk completes a write now and then, while raft still has not learned of the new leader.
func TestSlowLeaderTransfersOnlyOnce(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, noElectionTimer)
	defer leader.disk.Hang()()
	submit(t, followers[0], "while the disk hangs")
	eventually(t, "it has a successor", func() bool { return !leader.member.IsLeader() })

	leader.disk.Hang()() // lets later writes pass, but not raft's
	watch := leader.member.raft.Log.Watch
	if err := watch.Set([]byte("another"), []byte("write")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the disk counts as slow again", func() bool {
		if leader.member.IsLeader() {
			t.Fatal("it took the leadership back")
		}
		op, _ := watch.Oldest(0)
		return op.Age > leader.member.guard.SlowDisk
	})
}

func TestANodeWhoseDiskIsDeadEnds(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) { calm(tuning); tuning.DeadDisk = 4 * time.Second })
	release := leader.disk.Hang()
	defer release()
	submit(t, followers[0], "while the disk hangs")
	if err := leader.ended(); !errors.Is(err, raftlog.ErrDiskHangs) || !strings.Contains(err.Error(), "raft.db") {
		t.Errorf("run ended with %v, want ErrDiskHangs and the file", err)
	}
	release()
	leader.start(again)
	submit(t, leader, "back")
}

func TestASuccessorIsNamedPastTheLoopThatHangs(t *testing.T) {
	t.Parallel()
	// Nothing closes here, so that no other way to a new leader is quicker than the timers.
	leader, followers := votingLab(t, func(tuning *Tuning) { noElectionTimer(tuning); tuning.SlowDisk = time.Hour })
	defer leader.disk.Hang()()
	leader.member.guard.PassOn(t.Context())
	submit(t, followers[0], "to the successor")
	if id, known := followers[1].member.Leader(); !known || id == leader.member.ID() {
		t.Error("the old leader is still taken for the leader")
	}
}

func TestAFollowerWhoseDiskHangsStopsAnswering(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) { calm(tuning); tuning.DeadDisk = time.Second })
	sick := followers[0]
	term := leader.member.Stats().Term
	release := sick.disk.Hang()
	defer release()
	submit(t, leader, "one of three is enough to miss")
	if err := sick.ended(); !errors.Is(err, raftlog.ErrDiskHangs) {
		t.Errorf("run ended with %v, want ErrDiskHangs", err)
	}
	submit(t, followers[1], "without it")
	release()
	sick.start(again)
	submit(t, sick, "with it")
	if now := leader.member.Stats(); !now.Leads || now.Term != term {
		t.Errorf("the leader was touched: %+v, its term was %d", now, term)
	}
}

func TestALeaderOnAFullDiskUsesItsReserveThenStops(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, func(*Tuning) {})
	// Only the log sees a full disk, so the next measurement would restore the reserve.
	if err := leader.passes.Hold(t.Context(), passes.DiskState); err != nil {
		t.Fatal(err)
	}
	leader.disk.Fail(syscall.ENOSPC)
	submit(t, leader, "from the reserve")
	if leader.member.Disk() != raftlog.DiskFull {
		t.Error("the reserve was not given up")
	}
	leader.disk.FailAll(syscall.ENOSPC)
	submit(t, followers[0], "when it is used up")
	if err := leader.ended(); !errors.Is(err, raftlog.ErrDiskFull) || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("run ended with %v, want ErrDiskFull", err)
	}
	for _, f := range followers {
		eventually(t, "the others know that its disk is full", func() bool { return f.member.diskOf(leader.member.ID()) == raftlog.DiskFull })
		if note := f.member.DiskNote(); note.String() != leader.name+" is out of disk space; free up space there" {
			t.Errorf("note %q", note)
		}
	}

	leader.passes.Release(passes.DiskState)
	leader.start(again)
	submit(t, leader, "back")
	eventually(t, "its disk has room again", func() bool { return followers[0].member.DiskNote().IsZero() || publish(leader) })
}

// publish is what the node does with every change.
func publish(m *machine) bool {
	m.member.PublishHealth([]byte(m.member.Disk()))
	return false
}

func TestAFollowerThatCannotWriteItsTermEndsInOrder(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, func(*Tuning) {})
	followers[0].disk.FailAll(syscall.EIO)
	if err := leader.stop(); err != nil { // hands over: the next term must be written by both
		t.Fatal(err)
	}
	if err := followers[0].ended(); !errors.Is(err, raftlog.ErrDiskFailed) || !errors.Is(err, syscall.EIO) {
		t.Errorf("run ended with %v, want ErrDiskFailed", err)
	}
	leader.start(again)
	submit(t, leader, "two of three")
}

func TestALeaderThatCommitsNothingSaysSoAndNamesWho(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) { calm(tuning) })
	var releases []func()
	for _, f := range followers {
		releases = append(releases, f.disk.Hang())
	}
	defer func() {
		for _, release := range releases {
			release()
		}
	}()
	start := time.Now()
	_, err := leader.member.Propose(t.Context(), submission("first"))
	trouble, ok := errors.AsType[*TroubleError](err)
	if !ok || !errors.Is(err, ErrUnknown) || errors.Is(err, ErrNotApplied) {
		t.Fatalf("the first write gave %v, want ErrUnknown", err)
	}
	for _, f := range followers {
		if !strings.Contains(trouble.Error(), f.name) {
			t.Errorf("%q does not name %s", trouble.Sentence, f.name)
		}
	}
	t.Logf("after %v: %v", time.Since(start), err)
	if !leader.member.IsLeader() {
		t.Error("the leader stepped down; then this test shows nothing")
	}
	before := leader.member.Stats().Last
	if _, err = leader.member.Propose(t.Context(), submission("second")); !errors.Is(err, ErrStalled) || !errors.Is(err, ErrNotApplied) {
		t.Errorf("the second write gave %v, want ErrStalled", err)
	}
	if _, err = followers[0].member.Propose(t.Context(), submission("third")); !errors.Is(err, ErrStalled) {
		t.Errorf("a write through a follower gave %v, want ErrStalled", err)
	}
	if err = leader.member.Barrier(t.Context()); !errors.Is(err, ErrStalled) {
		t.Errorf("a confirmed read gave %v, want ErrStalled", err)
	}
	if after := leader.member.Stats().Last; after != before {
		t.Errorf("refused writes were appended: the log grew from %d to %d", before, after)
	}
	if leader.member.Trouble().IsZero() {
		t.Error("the leader knows no trouble")
	}
	for _, release := range releases {
		release()
	}
	eventually(t, "changes are committed again", func() bool { return leader.member.Trouble().IsZero() })
	submit(t, followers[1], "first")
}

func TestNoExperimentsAreTakenWhileAMajorityHasNoRoom(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, func(*Tuning) {})
	first := submit(t, leader, "a repeat gets its answer")
	want := followers[0].name + " and " + followers[1].name + " are out of disk space; free up space there"
	if followers[0].name > followers[1].name {
		want = followers[1].name + " and " + followers[0].name + " are out of disk space; free up space there"
	}
	followers[0].member.PublishHealth([]byte(raftlog.DiskFull))
	submit(t, leader, "one may be full")
	followers[1].member.PublishHealth([]byte(raftlog.DiskFull))
	// The follower itself believes that it has room; the leader has heard both.
	for _, m := range []*machine{leader, followers[0]} {
		eventually(t, "a submission is refused", func() bool {
			_, err := m.member.Propose(t.Context(), submission(""))
			if err != nil && (!errors.Is(err, ErrNoRoom) || !errors.Is(err, ErrNotApplied) || err.Error() != want) {
				t.Fatalf("%s refused with %v, want %q", m.name, err, want)
			}
			return err != nil
		})
	}
	if again := submit(t, leader, "a repeat gets its answer"); again != first {
		t.Errorf("the repeat gave %d, the first %d", again, first)
	}
	if r, err := leader.member.Propose(t.Context(), fsm.Entry{By: "ana", Command: &fsm.Cancel{Experiments: []uint64{first}}}); err != nil || r.Refused() {
		t.Errorf("a cancel gave %+v, %v", r, err)
	}
	// They stop for it; who is left still says why.
	for _, f := range followers {
		f.kill()
	}
	eventually(t, "the leader steps down", func() bool { return !leader.member.IsLeader() })
	eventually(t, "nobody is known to lead", func() bool { _, known := leader.member.Leader(); return !known })
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
	defer cancel()
	_, err := leader.member.Propose(ctx, submission(""))
	if !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), want) || ctx.Err() != nil {
		t.Errorf("without a leader: %v, want ErrNoLeader and %q", err, want)
	}
	// Anything else waits for an election first, and says the same.
	_, err = leader.member.Propose(ctx, fsm.Entry{By: "ana", Command: &fsm.Cancel{Experiments: []uint64{first}}})
	if !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), want) || ctx.Err() != nil {
		t.Errorf("a cancel without a leader: %v, want ErrNoLeader and %q", err, want)
	}
}

func TestALeaderOnALowDiskHandsOver(t *testing.T) {
	all := []*machine{newMachine(t, "low"), newMachine(t, "m1"), newMachine(t, "m2")}
	all[0].start(func(o *Options) { found("lab")(o); o.Disk.Floor = 1 << 60 })
	token := newToken(t, all[0], 2)
	for _, m := range all[1:] {
		m.start(joining(all[0].addr, token))
	}
	for _, m := range all {
		waitVoters(t, m, 3)
	}
	if all[0].member.Disk() != raftlog.DiskLow {
		t.Fatalf("its disk is %q", all[0].member.Disk())
	}
	eventually(t, "another leads", func() bool {
		id, known := all[1].member.Leader()
		return known && id != all[0].member.ID()
	})
	submit(t, all[1], "a")
}

func TestProgressIsToldFromStandstill(t *testing.T) {
	const step = 500 * time.Millisecond
	run := func(p *progress, n int, commit uint64, waits bool) (stalled bool) {
		for range n {
			stalled = p.step(step, commit, waits)
		}
		return stalled
	}
	p := &progress{}
	if run(p, 1000, 7, false) {
		t.Error("an idle cluster is stalled")
	}
	if run(p, 7, 7, true) {
		t.Error("stalled after 3.5 s")
	}
	if !run(p, 1, 7, true) {
		t.Error("not stalled after 4 s")
	}
	if run(p, 1, 8, true) {
		t.Error("stalled although something was committed")
	}
}
