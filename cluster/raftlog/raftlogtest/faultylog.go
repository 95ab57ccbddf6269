// Package raftlogtest provides stores that tests place below a raftlog.Log.
package raftlogtest

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Store mirrors raftlog.Store.
type Store interface {
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	GetLog(index uint64, log *raft.Log) error
	StoreLogs(logs []*raft.Log) error
	DeleteRange(first, last uint64) error
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error)
}

// FaultyLog is a log that hangs or fails on demand.
type FaultyLog struct {
	Store // the underlying log, without faults

	mu     sync.Mutex
	stuck  chan struct{} // blocks writes unless nil
	faults []error       // errors for the next writes
	always error         // error for all later writes
}

func NewFaultyLog(inner Store) *FaultyLog { return &FaultyLog{Store: inner} }

// Hang blocks every write until release is called.
func (f *FaultyLog) Hang() (release func()) {
	stuck := make(chan struct{})
	f.mu.Lock()
	f.stuck = stuck
	f.mu.Unlock()
	return sync.OnceFunc(func() {
		f.mu.Lock()
		f.stuck = nil
		f.mu.Unlock()
		close(stuck)
	})
}

// Fail makes the next writes fail, one with each of the given errors.
func (f *FaultyLog) Fail(errs ...error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.faults = errs
}

// FailAll makes every write fail from now on. A nil error ends the failures.
func (f *FaultyLog) FailAll(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.always = err
}

func (f *FaultyLog) fault() error {
	f.mu.Lock()
	stuck := f.stuck
	f.mu.Unlock()
	if stuck != nil {
		<-stuck
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.always != nil {
		return f.always
	}
	if len(f.faults) == 0 {
		return nil
	}
	err := f.faults[0]
	f.faults = f.faults[1:]
	return err
}

func (f *FaultyLog) StoreLogs(l []*raft.Log) error {
	return f.write(func() error { return f.Store.StoreLogs(l) })
}
func (f *FaultyLog) DeleteRange(a, b uint64) error {
	return f.write(func() error { return f.Store.DeleteRange(a, b) })
}
func (f *FaultyLog) Set(k, v []byte) error {
	return f.write(func() error { return f.Store.Set(k, v) })
}

func (f *FaultyLog) write(do func() error) error {
	if err := f.fault(); err != nil {
		return err
	}
	return do()
}
