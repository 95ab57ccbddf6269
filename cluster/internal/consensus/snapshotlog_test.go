package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestSkipApplied(t *testing.T) {
	const applied = 10
	for _, c := range []struct {
		name                             string
		prev, entries, commit            uint64
		wantPrev, wantEntries, wantLimit uint64
	}{
		{"after the applied entries", 11, 2, 12, 11, 2, 12},
		{"at the last applied entry", 10, 2, 12, 0, 2, 12},
		{"among the applied entries", 7, 5, 12, 0, 2, 12},
		{"from the first entry", 0, 4, 12, 0, 0, 4},
		{"a stale suffix is not committed", 10, 0, 50, 0, 0, 10},
	} {
		req := &raft.AppendEntriesRequest{PrevLogEntry: c.prev, LeaderCommitIndex: c.commit}
		for i := range c.entries {
			req.Entries = append(req.Entries, &raft.Log{Index: c.prev + 1 + i})
		}
		skipApplied(req, applied)
		if req.PrevLogEntry != c.wantPrev || uint64(len(req.Entries)) != c.wantEntries || req.LeaderCommitIndex != c.wantLimit {
			t.Errorf("%s: previous entry %d, %d entries, commit index %d",
				c.name, req.PrevLogEntry, len(req.Entries), req.LeaderCommitIndex)
		}
	}
}

func TestEntriesThatDoNotLeadToTheSnapshotAreDeleted(t *testing.T) {
	for _, c := range []struct {
		name        string
		index, term uint64
		wantFirst   uint64 // first of entries 1 to 10 (term 1) left; 0 if none
	}{
		{"the log leads to it", 5, 1, 1},
		{"the log contradicts it", 5, 2, 6},
		{"the log ends with another entry", 10, 2, 0},
		{"the log ends before it", 30, 1, 0},
	} {
		store := raft.NewInmemStore()
		for i := range uint64(10) {
			noError(t, store.StoreLog(&raft.Log{Index: i + 1, Term: 1}))
		}
		l := &snapshotLog{LogStore: store, StableStore: store, snapshot: func() (uint64, uint64) { return c.index, c.term }}
		noError(t, l.SetUint64([]byte("CurrentTerm"), 3)) // a candidate's first write
		if first, _ := store.FirstIndex(); first != c.wantFirst {
			t.Errorf("%s: the log starts at %d, want %d", c.name, first, c.wantFirst)
		}
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
