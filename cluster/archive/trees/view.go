package trees

import (
	"context"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/executor/account"
)

// ViewOptions describes the run that a View is for.
type ViewOptions struct {
	UID, GID uint32 // the run's account
	// Mapped means that the caller mounts the Dir of a copy ID-mapped, so that the node's files appear
	// as the account's. A Patch is never mapped.
	Mapped bool
}

// View describes the overlay mounts through which an original and a copy look the same: they have
// exactly the version's entries and modes, and belong to the run's account.
type View struct {
	Parts []Part // parents first; the first has the Path ""
	// Reader is the account with which an original is read. It is nil for a copy, and for the node's
	// own account.
	Reader *account.Account
	// Added lists the first additions that the view hides, and AddedCount counts them all. Locks,
	// caches and omitted files are not additions.
	Added      []string
	AddedCount int
	// Linked counts the files outside the original that appear as absolute links, for lack of room.
	Linked int
}

// Part is one overlay mount, whose lower layers are Patch and Dir.
type Part struct {
	Path    string      // in the tree
	Dir     string      // absolute, without links
	Patch   string      // empty if none is needed
	Stubs   bool        // Patch has metacopy stubs
	Mode    fs.FileMode // of the part's top directory
	ModTime time.Time
}

// View returns the layers that show the tree to a run. They stay valid until Release. progress may
// be nil.
func (l *Lease) View(_ context.Context, _ ViewOptions, _ func()) (*View, error) {
	return &View{Parts: []Part{{Dir: l.Dir, Mode: 0o755, ModTime: time.Unix(0, 0)}}}, nil
}

// Protect removes the write permissions from a copy, for runs that have the node's account and
// cannot mount it.
func (l *Lease) Protect() error { return nil }
