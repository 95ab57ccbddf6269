package plan

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Hold is the set of places in which one machine has some content.
type Hold uint8

// The places of content.
const (
	Packed   Hold = 1 << iota // in the store
	Spare                     // a large file in the directory of a retired attempt
	Original                  // a file of an ended attempt that cvlab never removes
	Live                      // a file that a running job may still overwrite
	// Cached marks content that is in the store although no snapshot in view refers to it. It is no
	// copy, but needs no room to become one.
	Cached
	// Twice marks a Spare file that has a duplicate in another retired attempt.
	Twice
)

// Counts reports whether the machine has a copy.
func (h Hold) Counts() bool { return h&(Packed|Spare|Original|Live) != 0 }

// OnlyLive reports whether a running job can destroy the machine's only copy. That is a source for
// other copies, but protects nothing that an earlier attempt left.
func (h Hold) OnlyLive() bool { return h&(Packed|Spare|Original|Live) == Live }

// Room is how many more bytes of each tier a machine accepts.
type Room [Tiers]int64

// Machine is what one machine has reported about an experiment.
type Machine struct {
	ID    string
	Room  Room
	Knows []snapshot.ID
	Owns  []runs.Ref // the runs whose directories it has
	Holds map[store.Content]Hold
	// Leaving is set while it hands over its content. It gets no copies, and is no verifier.
	Leaving bool
}

// View is what some machines have of one experiment.
type View struct {
	Snapshots []*snapshot.Snapshot
	Machines  []*Machine // in the order in which they are preferred for copies
}

// Holders returns the machines that have a copy of some content.
func (v View) Holders(c store.Content) (holders []*Machine) {
	for _, m := range v.Machines {
		if m.Holds[c].Counts() {
			holders = append(holders, m)
		}
	}
	return holders
}

// Machine returns the machine with an ID, or nil.
func (v View) Machine(id string) *Machine {
	if i := slices.IndexFunc(v.Machines, func(m *Machine) bool { return m.ID == id }); i >= 0 {
		return v.Machines[i]
	}
	return nil
}

// Owner returns the machine that has a run's directory, or nil.
func (v View) Owner(run runs.Ref) *Machine {
	if i := slices.IndexFunc(v.Machines, func(m *Machine) bool { return slices.Contains(m.Owns, run) }); i >= 0 {
		return v.Machines[i]
	}
	return nil
}
