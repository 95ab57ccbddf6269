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

// Replica lets raft drive the state. After an entry it does not understand it is broken for good: it applies nothing
// further and gives no snapshot, so that what is on disk stays what everybody else will agree on.
type Replica struct {
	State *fsm.State

	// applying is held while the state changes. ahead is up to which entry the state has what raft will still hand over: it was replayed
	// after the start. passed is the newest entry that raft itself has come to.
	applying sync.Mutex
	ahead    uint64
	passed   uint64
	// replayWork is the sum of replayWork over the entries since the newest snapshot.
	replayWork atomic.Int64

	Marks Marks
	// Suspect is set from when a majority has another state until the repair is complete.
	Suspect atomic.Bool

	mu     sync.Mutex
	err    error
	broken chan struct{} // closed once err is set
}

// Applied is what one entry gave here.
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
		return Applied{} // nobody waits for its result
	}
	result, err := r.apply(l)
	if err != nil {
		r.Fail(err)
	}
	return Applied{Result: result, Err: err}
}

// apply changes the state by one entry, and keeps the result if the entry is a mark.
func (r *Replica) apply(l *raft.Log) (fsm.Result, error) {
	before := r.State.View()
	result, err := r.State.Apply(l.Index, l.Data)
	r.replayWork.Add(replayWork(l.Data, result))
	if after := r.State.View(); err == nil && isMark(before, after) {
		r.Marks.add(newMark(after))
	}
	return result, err
}

// MarkAt returns the mark at a log index that the state has reached, or nil.
func (r *Replica) MarkAt(index uint64) *Mark {
	r.applying.Lock() // the index becomes visible before apply adds the mark
	defer r.applying.Unlock()
	return r.Marks.at(index)
}

// replace rebuilds the state from good, which is the majority's state at the mark m, and the log
// entries since. Readers see one change, and the state's index does not go back.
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

// HandedOver is the newest entry that raft itself has come to.
func (r *Replica) HandedOver() uint64 {
	r.applying.Lock()
	defer r.applying.Unlock()
	return r.passed
}

// Snapshot implements raft.FSM: a view is immutable, so this takes no time.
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

// Restore implements raft.FSM. The state changes only when the whole snapshot was read.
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

// onAllCores runs tasks, the first ones first, and waits for them.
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

// errAhead refuses a snapshot for which raft would write down an older index than the state has: the entries between the two would be
// applied to it once more.
var errAhead = errors.New("raft has not reached the replayed entries yet")

// replay applies the entries behind a snapshot up to one that is known to be committed. Raft itself would do so only once a leader
// says what is committed, and until then the node would know nothing. It stops at an entry that cannot be read or understood: raft
// will meet it, too.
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
		return nil // raft was faster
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

// WaitIndex blocks until this node's replica has applied the entry with that log index, or ctx ends.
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
		_ = sink.Cancel() // the write's error says more
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
