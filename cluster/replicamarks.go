package cluster

import (
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// A replica keeps its latest marks for peers that compare later, or repair themselves. A mark
// retains the records that have changed since, so they are few and they expire.
const (
	keptMarks = 4
	markLife  = 15 * time.Minute
)

// markedState is the state at a log index at which all replicas are compared.
type markedState struct {
	view    fsm.View
	applied time.Time
	// digest is computed on first use, outside the apply path.
	digest func() string
}

func newMark(v fsm.View) *markedState {
	return &markedState{view: v, applied: time.Now(), digest: sync.OnceValue(func() string { return digestOf(v) })}
}

func digestOf(v fsm.View) string {
	sum := v.Digest()
	return hex.EncodeToString(sum[:])
}

// isMark reports whether replicas are compared at the entry that led from one view to the next.
// Before fsm.VersionOfDigestMarks that is the case only when the state version changes.
func isMark(before, after fsm.View) bool {
	index, _ := after.LastMark()
	return index == after.Index() || after.Version() != before.Version()
}

// marks holds the latest marks of a replica.
type marks struct {
	// added receives a value when there is a new mark.
	added chan struct{}

	mu   sync.Mutex
	list []*markedState // oldest first
}

func (ms *marks) add(m *markedState) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = append(ms.list, m)
	ms.list = slices.Delete(ms.list, 0, max(0, len(ms.list)-keptMarks))
	select {
	case ms.added <- struct{}{}:
	default:
	}
}

// latest returns the newest mark, or nil.
func (ms *marks) latest() *markedState {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if len(ms.list) == 0 {
		return nil
	}
	return ms.list[len(ms.list)-1]
}

// at returns the mark at a log index, or nil.
func (ms *marks) at(index uint64) *markedState {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, m := range ms.list {
		if m.view.Index() == index {
			return m
		}
	}
	return nil
}

func (ms *marks) expire() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = slices.DeleteFunc(ms.list, func(m *markedState) bool { return time.Since(m.applied) > markLife })
}

func (ms *marks) clear() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.list = nil
}
