package consensus

import (
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// A replica retains its latest marks for peers that compare later or repair themselves. A mark pins
// the old versions of records that have changed since, so marks are few and expire.
const (
	keptMarks = 4
	markLife  = 15 * time.Minute
)

// Mark is the state at a log index at which all replicas are compared.
type Mark struct {
	View    fsm.View
	applied time.Time
	// Digest is computed on first use, outside the apply path.
	Digest func() string
}

func newMark(v fsm.View) *Mark {
	return &Mark{View: v, applied: time.Now(), Digest: sync.OnceValue(func() string { return digestOf(v) })}
}

func digestOf(v fsm.View) string {
	sum := v.Digest()
	return hex.EncodeToString(sum[:])
}

// isMark reports whether replicas are compared at the entry that led from one view to the next.
func isMark(before, after fsm.View) bool {
	index, _ := after.LastMark()
	return index == after.Index() || after.Version() != before.Version()
}

// Marks holds the latest marks of a replica.
type Marks struct {
	// Added receives a value when there is a new mark.
	Added chan struct{}

	mu   sync.Mutex
	list []*Mark // oldest first
}

func (ms *Marks) add(m *Mark) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = append(ms.list, m)
	ms.list = slices.Delete(ms.list, 0, max(0, len(ms.list)-keptMarks))
	select {
	case ms.Added <- struct{}{}:
	default:
	}
}

// Latest returns the newest mark, or nil.
func (ms *Marks) Latest() *Mark {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if len(ms.list) == 0 {
		return nil
	}
	return ms.list[len(ms.list)-1]
}

// at returns the mark at a log index, or nil.
func (ms *Marks) at(index uint64) *Mark {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, m := range ms.list {
		if m.View.Index() == index {
			return m
		}
	}
	return nil
}

// Expire drops the marks that are older than markLife.
func (ms *Marks) Expire() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = slices.DeleteFunc(ms.list, func(m *Mark) bool { return time.Since(m.applied) > markLife })
}

func (ms *Marks) clear() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = nil
}

// ReadState reads a snapshot and verifies its index and digest.
func ReadState(r io.Reader, index uint64, digest string) (*fsm.State, error) {
	state := fsm.New()
	if err := state.RestoreWith(r, onAllCores); err != nil {
		return nil, err
	}
	if got := digestOf(state.View()); state.Index() != index || got != digest {
		return nil, fmt.Errorf("received digest %s at index %d, want %s at %d", got, state.Index(), digest, index)
	}
	return state, nil
}
