package consensus

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// Limits of recentLogs. An entry can be 4 MiB, so raft's own cache, which limits only the number of
// entries, would have to be tiny.
const (
	recentEntries = 512
	recentBytes   = 4 << 20
)

// recentLogs caches the newest entries in memory. The leader sends each entry to every follower,
// and would otherwise read and verify it each time.
type recentLogs struct {
	raft.LogStore

	mu      sync.Mutex
	entries []*raft.Log // contiguous
	bytes   int
}

// GetLog implements raft.LogStore.
func (r *recentLogs) GetLog(index uint64, l *raft.Log) error {
	r.mu.Lock()
	if n := uint64(len(r.entries)); n > 0 && index >= r.entries[0].Index && index-r.entries[0].Index < n {
		*l = *r.entries[index-r.entries[0].Index]
		r.mu.Unlock()
		return nil
	}
	r.mu.Unlock()
	return r.LogStore.GetLog(index, l)
}

// StoreLog implements raft.LogStore.
func (r *recentLogs) StoreLog(l *raft.Log) error { return r.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (r *recentLogs) StoreLogs(logs []*raft.Log) error {
	if err := r.LogStore.StoreLogs(logs); err != nil || len(logs) == 0 {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		// For example after a snapshot.
		if n := len(r.entries); n > 0 && l.Index != r.entries[n-1].Index+1 {
			r.entries = nil
			r.bytes = 0
		}
		r.entries = append(r.entries, new(*l))
		r.bytes += len(l.Data)
	}
	old := 0
	for ; old < len(r.entries)-1 && (len(r.entries)-old > recentEntries || r.bytes > recentBytes); old++ {
		r.bytes -= len(r.entries[old].Data)
	}
	r.entries = slices.Delete(r.entries, 0, old)
	return nil
}

// DeleteRange implements raft.LogStore.
func (r *recentLogs) DeleteRange(first, last uint64) error {
	r.mu.Lock()
	r.entries = nil
	r.bytes = 0
	r.mu.Unlock()
	return r.LogStore.DeleteRange(first, last)
}
