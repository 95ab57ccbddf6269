package sched

import (
	"crypto/sha256"
	"encoding/base64"

	"github.com/deveronica/cvlab/fsm"
)

// InputStatus is what a machine reports about the inputs of experiments.
type InputStatus struct {
	// Transfers lists the trees that the machine is receiving.
	Transfers []Transfer
	// Room is the number of bytes that its cache could still accept after evicting every copy that
	// may be evicted. The transfers in progress are not deducted for bytes that have not arrived.
	// Room applies only if RoomKnown is set.
	Room      int64
	RoomKnown bool
	// Rate is the speed of its last sizable transfer in bytes per second, or 0 if there was none.
	Rate int64
	// Directories reports, by Directory.Key, whether the machine has a local data directory. A
	// directory that it has not checked yet is absent. It also has the ViewKey of each view that is
	// prepared.
	Directories map[string]bool
	// Outages names, by submission, a mount that its runs need and that does not respond.
	Outages map[uint64]string
}

// Transfer is the progress of one incoming tree.
type Transfer struct {
	Tree string // ID
	// Done and Total are in bytes. Done includes what was reused from other versions.
	Done, Total int64
	// Rate is the current speed in bytes per second, or 0 if it is not known yet.
	Rate int64
}

// Directory is a local data directory that a user's experiments need.
type Directory struct {
	User, Path string
}

// Key returns a short, fixed-size name for the directory. Health reports carry keys, because paths
// are long and private.
func (d Directory) Key() string {
	sum := sha256.Sum256([]byte(d.User + "\x00" + d.Path))
	return base64.RawURLEncoding.EncodeToString(sum[:6])
}

// mostUnprepared is the number of files up to which a view takes less than a second to build.
const mostUnprepared = 2000

// NeedsPreparing reports whether a machine prepares a user's view of a tree before it is assigned
// her runs, because that could keep a GPU idle for long.
func NeedsPreparing(t *fsm.Tree) bool {
	return t != nil && t.Kind == fsm.TreeDataset && t.Files > mostUnprepared
}

// ViewKey returns the name of a user's view of a tree in InputStatus.Directories.
func ViewKey(user, tree string) string { return Directory{user, tree}.Key() }
