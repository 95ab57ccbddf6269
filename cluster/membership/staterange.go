package membership

import "github.com/deveronica/cvlab/fsm"

// StateRange holds the oldest and newest state versions that a binary supports. Every node gossips
// its own.
type StateRange [2]int

// OwnRange returns the StateRange of this binary.
func OwnRange() StateRange { return StateRange{fsm.Oldest, fsm.Newest} }

// OrFirst returns r, or the range of version 1 if r is zero. Binaries that predate state versions
// report no range and support only the first.
func (r StateRange) OrFirst() StateRange {
	if r == (StateRange{}) {
		return StateRange{1, 1}
	}
	return r
}
