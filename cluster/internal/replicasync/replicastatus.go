package replicasync

import (
	"os"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// States of a Result.
const (
	Unchecked = "unchecked" // not compared since the node started
	OK        = "ok"
	Differs   = "differs"  // outvoted; the repair is in progress
	Repaired  = "repaired" // recently repaired; matches the quorum again
	Disputed  = "disputed" // replicas differ; no quorum to repair from
	Overdue   = "overdue"  // expected comparisons are not happening
)

const (
	// repairAlertLife is how long the alert about a repair lasts, unless the saved state is
	// removed.
	repairAlertLife = 7 * 24 * time.Hour
	// overdueIntervals is the number of Tuning.CompareEvery intervals without a match after which a
	// replica is overdue.
	overdueIntervals = 3
)

// Result is the result of comparing a node's replica with those of the voters.
type Result struct {
	State string `json:"state"`
	// Matched is when the replica last matched a quorum, or zero if it has not since the node
	// started.
	Matched time.Time `json:"matched,omitzero"`
	// Alert explains to an administrator what happened and what to do. It is zero if there is no
	// problem.
	Alert message.Message `json:"alert,omitzero"`
}

// Result returns the outcome of the comparisons and repairs so far.
func (s *Syncer) Result() Result { return s.status.check(s.NameOf(s.ID)) }

// replicaStatus collects the results of comparisons and repairs for Result.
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
	s.matched = now
	s.differs = false
	s.disputedAt = 0
	s.missed = 0
	s.failure = ""
}

func (s *replicaStatus) outvoted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.differs = true
	s.disputedAt = 0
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

// intervalEnded counts one Tuning.CompareEvery interval, if a comparison was expected in it. It
// reports whether the replica has just become overdue.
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

func (s *replicaStatus) check(node string) Result {
	s.mu.Lock()
	c := Result{State: OK, Matched: s.matched.Truncate(time.Second)}
	switch {
	case s.disputedAt != 0:
		c.State = Disputed
		c.Alert = message.New("cluster.replica_disputed", "node", node, "index", s.disputedAt)
	case s.differs && s.failure != "":
		c.State = Differs
		c.Alert = message.New("cluster.replica_repair_failed", "node", node, "error", s.failure)
	case s.differs:
		c.State = Differs
		c.Alert = message.New("cluster.replica_differs", "node", node)
	case s.missed >= overdueIntervals:
		c.State = Overdue
		c.Alert = message.New("cluster.replica_overdue", "node", node)
	case s.matched.IsZero():
		c.State = Unchecked
	}
	file := s.file
	s.mu.Unlock()
	if file == "" || !c.Alert.IsZero() {
		return c
	}
	if info, err := os.Stat(file); err == nil && time.Since(info.ModTime()) < repairAlertLife {
		at := info.ModTime().UTC().Format(time.DateTime)
		c.State = Repaired
		c.Alert = message.New("cluster.replica_repaired", "node", node, "time", at, "file", file)
	}
	return c
}
