package cluster

import (
	"math"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// leaderLog lets a leader write entries to its own disk while the followers write them to theirs. The library writes first and sends
// afterwards, and counts the leader's copy as soon as StoreLogs returns. So StoreLogs returns early here, and these rules keep an entry
// from being committed before the leader's copy is durable:
//
//   - The transport gives raft no follower's agreement to an entry until waitFor has returned.
//   - A leader that is a majority by itself, or may become one by the entries at hand, writes as usual.
//   - Everything else that touches the log, the term or the vote waits for the write. So a former leader has all its entries on disk before
//     it answers the next one.
type leaderLog struct {
	store logAndVote
	// overlaps says whether this server leads and needs another voter for a commit. Raft's main loop asks, so the voters cannot change meanwhile.
	overlaps func() bool

	mu      sync.Mutex
	writes  []*leaderWrite // the one under way, and the one that collects entries meanwhile
	err     error          // of a write that failed: raft counts on entries that are not there
	writing sync.WaitGroup
}

// logAndVote is what raft keeps on disk, snapshots aside.
type logAndVote interface {
	raft.LogStore
	raft.StableStore
}

// leaderWrite is entries that are written together, in the background.
type leaderWrite struct {
	entries []*raft.Log
	done    chan struct{}
}

// waitFor returns when the entries up to an index are durable, as far as they were stored. After a failed write it gives that error for good.
func (l *leaderLog) waitFor(index uint64) error {
	var done chan struct{}
	l.mu.Lock()
	for _, w := range l.writes {
		if w.entries[0].Index <= index {
			done = w.done
		}
	}
	l.mu.Unlock()
	if done != nil {
		<-done
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// flush returns when all entries are durable.
func (l *leaderLog) flush() error { return l.waitFor(math.MaxUint64) }

// StoreLog implements raft.LogStore.
func (l *leaderLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *leaderLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type == raft.LogConfiguration }) || !l.overlaps() {
		if err := l.flush(); err != nil {
			return err
		}
		return l.store.StoreLogs(entries)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	if len(l.writes) < 2 {
		l.writes = append(l.writes, &leaderWrite{done: make(chan struct{})})
	}
	w := l.writes[len(l.writes)-1]
	w.entries = append(w.entries, entries...)
	if len(l.writes) == 1 {
		l.writing.Go(func() { l.write(w) })
	}
	return nil
}

// write stores w, and then what has arrived meanwhile, until nothing is left.
func (l *leaderLog) write(w *leaderWrite) {
	var err error
	for w != nil {
		if err == nil { // else the log would have a gap
			err = l.store.StoreLogs(w.entries)
		}
		l.mu.Lock()
		close(w.done)
		l.err, l.writes, w = err, slices.Delete(l.writes, 0, 1), nil
		if len(l.writes) > 0 {
			w = l.writes[0]
		}
		l.mu.Unlock()
	}
}

// GetLog implements raft.LogStore.
func (l *leaderLog) GetLog(index uint64, entry *raft.Log) error {
	if err := l.waitFor(index); err != nil {
		return err
	}
	return l.store.GetLog(index, entry)
}

// FirstIndex implements raft.LogStore.
func (l *leaderLog) FirstIndex() (uint64, error) {
	if err := l.flush(); err != nil {
		return 0, err
	}
	return l.store.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (l *leaderLog) LastIndex() (uint64, error) {
	if err := l.flush(); err != nil {
		return 0, err
	}
	return l.store.LastIndex()
}

// DeleteRange implements raft.LogStore.
func (l *leaderLog) DeleteRange(first, last uint64) error {
	if err := l.flush(); err != nil {
		return err
	}
	return l.store.DeleteRange(first, last)
}

// Set implements raft.StableStore. After a failed write the store refuses this one by itself, in a way that does not make raft panic.
func (l *leaderLog) Set(key, value []byte) error {
	_ = l.flush()
	return l.store.Set(key, value)
}

// SetUint64 implements raft.StableStore, like Set.
func (l *leaderLog) SetUint64(key []byte, n uint64) error {
	_ = l.flush()
	return l.store.SetUint64(key, n)
}

// Get implements raft.StableStore.
func (l *leaderLog) Get(key []byte) ([]byte, error) { return l.store.Get(key) }

// GetUint64 implements raft.StableStore.
func (l *leaderLog) GetUint64(key []byte) (uint64, error) { return l.store.GetUint64(key) }
