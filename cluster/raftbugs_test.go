package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// These tests reproduce faults of hashicorp/raft 1.7.3 that package consensus guards against.

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// snapshotWholeLog takes a snapshot, deletes all entries up to it, and returns its index.
func snapshotWholeLog(t *testing.T, m *machine) uint64 {
	t.Helper()
	config := m.probe().ReloadableConfig()
	config.TrailingLogs = 0
	noError(t, m.probe().ReloadConfig(config))
	taken := m.probe().Snapshot()
	noError(t, taken.Error())
	meta, content, err := taken.Open()
	noError(t, err)
	noError(t, content.Close())
	return meta.Index
}

func waitSameState(t *testing.T, a, b *machine) {
	t.Helper()
	eventually(t, a.name+" and "+b.name+" have the same state", func() bool {
		return a.member.State().View().Digest() == b.member.State().View().Digest()
	})
}

func transfer(t *testing.T, from, to *machine) error {
	return from.member.newBalancer().carryOut(t.Context(), voters.Change{Do: voters.HandOff, ID: to.member.id})
}

// makeLeader transfers leadership to m from whichever of the others has it. Any voter can win after
// a transfer that timed out.
func makeLeader(t *testing.T, m *machine, others ...*machine) {
	t.Helper()
	eventually(t, m.name+" leads", func() bool {
		for _, other := range others {
			if other.member.IsLeader() {
				_ = transfer(t, other, m) // retried
			}
		}
		return m.member.IsLeader()
	})
}

// Regression test for hashicorp/raft#695.
func TestADeposedLeaderWritesNothingInItsSuccessorsTerm(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, calm)
	old := leader.probe()
	next := followers[0].probe()
	term := old.CurrentTerm() + 1
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: next.Header(), Term: term}
	var resp raft.AppendEntriesResponse
	id, addr := leader.server()
	noError(t, next.Transport.NetworkTransport.AppendEntries(id, addr, heartbeat, &resp))
	if err := old.Barrier(0).Error(); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("a write after the heartbeat returned %v, want ErrNotLeader", err)
	}
	var entry raft.Log
	if noError(t, leader.member.raft.Log.Entries.GetLog(old.LastIndex(), &entry)); entry.Term == term {
		t.Errorf("entry %d has term %d, which this server never led", entry.Index, term)
	}
}

// Regression test for hashicorp/raft#696.
func TestRepeatedTransfersToAStuckVoterDoNotBlockALaterTerm(t *testing.T) {
	t.Parallel()
	a, followers := votingLab(t, func(tuning *Tuning) {
		steady(tuning)
		tuning.RPC = time.Minute
		tuning.SlowDisk = time.Hour
		tuning.DeadDisk = time.Hour
	})
	stuck, c := followers[0], followers[1]
	release := stuck.disk.Hang()
	defer release()
	submit(t, a, "the stuck voter lacks this")
	for range 2 {
		if transfer(t, a, stuck) == nil {
			t.Fatal("a transfer to the stuck voter succeeded")
		}
	}
	eventually(t, "another voter leads", func() bool {
		// c can win only with all of a's entries, including the first one of a's term. It still
		// loses if a appends another just then, and stands again once it has caught up.
		if a.member.IsLeader() && a.member.raft.LastTerm() == a.member.raft.CurrentTerm() &&
			c.member.raft.LastIndex() == a.member.raft.LastIndex() {
			noError(t, c.probe().Stand(t.Context()))
		}
		return c.member.IsLeader() && !a.member.IsLeader()
	})
	release()
	submit(t, a, "in between")
	makeLeader(t, a, followers...)
	submit(t, a, "in its next term")
}

// A write during the second transfer would cost the voter the election, and leave the cluster
// without a leader until a timeout.
func TestAFailedTransferSucceedsOnceTheVoterHasCaughtUp(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) {
		calm(tuning)
		tuning.Lease = tuning.Heartbeat
		tuning.RPC = time.Minute
		tuning.SlowDisk = time.Hour
	})
	to := followers[0]
	term := leader.member.raft.CurrentTerm()
	release := to.disk.Hang()
	defer release()
	submit(t, leader, "the voter lacks this")
	if transfer(t, leader, to) == nil {
		t.Fatal("a transfer to the stuck voter succeeded")
	}
	release()
	defer keepSubmitting(t, leader)()
	eventually(t, "the transfer succeeds", func() bool { return transfer(t, leader, to) == nil })
	next, _ := leaderOf(t, append(followers, leader))
	if got := next.member.raft.CurrentTerm(); next != to || got != term+1 {
		t.Errorf("%s leads in term %d, want %s in term %d", next.name, got, to.name, term+1)
	}
}

// At shutdown, raft drops the futures that are still in its queue. Their callers must return
// anyway.
func TestAQueuedWriteEndsWithItsNode(t *testing.T) {
	t.Parallel()
	leader, _ := votingLab(t, func(tuning *Tuning) {
		calm(tuning)
		tuning.SlowDisk, tuning.DeadDisk = time.Hour, time.Hour
	})
	node := leader.member.raft
	ctx := t.Context()
	release := leader.disk.Hang()
	defer release()
	node.Append(ctx, []byte("blocks raft's main loop"))
	eventually(t, "the write hangs", func() bool {
		op, _ := node.Log.Watch.Oldest(0)
		return op.Name == "store entries"
	})
	wait := node.Append(ctx, []byte("stays in the queue"))
	ended := make(chan error)
	go func() {
		_, err := wait(ctx)
		ended <- err
	}()
	leader.mesh.Close()
	leader.probe().Crash()
	release()
	_ = leader.stop() // it has crashed
	if err := <-ended; !errors.Is(err, consensus.ErrUndecided) {
		t.Errorf("the write returned %v, want ErrUndecided", err)
	}
}

// keepSubmitting submits experiments on m until stop is called. Every submission must succeed.
func keepSubmitting(t *testing.T, m *machine) (stop func()) {
	var stopped atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; !stopped.Load(); i++ {
			if r, err := m.member.Propose(t.Context(), submission(fmt.Sprint("load ", i))); err != nil || r.Refused() {
				t.Errorf("submission %d: %+v, %v", i, r, err)
				return
			}
		}
	})
	return func() {
		stopped.Store(true)
		writer.Wait()
	}
}

// afterFirstWrite calls do after the first write of entries.
type afterFirstWrite struct {
	raftlog.Store
	once sync.Once
	do   func()
}

func (s *afterFirstWrite) StoreLogs(entries []*raft.Log) error {
	defer s.once.Do(s.do)
	return s.Store.StoreLogs(entries)
}

func TestAFollowerCatchesUpWhenItsFirstResponseAfterASnapshotIsLost(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a"), newMachine(t, "b")
	a.start(found("lab"))
	submit(t, a, "in the snapshot")
	snapshotWholeLog(t, a)
	token := newToken(t, a, 1)
	lost := make(chan struct{})
	disconnect := func() {
		defer close(lost)
		b.probe().BreakConnections()
	}
	b.start(func(o *Options) {
		joining(a.addr, token)(o)
		o.store = func(inner raftlog.Store) raftlog.Store { return &afterFirstWrite{Store: inner, do: disconnect} }
	})
	<-lost
	submit(t, a, "after the lost response")
	waitSameState(t, a, b)
}

// Regression test for hashicorp/raft#697.
func TestASnapshotReplacesEntriesThatWereNeverCommitted(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for _, beyond := range []int{-3, 0, 300} {
		t.Run(fmt.Sprintf("the stale log ends at snapshot%+d", beyond), func(t *testing.T) {
			t.Parallel()
			first, followers := votingLab(t, steady)
			away, leader := followers[0], followers[1]
			noError(t, away.stop())
			staleTerm := first.member.raft.CurrentTerm()
			makeLeader(t, leader, first)
			for i := range 10 {
				submit(t, leader, fmt.Sprint("committed ", i))
			}
			snapshot := snapshotWholeLog(t, leader)
			appendStaleEntries(t, away, staleTerm, uint64(int(snapshot)+beyond))

			away.start(again)
			submit(t, leader, "after the snapshot")
			waitSameState(t, leader, away)
			if oldest, err := away.member.raft.Log.Entries.FirstIndex(); oldest <= snapshot {
				t.Errorf("entry %d is still in the log, before snapshot %d: %v", oldest, snapshot, err)
			}
			noError(t, away.stop())
			away.start(again)
			submit(t, away, "after a restart")
			waitSameState(t, leader, away)
		})
	}
}

// appendStaleEntries extends the log of a stopped machine up to last with uncommitted submissions.
func appendStaleEntries(t *testing.T, m *machine, term, last uint64) {
	t.Helper()
	log, err := raftlog.Open(raftlog.Options{Dir: consensus.Dir(m.dir), Member: true, Logger: slog.New(slog.DiscardHandler)})
	noError(t, err)
	index, err := log.Entries.LastIndex()
	noError(t, err)
	data, err := fsm.Encode(submission("never committed"))
	noError(t, err)
	var entries []*raft.Log
	for index++; index <= last; index++ {
		entries = append(entries, &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data})
	}
	noError(t, log.Entries.StoreLogs(entries), log.Close())
}
