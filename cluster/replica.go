package cluster

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/fsm"
)

// replica lets raft drive the state. After an entry it does not understand it is broken for good: it applies nothing
// further and gives no snapshot, so that what is on disk stays what everybody else will agree on.
type replica struct {
	state *fsm.State

	// applying is held while the state changes. ahead is up to which entry the state has what raft will still hand over: it was replayed
	// after the start. passed is the newest entry that raft itself has come to.
	applying sync.Mutex
	ahead    uint64
	passed   uint64
	// replayWork is the sum of replayWork over the entries since the newest snapshot.
	replayWork atomic.Int64

	marks marks
	// suspect is set from when a majority has another state until the repair is complete.
	suspect atomic.Bool

	mu     sync.Mutex
	err    error
	broken chan struct{} // closed once err is set
}

// applied is what one entry gave here.
type applied struct {
	result fsm.Result
	err    error
}

func newReplica() *replica {
	return &replica{state: fsm.New(), broken: make(chan struct{}), marks: marks{added: make(chan struct{}, 1)}}
}

// Apply implements raft.FSM.
func (r *replica) Apply(l *raft.Log) any {
	if err := r.failure(); err != nil {
		return applied{err: err}
	}
	r.applying.Lock()
	defer r.applying.Unlock()
	r.passed = l.Index
	if l.Index <= r.ahead {
		return applied{} // nobody waits for its result
	}
	result, err := r.apply(l)
	if err != nil {
		r.fail(err)
	}
	return applied{result: result, err: err}
}

// apply changes the state by one entry, and keeps the result if the entry is a mark.
func (r *replica) apply(l *raft.Log) (fsm.Result, error) {
	before := r.state.View()
	result, err := r.state.Apply(l.Index, l.Data)
	r.replayWork.Add(replayWork(l.Data, result))
	if after := r.state.View(); err == nil && isMark(before, after) {
		r.marks.add(newMark(after))
	}
	return result, err
}

// markAt returns the mark at a log index that the state has reached, or nil.
func (r *replica) markAt(index uint64) *markedState {
	r.applying.Lock() // the index becomes visible before apply adds the mark
	defer r.applying.Unlock()
	return r.marks.at(index)
}

// replace rebuilds the state from good, which is the majority's state at the mark m, and the log
// entries since. Readers see one change, and the state's index does not go back.
func (r *replica) replace(m *markedState, good *fsm.State, read func(index uint64, l *raft.Log) error) error {
	r.applying.Lock()
	defer r.applying.Unlock()
	if r.marks.at(good.Index()) != m {
		return errors.New("the replica has moved on since the comparison")
	}
	rebuilt := []*markedState{newMark(good.View())}
	for next := good.Index() + 1; next <= r.state.Index(); next++ {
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
	r.state.Replace(good)
	r.marks.clear()
	for _, m := range rebuilt {
		r.marks.add(m)
	}
	return nil
}

// handedOver is the newest entry that raft itself has come to.
func (r *replica) handedOver() uint64 {
	r.applying.Lock()
	defer r.applying.Unlock()
	return r.passed
}

// Snapshot implements raft.FSM: a view is immutable, so this takes no time.
func (r *replica) Snapshot() (raft.FSMSnapshot, error) {
	if err := r.failure(); err != nil {
		return nil, err
	}
	r.applying.Lock()
	defer r.applying.Unlock()
	if r.passed < r.ahead {
		return nil, errAhead
	}
	r.replayWork.Store(0)
	return snapshot{r.state.View()}, nil
}

// Restore implements raft.FSM. The state changes only when the whole snapshot was read.
func (r *replica) Restore(in io.ReadCloser) error {
	defer in.Close()
	if err := r.failure(); err != nil {
		return err
	}
	r.applying.Lock()
	defer r.applying.Unlock()
	r.ahead = 0
	if err := r.state.RestoreWith(in, onAllCores); err != nil {
		return fmt.Errorf("restore the state: %w", err)
	}
	r.passed = r.state.Index()
	r.marks.clear() // they describe the state that was replaced
	if index, _ := r.state.View().LastMark(); index == r.passed {
		r.marks.add(newMark(r.state.View()))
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
var errAhead = errors.New("raft has not come to the replayed entries yet")

// replay applies the entries behind a snapshot up to one that is known to be committed. Raft itself would do so only once a leader
// says what is committed, and until then the node would know nothing. It stops at an entry that cannot be read or understood: raft
// will meet it, too.
func (r *replica) replay(read func(index uint64, l *raft.Log) error, snapshot, committed uint64) {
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

func (r *replica) replayed(l *raft.Log) error {
	r.applying.Lock()
	defer r.applying.Unlock()
	if l.Index <= r.state.Index() {
		return nil // raft was faster
	}
	_, err := r.apply(l)
	if err == nil {
		r.ahead = l.Index
	}
	return err
}

func (r *replica) failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func (r *replica) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
		close(r.broken)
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
