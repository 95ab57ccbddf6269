package inputs

import (
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/fsm"
)

// action is the next step that brings the disk and the state closer for one tree.
type action string

const (
	idle     action = ""
	obtain   action = "obtain"   // adopt an original or fetch a copy, because the state wants it
	adopt    action = "adopt"    // look for an identical original
	announce action = "announce" // report what the disk has
	lose     action = "lose"     // report that the disk lacks what the state lists
	discard  action = "discard"  // delete the copy
	forget   action = "forget"   // delete everything, because the state has no such tree
	verify   action = "verify"   // check that the original is unchanged
	localize action = "localize" // replace an original on a file server with a copy
	backUp   action = "back up"  // volunteer as the second holder
)

// facts is what is known about one tree on this machine.
type facts struct {
	tree *fsm.Tree   // nil if the state has no such tree
	here *fsm.Holder // this machine's holder, or nil
	disk trees.Info
	// known is set if the cache has at least the manifest.
	known bool
	// needed is set if an experiment that has not ended refers to the tree.
	needed bool
	// due is set if it is time to look at the original's directory again.
	due bool
	// source is set if the tree is the current version of a dataset that was registered here.
	source bool
	// damaged is set if the copy has failed verification.
	damaged bool
	// inherited is set for a copy that was here when the node started, until the state has listed
	// or rejected it. restored is set if the state was ever restored from a backup.
	inherited, restored bool
}

// decide returns the next action for a tree. It does not consider backUp.
func (f facts) decide() action {
	switch {
	case f.tree == nil && f.known:
		return forget
	case f.tree == nil:
		return idle
	case f.damaged && f.here != nil && f.here.State == fsm.HolderComplete:
		return lose
	case f.damaged:
		return discard
	case f.here == nil:
		return f.unlisted()
	case f.here.State == fsm.HolderWanted:
		return obtain
	case f.here.State == fsm.HolderFailed:
		// A partial copy stays, so that a retry resumes it.
		if f.disk.Copy {
			return announce
		}
		if f.due && (f.needed || f.here.Original) {
			return adopt
		}
	case !f.disk.Complete():
		return lose
	case f.here.Original == f.disk.Copy:
		return announce
	case f.here.Syncing:
		return localize
	case f.due && (f.here.Original || (f.source && f.disk.Original != "")):
		return verify
	case f.here.Original && f.disk.Partial:
		return discard
	}
	return idle
}

// unlisted decides about a tree for which the state has no holder on this machine.
func (f facts) unlisted() action {
	switch {
	case f.disk.Copy && f.inherited && (f.restored || len(f.tree.Sources()) == 0):
		// The state may be older than the copy, and the holders that it lists may have none.
		return announce
	case f.disk.Copy || f.disk.Partial:
		return discard
	case f.due && (f.needed || f.disk.Original != ""):
		return adopt
	}
	return idle
}

// lookAgain returns the time between two looks at an original, given how long the last one took.
// The factors bound the share of time that a machine spends on them.
func lookAgain(took time.Duration, urgent, newlyNeeded bool) time.Duration {
	switch {
	case newlyNeeded:
		return 20 * took
	case urgent:
		return 30*time.Second + 100*took
	}
	return 10*time.Minute + 1000*took
}

const (
	// backUpAfter leaves time for the planner to order a copy, which makes a backup unnecessary.
	backUpAfter = 5 * time.Second
	// backUpTurn is how long each machine has to volunteer before the next one may.
	backUpTurn = 10 * time.Second
)

// needsBackup reports whether a tree depends on one machine, not counting the machine without, and
// cannot be made again. That applies to an environment, and to the current version of a dataset
// whose original is gone or is in the directory of a removed user.
func needsBackup(v fsm.View, t *fsm.Tree, without string) bool {
	holders := slices.DeleteFunc(slices.Clone(t.Holders), func(h fsm.Holder) bool {
		n := v.Node(h.Node)
		return h.State == fsm.HolderFailed || h.Node == without || (n != nil && n.ReportedLost)
	})
	switch {
	case len(holders) != 1 || holders[0].State != fsm.HolderComplete:
		return false
	case t.Kind == fsm.TreeEnvironment:
		return t.KeepUntil.IsZero() // it has a grace period only while no submission refers to it
	}
	return v.IsCurrent(t.ID) && (!holders[0].Original || v.Removed(t.Owner))
}

// backUpDelay returns how long self should wait before it volunteers as the second holder of a
// tree, and false if it should not. Machines take turns in an order that depends on the tree, so
// that the first one with room gets it, without knowing the others' room.
func backUpDelay(t *fsm.Tree, self string, candidates []string) (time.Duration, bool) {
	if t.Holder(self) != nil || !slices.Contains(candidates, self) {
		return 0, false
	}
	rank := func(node string) string {
		sum := sha256.Sum256([]byte(t.ID + node))
		return string(sum[:])
	}
	turn := 0
	mine := rank(self)
	for _, node := range candidates {
		if t.Holder(node) == nil && strings.Compare(rank(node), mine) < 0 {
			turn++
		}
	}
	return backUpAfter + time.Duration(turn)*backUpTurn, true
}
