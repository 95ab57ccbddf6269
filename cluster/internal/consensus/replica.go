package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/fsm"
)

// Replica applies raft's entries to the state. After an entry that it does not understand, it fails
// permanently: it applies nothing further and takes no snapshot, so that the data on disk stays
// consistent with the other replicas.
type Replica struct {
	State *fsm.State

	// applying is held while the state changes. ahead is the last entry that was replayed at
	// startup, and which raft will deliver again. passed is the newest entry that raft itself has
	// delivered.
	applying sync.Mutex
	ahead    uint64
	passed   uint64
	// replayWork is the sum of replayWork over the entries since the newest snapshot.
	replayWork atomic.Int64

	Marks Marks
	// Suspect is set from the time a quorum is found to have a different state until the repair is
	// complete.
	Suspect atomic.Bool

	mu     sync.Mutex
	err    error
	broken chan struct{} // closed once err is set
}

// Applied is the result of applying one entry on this node.
type Applied struct {
	Result fsm.Result
	Err    error
}

// NewReplica returns a replica with an empty state.
func NewReplica() *Replica {
	return &Replica{State: fsm.New(), broken: make(chan struct{}), Marks: Marks{Added: make(chan struct{}, 1)}}
}

// Apply implements raft.FSM.
func (r *Replica) Apply(l *raft.Log) any {
	if err := r.Failure(); err != nil {
		return Applied{Err: err}
	}
	r.applying.Lock()
	defer r.applying.Unlock()
	r.passed = l.Index
	if l.Index <= r.ahead {
		return Applied{} // no caller waits for its result
	}
	result, err := r.apply(l)
	if err != nil {
		r.Fail(err)
	}
	return Applied{Result: result, Err: err}
}

// apply applies one entry to the state, and retains the resulting view if the entry is a mark.
func (r *Replica) apply(l *raft.Log) (fsm.Result, error) {
	before := r.State.View()
	result, err := r.State.Apply(l.Index, l.Data)
	r.replayWork.Add(replayWork(l.Data, result))
	after := r.State.View()
	if err == nil && isMark(before, after) {
		r.Marks.add(newMark(after))
	}
	// A snapshot follows each raise, so that later starts replay no entries of an earlier version.
	if raised := before.Index() > 0 && after.Version() > before.Version(); raised {
		r.replayWork.Add(mostReplay)
	}
	return result, err
}

// MarkAt returns the mark at a log index that the state has reached, or nil.
func (r *Replica) MarkAt(index uint64) *Mark {
	r.applying.Lock() // the index becomes visible before apply adds the mark
	defer r.applying.Unlock()
	return r.Marks.at(index)
}

// replace rebuilds the state from good, the quorum's state at mark m, and the log entries after it.
// Readers see a single change, and the state's index does not decrease.
func (r *Replica) replace(m *Mark, good *fsm.State, read func(index uint64, l *raft.Log) error) error {
	r.applying.Lock()
	defer r.applying.Unlock()
	if r.Marks.at(good.Index()) != m {
		return errors.New("the replica has moved on since the comparison")
	}
	rebuilt := []*Mark{newMark(good.View())}
	for next := good.Index() + 1; next <= r.State.Index(); next++ {
		var l raft.Log
		if err := read(next, &l); err != nil {
			return fmt.Errorf("read log entry %d: %w", next, err)
		}
		if l.Type != raft.LogCommand {
			continue
		}
		before := good.View()
		if _, err := good.Apply(l.Index, l.Data); err != nil {
			return err
		}
		if after := good.View(); isMark(before, after) {
			rebuilt = append(rebuilt, newMark(after))
		}
	}
	r.State.Replace(good)
	r.Marks.clear()
	for _, m := range rebuilt {
		r.Marks.add(m)
	}
	return nil
}

// ReplaceState rebuilds the replica from good, the quorum's state at the mark m, and the log.
func (c *Node) ReplaceState(m *Mark, good *fsm.State) error {
	return c.replica.replace(m, good, c.Log.Entries.Peek)
}

// HandedOver returns the newest entry that raft itself has delivered.
func (r *Replica) HandedOver() uint64 {
	r.applying.Lock()
	defer r.applying.Unlock()
	return r.passed
}

// Snapshot implements raft.FSM. It returns immediately, because a view is immutable.
func (r *Replica) Snapshot() (raft.FSMSnapshot, error) {
	if err := r.Failure(); err != nil {
		return nil, err
	}
	r.applying.Lock()
	defer r.applying.Unlock()
	if r.passed < r.ahead {
		return nil, errAhead
	}
	r.replayWork.Store(0)
	return snapshot{r.State.View()}, nil
}

// Restore implements raft.FSM. The state changes only after the entire snapshot has been read.
func (r *Replica) Restore(in io.ReadCloser) error {
	defer in.Close()
	if err := r.Failure(); err != nil {
		return err
	}
	r.applying.Lock()
	defer r.applying.Unlock()
	r.ahead = 0
	if err := r.State.RestoreWith(in, onAllCores); err != nil {
		return fmt.Errorf("restore the state: %w", err)
	}
	r.passed = r.State.Index()
	r.Marks.clear() // they describe the state that was replaced
	if index, _ := r.State.View().LastMark(); index == r.passed {
		r.Marks.add(newMark(r.State.View()))
	}
	return nil
}

// onAllCores runs tasks in parallel, starting them in order, and waits for them.
func onAllCores(tasks []func()) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(len(tasks), runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for i := next.Add(1); i <= int64(len(tasks)); i = next.Add(1) {
				tasks[i-1]()
			}
		})
	}
	workers.Wait()
}

// errAhead rejects a snapshot that raft would record under an older index than the state's. The
// entries in between would be applied to it twice.
var errAhead = errors.New("raft has not reached the replayed entries yet")

// replay applies the entries after a snapshot, up to one that is known to be committed. Raft would
// do so only once a leader reports the commit index, and until then the node would have no current
// state. replay stops at an entry that cannot be read or understood, which raft will encounter too.
func (r *Replica) replay(read func(index uint64, l *raft.Log) error, snapshot, committed uint64) {
	for next := snapshot + 1; next <= committed; next++ {
		var l raft.Log
		if read(next, &l) != nil {
			return
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if r.replayed(&l) != nil {
			return
		}
	}
}

func (r *Replica) replayed(l *raft.Log) error {
	r.applying.Lock()
	defer r.applying.Unlock()
	if l.Index <= r.State.Index() {
		return nil // raft has already applied it
	}
	_, err := r.apply(l)
	if err == nil {
		r.ahead = l.Index
	}
	return err
}

// Broken returns a channel that is closed once Failure is not nil.
func (r *Replica) Broken() <-chan struct{} { return r.broken }

// Failure returns the error that stopped the replica, or nil.
func (r *Replica) Failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Fail stops the replica permanently. Only the first error is retained.
func (r *Replica) Fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
		close(r.broken)
	}
}

// WaitIndex blocks until this node's replica has applied the entry at index, or ctx is done.
func (r *Replica) WaitIndex(ctx context.Context, index uint64) error {
	state := r.State
	for {
		changed := state.Changed()
		if state.Index() >= index {
			return nil
		}
		select {
		case <-changed:
		case <-r.broken:
			return r.Failure()
		case <-ctx.Done():
			return fmt.Errorf("wait for log index %d, have %d: %w", index, state.Index(), context.Cause(ctx))
		}
	}
}

type snapshot struct{ view fsm.View }

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.view.Write(sink); err != nil {
		_ = sink.Cancel() // the write error is more useful
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
