package raftlog

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Space keeps an eye on the room of the data directory, and the reserve in it.
type Space struct {
	dir     string
	limits  DiskLimits
	reserve *reserve
	log     *slog.Logger

	mu      sync.Mutex
	state   DiskState
	changed chan struct{}
}

func OpenSpace(dir string, limits DiskLimits, log *slog.Logger) (*Space, error) {
	u, err := measure(dir)
	if err != nil {
		return nil, err
	}
	limits = limits.withDefaults(u)
	s := &Space{dir: dir, limits: limits, reserve: newReserve(dir, limits.Reserve), log: log, changed: make(chan struct{})}
	if !s.reserve.held() {
		if err := s.reserve.take(); err != nil {
			log.Warn("could not reserve emergency disk space", "error", err)
		}
	}
	s.Set(limits.judge(u, s.reserve.held(), ""))
	return s, nil
}

// RoomToStart says whether a node may open its data directory: its reserve is there, or there is room for it. The error
// says what to do when there is not.
func RoomToStart(dir string, limits DiskLimits) error {
	u, err := measure(dir)
	if err != nil {
		return err
	}
	limits = limits.withDefaults(u)
	want := limits.nothing()
	if !newReserve(dir, limits.Reserve).held() {
		want += limits.Reserve
	}
	switch {
	case u.free < want:
		return fmt.Errorf("%w: %s has less than the %d MiB free that the node needs", ErrDiskFull, dir, want>>20+1)
	case u.noFiles:
		return fmt.Errorf("%w: cannot create more files in %s (out of inodes)", ErrDiskFull, dir)
	}
	return nil
}

// Run measures until ctx ends. It never ends the node: a disk that cannot be measured may still take writes, and one
// that does not is noticed where they are made.
func (s *Space) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := s.step(); err != nil {
			s.log.Warn("monitor the disk", "error", err)
		}
		_ = backoff.Sleep(ctx, time.Second)
	}
	return nil
}

func (s *Space) step() error {
	u, err := measure(s.dir)
	if err != nil {
		return err
	}
	held := s.reserve.held()
	switch {
	case held && u.free < s.limits.nothing():
		_, err = s.reserve.release()
		held = err != nil
	case !held && u.free >= s.limits.Reserve+s.limits.Floor:
		err = s.reserve.take()
		held, u.free = err == nil, u.free-s.limits.Reserve
	}
	s.Set(s.limits.judge(u, held, s.State()))
	return err
}

// MakeRoom gives up the reserve for a write that found no room. Whether it helps, the write finds out.
func (s *Space) MakeRoom() bool {
	freed, err := s.reserve.release()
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
