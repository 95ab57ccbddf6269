package sched

import (
	"crypto/sha256"
	"encoding/base64"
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
	// directory that it has not checked yet is absent.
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
