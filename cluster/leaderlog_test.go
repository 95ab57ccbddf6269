package cluster

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// gatedStore writes entries only when the test says how the write ends.
type gatedStore struct {
	*raft.InmemStore
	outcome chan error
}

func (s gatedStore) StoreLogs(entries []*raft.Log) error {
	if err := <-s.outcome; err != nil {
		return err
	}
	return s.InmemStore.StoreLogs(entries)
}

func gatedLeaderLog(overlaps bool) (*leaderLog, gatedStore) {
	store := gatedStore{raft.NewInmemStore(), make(chan error)}
	return &leaderLog{store: store, overlaps: func() bool { return overlaps }}, store
}

func TestALeaderCollectsEntriesWhileItWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := gatedLeaderLog(true)
		for index := range uint64(3) {
			if err := l.StoreLog(&raft.Log{Index: index + 1}); err != nil {
				t.Fatal(err)
			}
		}
		for _, write := range []uint64{1, 3} {
			store.outcome <- nil
			err := l.waitFor(write)
			if last, _ := store.LastIndex(); err != nil || last != write {
				t.Errorf("the disk has entries up to %d, want %d; %v", last, write, err)
			}
		}
		l.writing.Wait()
	})
}

func TestWhatWaitsForTheLeadersWrite(t *testing.T) {
	for name, call := range map[string]func(*leaderLog) error{
		"an agreement":   func(l *leaderLog) error { return l.waitFor(2) },
		"the next term":  func(l *leaderLog) error { return l.SetUint64([]byte("CurrentTerm"), 2) },
		"a vote":         func(l *leaderLog) error { return l.Set([]byte("LastVoteCand"), []byte("b")) },
		"a read":         func(l *leaderLog) error { return l.GetLog(2, &raft.Log{}) },
		"the last index": func(l *leaderLog) error { _, err := l.LastIndex(); return err },
		"a truncation":   func(l *leaderLog) error { return l.DeleteRange(2, 2) },
	} {
		synctest.Test(t, func(t *testing.T) {
			l, store := gatedLeaderLog(true)
			if err := errors.Join(l.StoreLog(&raft.Log{Index: 1}), l.StoreLog(&raft.Log{Index: 2})); err != nil {
				t.Fatal(err)
			}
			returned := make(chan error, 1)
			l.writing.Go(func() { returned <- call(l) })
			for range 2 {
				if synctest.Wait(); len(returned) > 0 {
					t.Errorf("%s does not wait", name)
				}
				store.outcome <- nil
			}
			if err := <-returned; err != nil {
				t.Errorf("%s: %v", name, err)
			}
			l.writing.Wait()
		})
	}
}

func TestWhatIsDurableBeforeRaftCountsIt(t *testing.T) {
	for _, c := range []struct {
		name     string
		overlaps bool
		kind     raft.LogType
	}{{"an entry of a follower or an only voter", false, raft.LogCommand}, {"a change of the voters", true, raft.LogConfiguration}} {
		synctest.Test(t, func(t *testing.T) {
			l, store := gatedLeaderLog(c.overlaps)
			returned := make(chan error, 1)
			l.writing.Go(func() { returned <- l.StoreLog(&raft.Log{Index: 1, Type: c.kind}) })
			if synctest.Wait(); len(returned) > 0 {
				t.Errorf("%s counts before it is written", c.name)
			}
			store.outcome <- nil
			l.writing.Wait()
		})
	}
}

func TestNothingCountsAfterALeadersWriteHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := gatedLeaderLog(true)
		if err := errors.Join(l.StoreLog(&raft.Log{Index: 1}), l.StoreLog(&raft.Log{Index: 2})); err != nil {
			t.Fatal(err)
		}
		broken := errors.New("the disk is broken")
		store.outcome <- broken
		l.writing.Wait() // a write of entry 2 would wait here for ever
		for i, err := range []error{l.waitFor(1), l.waitFor(2), l.StoreLog(&raft.Log{Index: 3})} {
			if !errors.Is(err, broken) {
				t.Errorf("entry %d gives %v", i+1, err)
			}
		}
	})
}

// Raft counts the leader's copy at once. With one follower's, that would be a majority of which only one has the entry.
func TestFollowersWriteWhileTheLeaderDoesAndNothingIsCommittedWithoutIt(t *testing.T) {
	t.Parallel()
	leader, followers := votingLab(t, func(tuning *Tuning) { calm(tuning); tuning.SlowDisk = time.Hour })
	release := leader.disk.Hang()
	defer release()
	before := leader.member.raft.LastIndex()
	var client sync.WaitGroup
	client.Go(func() {
		if r, err := leader.member.Propose(t.Context(), submission("on its way")); err != nil || r.Refused() {
			t.Errorf("the submission gives %+v, %v", r, err)
		}
	})
	eventually(t, "both followers have the entry", func() bool {
		return followers[0].member.raft.LastIndex() > before && followers[1].member.raft.LastIndex() > before
	})
	for range 3 { // each takes a round of heartbeats, which are later than the followers' answers
		if err := leader.member.raft.VerifyLeader().Error(); err != nil {
			t.Error(err)
		}
	}
	if committed := leader.member.raft.CommitIndex(); committed > before {
		t.Errorf("entry %d is committed, and the leader's disk has only %d", committed, before)
	}
	release()
	client.Wait()
}
