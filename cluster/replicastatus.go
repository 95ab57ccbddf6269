package cluster

import (
	"os"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// States of a ReplicaCheck.
const (
	ReplicaUnchecked = "unchecked" // not compared since the node started
	ReplicaOK        = "ok"
	ReplicaDiffers   = "differs"  // outvoted; the repair is under way
	ReplicaRepaired  = "repaired" // recently; it matches the majority again
	ReplicaDisputed  = "disputed" // replicas differ, and there is no majority to repair from
	ReplicaOverdue   = "overdue"  // comparisons should take place, and do not
)

const (
	// repairAlertLife is how long the alert about a repair stays, unless the saved state is removed.
	repairAlertLife = 7 * 24 * time.Hour
	// overdueIntervals is after how many Tuning.CompareEvery without a match a replica is overdue.
	overdueIntervals = 3
)

// ReplicaCheck is the result of comparing a node's replica with those of the voters.
type ReplicaCheck struct {
	State string `json:"state"`
	// Matched is when the replica last matched a majority; zero if not since the node started.
	Matched time.Time `json:"matched,omitzero"`
	// Alert tells an administrator what happened and what to do; zero if all is well.
	Alert message.Message `json:"alert,omitzero"`
}

// ReplicaCheck returns the result for this node.
func (m *Member) ReplicaCheck() ReplicaCheck { return m.sync.status.check(m.nameOf(m.id)) }

// replicaStatus collects the results of comparisons and repairs for ReplicaCheck.
type replicaStatus struct {
	mu         sync.Mutex
	matched    time.Time
	differs    bool
	disputedAt uint64 // index of the mark; 0 if there is no dispute
	missed     int    // intervals since the last match
	file       string // the latest saved state
	failure    string // why the repair has not succeeded yet
}

func (s *replicaStatus) agreed(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.matched, s.differs, s.disputedAt, s.missed, s.failure = now, false, 0, 0, ""
}

func (s *replicaStatus) outvoted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.differs, s.disputedAt = true, 0
}

// disputed records a dispute at a mark, and reports whether it is new.
func (s *replicaStatus) disputed(index uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isNew := s.disputedAt != index
	s.disputedAt = index
	return isNew
}

func (s *replicaStatus) saved(file string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file = file
}

func (s *replicaStatus) failed(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = message.Clip(err.Error(), 200)
}

// intervalEnded counts one Tuning.CompareEvery, if a comparison was expected in it. It reports
// whether the replica has just become overdue.
func (s *replicaStatus) intervalEnded(expected bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !expected {
		s.missed = 0
		return false
	}
	s.missed++
	return s.missed == overdueIntervals
}

func (s *replicaStatus) check(node string) ReplicaCheck {
	s.mu.Lock()
	c := ReplicaCheck{State: ReplicaOK, Matched: s.matched.Truncate(time.Second)}
	switch {
	case s.disputedAt != 0:
		c.State, c.Alert = ReplicaDisputed, message.New("cluster.replica_disputed", "node", node, "index", s.disputedAt)
	case s.differs && s.failure != "":
		c.State, c.Alert = ReplicaDiffers, message.New("cluster.replica_repair_failed", "node", node, "error", s.failure)
	case s.differs:
		c.State, c.Alert = ReplicaDiffers, message.New("cluster.replica_differs", "node", node)
	case s.missed >= overdueIntervals:
		c.State, c.Alert = ReplicaOverdue, message.New("cluster.replica_overdue", "node", node)
	case s.matched.IsZero():
		c.State = ReplicaUnchecked
	}
	file := s.file
	s.mu.Unlock()
	if file == "" || !c.Alert.IsZero() {
		return c
	}
	if info, err := os.Stat(file); err == nil && time.Since(info.ModTime()) < repairAlertLife {
		at := info.ModTime().UTC().Format(time.DateTime)
		c.State, c.Alert = ReplicaRepaired, message.New("cluster.replica_repaired", "node", node, "time", at, "file", file)
	}
	return c
}
