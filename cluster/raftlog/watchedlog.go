package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Store is where raft keeps its log, its term and its vote: what ChecksummedLog needs of the file below it.
type Store interface {
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	GetLog(index uint64, log *raft.Log) error
	StoreLogs(logs []*raft.Log) error
	DeleteRange(first, last uint64) error
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error)
}

// currentTerm is raft's key of its term. It panics when that cannot be written.
const currentTerm = "CurrentTerm"

// Operations on terms and votes, in words.
const storeTerm, storeVote = "store the term", "store the vote"

// WatchedLog stands between raft and its store. It knows which operations are under way, since raft itself waits for its
// disk for ever while its heartbeats go on, and it keeps the first error of a write: what raft believes about its log may
// be wrong from then on, so no further write is let through and the node must end.
type WatchedLog struct {
	inner Store
	path  string // of the store, for messages
	// room frees what was kept for a full disk; false when nothing is left.
	room func() bool
	// failed is closed with the first error of a write.
	Failed chan struct{}
	// free is closed when this node can reach nobody any more.
	free chan struct{}

	mu    sync.Mutex
	ops   map[*Operation]struct{}
	since time.Duration // watched time since a write ended last
	err   error
	doing string // what failed
	syncs latencies
	loose bool
}

// Operation is one operation under way.
type Operation struct {
	Name string
	Age  time.Duration // as far as somebody watched
}

// ForElection says whether the operation writes a term or a vote: then somebody else stands for election already.
func (o Operation) ForElection() bool { return o.Name == storeTerm || o.Name == storeVote }

func newWatchedLog(inner Store, path string, room func() bool) *WatchedLog {
	return &WatchedLog{inner: inner, path: path, room: room, Failed: make(chan struct{}), free: make(chan struct{}), ops: map[*Operation]struct{}{}}
}

// Oldest adds the time since the last look to every operation under way and gives the one that is longest on it. Only
// watched time counts: a process that was stopped for a minute has not seen its disk hang for a minute. Nor does time in which others
// were served: one writes after the other, and a slow disk that does one thing after the other is alive.
func (w *WatchedLog) Oldest(step time.Duration) (op Operation, any bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since += step
	for o := range w.ops {
		o.Age += step
		if !any || o.Age > op.Age {
			op, any = *o, true
		}
	}
	op.Age = min(op.Age, w.since)
	return op, any
}

// Failure gives the error that must end the node, or nil.
func (w *WatchedLog) Failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// ConcernsOthers says whether what failed was the log of a leader. A term or a vote is written because somebody else
// stands for election already.
func (w *WatchedLog) ConcernsOthers() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !Operation{Name: w.doing}.ForElection()
}

func (w *WatchedLog) fail(doing string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.doing, w.err = doing, err
		close(w.Failed)
	}
}

// Hang ends the store because an operation does not.
func (w *WatchedLog) Hang(op Operation) error {
	w.fail(op.Name, fmt.Errorf("%w: the attempt to %s in %s has taken %v so far", ErrDiskHangs, op.Name, w.path, op.Age.Round(100*time.Millisecond)))
	return w.Failure()
}

// Release frees what waits in vain. Nothing that raft does afterwards may reach another node.
func (w *WatchedLog) Release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.loose {
		w.loose = true
		close(w.free)
	}
}

// SyncTime gives the time that 99 of the last 100 writes of entries took at most, and of how many that was measured.
func (w *WatchedLog) SyncTime() (p99 time.Duration, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.syncs.p99()
}

func (w *WatchedLog) watched(name string, do func() error) error {
	op := &Operation{Name: name}
	w.mu.Lock()
	w.ops[op] = struct{}{}
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		delete(w.ops, op)
		w.mu.Unlock()
	}()
	return do()
}

func (w *WatchedLog) write(name string, do func() error) error {
	if err := w.Failure(); err != nil {
		return err
	}
	defer w.answered()
	err := w.watched(name, do)
	// A transaction that found no room has left the store as it was, so it may be done again.
	for noSpace(err) && w.watched("free space", func() error { return errUnless(w.room()) }) == nil {
		err = w.watched(name, do)
	}
	if err != nil {
		w.fail(name, diskError(name, w.path, err))
	}
	return err
}

// answered notes that a write has ended.
func (w *WatchedLog) answered() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = 0
}

func errUnless(ok bool) error {
	if ok {
		return nil
	}
	return errors.ErrUnsupported
}

// StoreLogs implements raft.LogStore.
func (w *WatchedLog) StoreLogs(logs []*raft.Log) error {
	start := time.Now()
	err := w.write("store entries", func() error { return w.inner.StoreLogs(logs) })
	if err == nil {
		w.mu.Lock()
		w.syncs.add(time.Since(start))
		w.mu.Unlock()
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (w *WatchedLog) DeleteRange(first, last uint64) error {
	return w.write("delete entries", func() error { return w.inner.DeleteRange(first, last) })
}

// Set implements raft.StableStore. Raft panics when its term cannot be written, before anybody could be told why. So it waits
// here instead until this node is cut off, and may then believe what it likes: it reaches nobody.
func (w *WatchedLog) Set(key, value []byte) error {
	isTerm := bytes.Equal(key, []byte(currentTerm))
	name := storeVote
	if isTerm {
		name = storeTerm
	}
	err := w.write(name, func() error { return w.inner.Set(key, value) })
	if err != nil && isTerm {
		<-w.free
		return nil
	}
	return err
}

// GetLog implements raft.LogStore.
func (w *WatchedLog) GetLog(index uint64, log *raft.Log) error {
	return w.watched("read an entry", func() error { return w.inner.GetLog(index, log) })
}

// FirstIndex implements raft.LogStore.
func (w *WatchedLog) FirstIndex() (index uint64, err error) {
	err = w.watched("read the first index", func() error { index, err = w.inner.FirstIndex(); return err })
	return index, err
}

// LastIndex implements raft.LogStore.
func (w *WatchedLog) LastIndex() (index uint64, err error) {
	err = w.watched("read the last index", func() error { index, err = w.inner.LastIndex(); return err })
	return index, err
}

// Get implements raft.StableStore.
func (w *WatchedLog) Get(key []byte) (value []byte, err error) {
	err = w.watched("read the vote", func() error { value, err = w.inner.Get(key); return err })
	return value, err
}

// latencies are the last few hundred measurements.
type latencies struct {
	last [300]time.Duration
	n    int
}

func (l *latencies) add(d time.Duration) {
	l.last[l.n%len(l.last)] = d
	l.n++
}

func (l *latencies) p99() (d time.Duration, n int) {
	n = min(l.n, len(l.last))
	if n == 0 {
		return 0, 0
	}
	sorted := slices.Sorted(slices.Values(l.last[:n]))
	return sorted[(n*99+99)/100-1], n
}
