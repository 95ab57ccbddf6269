package membership

import "github.com/deveronica/cvlab/fsm"

// StateRange holds the oldest and newest state versions at which a binary works. Every node gossips
// its own.
type StateRange [2]int

// OwnRange returns the StateRange of this binary.
func OwnRange() StateRange { return StateRange{fsm.Floor, fsm.Newest} }
