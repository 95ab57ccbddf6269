package raftlog

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

// Space monitors the free space of the data directory. It keeps space for the log, and a reserve
// for the node's other essential writes.
type Space struct {
	dir     string
	limits  DiskLimits
	meter   diskbudget.Meter
	reserve *reserve
	log     *slog.Logger
	// allocated is the size that the log file had when it last got its blocks in advance.
	allocated atomic.Int64

	mu      sync.Mutex
	state   DiskState
	changed chan struct{}
}

// DirName is the name of raft's directory in the data directory.
const DirName = "raft"

// OpenSpace returns the Space of a data directory, and creates as much of its reserve as fits.
func OpenSpace(dir string, limits DiskLimits, meter diskbudget.Meter, log *slog.Logger) (*Space, error) {
	u, err := measure(meter, dir)
	if err != nil {
		return nil, err
	}
	limits = limits.withDefaults(u)
	s := &Space{dir: dir, limits: limits, meter: meter, reserve: newReserve(dir, limits.Reserve), log: log, changed: make(chan struct{})}
	if err := s.step(); err != nil {
		log.Warn("could not reserve emergency disk space", "error", err)
	}
	return s, nil
}

// startRoom is the space for the small files that a member writes when it starts.
const startRoom = 1 << 20

// RoomToStart returns an error if a node has no room to open its data directory. A new node needs
// room for its reserve. A member uses its reserve, because the others may need its vote to delete
// files.
func RoomToStart(dir string, limits DiskLimits, meter diskbudget.Meter, member bool) error {
	u, err := measure(meter, dir)
	if err != nil {
		return err
	}
	limits = limits.withDefaults(u)
	r := newReserve(dir, limits.Reserve)
	want := limits.nothing() + max(0, limits.Reserve-r.left())
	if member {
		want = min(limits.nothing(), startRoom)
	}
	for freed := member; freed && u.free < want; {
		if freed, err = r.release(0); err == nil {
			u, err = measure(meter, dir)
		}
		if err != nil {
			return err
		}
	}
	switch {
	case u.free < want:
		return fmt.Errorf("%w: %s has less than the %d MiB free that the node needs", ErrDiskFull, dir, want>>20+1)
	case u.noFiles:
		return fmt.Errorf("%w: cannot create more files in %s (out of inodes)", ErrDiskFull, dir)
	}
	return nil
}

// Run measures until ctx ends. It never ends the node: a disk that cannot be measured may still
// take writes, and one that does not is noticed where they are made.
func (s *Space) Run(ctx context.Context, control *passes.Control) error {
	for pause := time.Duration(0); control.Sleep(ctx, passes.DiskState, pause) == nil; pause = time.Second {
		if err := s.step(); err != nil {
			s.log.Warn("monitor the disk", "error", err)
		}
	}
	return nil
}

func (s *Space) step() error {
	s.allocateLog()
	u, err := measure(s.meter, s.dir)
	if err != nil {
		return err
	}
	before := s.reserve.left()
	switch spare := u.free - s.limits.nothing(); {
	case spare < 0: // the first portion is for small writes that nothing retries
		_, err = s.reserve.release(portions - 1)
	case before < s.limits.Reserve && spare >= 2*s.reserve.portion():
		err = s.reserve.grow(spare)
	}
	u.free -= s.reserve.left() - before
	s.Set(s.limits.judge(u, s.reserve.held(), s.State()))
	return err
}

// allocateLog gives the log file its blocks in advance, so that entries can be stored however fast
// others fill the disk. Where that fails, a write that finds no space calls MakeRoom.
func (s *Space) allocateLog() {
	path := filepath.Join(s.dir, DirName, logFile)
	info, err := os.Stat(path)
	if err == nil && info.Size() != s.allocated.Load() && !noSpace(preallocate(path, info.Size()+s.reserve.portion())) {
		s.allocated.Store(info.Size())
	}
}

// MakeRoom releases a portion of the reserve for a write to the log that found no space. It returns
// false if none is left.
func (s *Space) MakeRoom() bool {
	defer s.allocateLog()
	return s.release(0)
}

// Lend is like MakeRoom for a write that will free space. It leaves a quarter for the log.
func (s *Space) Lend() bool { return s.release(portions / 4) }

func (s *Space) release(keep int64) bool {
	freed, err := s.reserve.release(keep)
	if err != nil {
		s.log.Error("could not release the emergency disk space", "error", err)
	}
	s.Set(DiskFull)
	return freed
}

func (s *Space) State() DiskState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *Space) Set(state DiskState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state == s.state {
		return
	}
	if s.state != "" {
		s.log.Log(context.Background(), levelOf(state), "disk of the data directory", "was", s.state, "is", state, "dir", s.dir)
	}
	s.state = state
	close(s.changed)
	s.changed = make(chan struct{})
}

func levelOf(state DiskState) slog.Level {
	if state.Short() {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

func (s *Space) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}
