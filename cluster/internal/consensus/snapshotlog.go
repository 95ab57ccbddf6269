package consensus

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"
)

// Raft 1.7.3 does not reconcile a follower's log with a snapshot that it installs. It retains
// entries that the snapshot contradicts (hashicorp/raft#697), and it looks for the entry preceding
// a request only in the log. Either way the follower can reject every request, and is sent the same
// snapshot forever. raft.MonotonicLogStore does not help, because raft still remembers the last
// deleted entry.

// skipApplied rewrites a request that starts among the applied entries to start after them, without
// a consistency check. Applied entries are committed, so they match the log of every current
// leader.
func skipApplied(req *raft.AppendEntriesRequest, applied uint64) {
	// Raft commits up to the end of its own log, which may still have a stale suffix.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	if req.PrevLogEntry > applied {
		return
	}
	req.PrevLogEntry, req.PrevLogTerm = 0, 0
	req.Entries = slices.DeleteFunc(req.Entries, func(l *raft.Log) bool { return l.Index <= applied })
}

// snapshotLog deletes the entries up to the newest snapshot unless they match it. They may never
// have been committed, so this server must not send them to others when it leads.
//
// The check runs on raft's main loop before each write of entries or of a term, and so before this
// server can lead. A stale suffix stays until the leader overwrites it, because raft expects it
// there.
type snapshotLog struct {
	raft.LogStore
	raft.StableStore
	// snapshot returns the last entry of the newest snapshot that raft has taken or installed.
	snapshot func() (index, term uint64)
	checked  uint64 // index of the snapshot that was checked last
}

// StoreLog implements raft.LogStore.
func (l *snapshotLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *snapshotLog) StoreLogs(entries []*raft.Log) error {
	if err := l.dropSuperseded(); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// SetUint64 implements raft.StableStore.
func (l *snapshotLog) SetUint64(key []byte, n uint64) error {
	// Raft panics on an error here. After a failed write, the store stops the node itself.
	_ = l.dropSuperseded()
	return l.StableStore.SetUint64(key, n)
}

func (l *snapshotLog) dropSuperseded() error {
	index, term := l.snapshot()
	if index == l.checked {
		return nil
	}
	first, err := l.FirstIndex()
	if err == nil && first != 0 && first <= index && l.termAt(index) != term {
		err = l.DeleteRange(first, index)
	}
	if err != nil {
		return fmt.Errorf("delete the entries up to snapshot %d: %w", index, err)
	}
	l.checked = index
	return nil
}

// termAt returns the term of an entry, or 0 if the log does not have it.
func (l *snapshotLog) termAt(index uint64) uint64 {
	var entry raft.Log
	if l.GetLog(index, &entry) != nil {
		return 0
	}
	return entry.Term
}

// lastSnapshot returns the last entry of a server's newest snapshot, or zeros if there is none or
// the server is still starting.
func lastSnapshot(server *raft.Raft) (index, term uint64) {
	if server == nil {
		return 0, 0
	}
	stats := server.Stats()
	// Formatted by raft, so always valid.
	index, _ = strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	term, _ = strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return index, term
}
