package leader

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// In a large cluster only so many attempts are on their way to a start at once. Each start makes work for the leader and for every replica, and
// a leader that is behind with a hundred of them misses its heartbeats. Starts take some 30 ms, so this allows hundreds a second.
const (
	mostStarting = 12
	// slowStart is after how long an attempt no longer counts: it fetches code or a checkpoint, which is no load for the leader.
	slowStart = time.Second
)

// mayAssign says how many of some assignments are made now.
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
