package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestRecentLogsFollowTheLog(t *testing.T) {
	below := raft.NewInmemStore()
	r := &recentLogs{LogStore: below}
	store := func(index, term uint64, size int) {
		if err := r.StoreLog(&raft.Log{Index: index, Term: term, Data: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
	termAt := func(index uint64) uint64 {
		var l raft.Log
		if r.GetLog(index, &l) != nil || l.Index != index {
			return 0
		}
		return l.Term
	}
	for i := range uint64(recentEntries + 10) {
		store(i+1, 1, 10)
	}
	if len(r.entries) != recentEntries || termAt(1) != 1 || termAt(recentEntries+10) != 1 || termAt(recentEntries+11) != 0 {
		t.Errorf("%d entries are kept, or one is wrong", len(r.entries))
	}
	// A new leader overwrites these entries.
	if err := r.DeleteRange(500, recentEntries+10); err != nil {
		t.Fatal(err)
	}
	if store(500, 2, 10); termAt(500) != 2 || termAt(501) != 0 {
		t.Error("a deleted entry is still read")
	}
	if store(900, 3, 10); termAt(501) != 0 || termAt(900) != 3 {
		t.Error("an entry in the gap behind a snapshot is read")
	}
	for i := range uint64(4) {
		store(901+i, 3, recentBytes/2)
	}
	if r.bytes > recentBytes || termAt(901) != 3 {
		t.Errorf("%d bytes are kept", r.bytes)
	}
}
