package leader

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// A large cluster limits the number of attempts that are starting concurrently. Each start creates
// work for the leader and every replica, and a leader with a backlog of a hundred starts misses its
// heartbeats. A start takes about 30 ms, so the limit allows hundreds per second.
const (
	mostStarting = 12
	// slowStart is the age at which an attempt stops counting toward the limit. It is then fetching
	// code or a checkpoint, which puts no load on the leader.
	slowStart = time.Second
)

// mayAssign returns how many of the wanted assignments may be made now.
func mayAssign(v fsm.View, now time.Time, wanted int) int {
	nodes := 0
	for range v.Nodes() {
		nodes++
	}
	if wanted == 0 || nodes <= mostStarting {
		return wanted
	}
	room := mostStarting
	for p := range v.OpenParts() {
		if a := p.Attempt; !p.Ordinary && a.State == fsm.AttemptAssigned && a.Node == p.Node && now.Sub(a.AssignedAt) < slowStart {
			room--
		}
	}
	return min(wanted, max(0, room))
}
