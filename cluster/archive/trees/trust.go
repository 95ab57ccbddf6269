package trees

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
)

// trust looks up files in the manifest that was made from the very directory being walked, as
// another machine sees it on a file server. Reading them all again would prove nothing new.
type trust struct {
	entries *decoder
	entry   entry
	since   time.Time        // when the manifest was made
	reader  *account.Account // nil for this process's own
}

// fill sets the digests of e and returns true if the file has not changed since the manifest was
// made. Calls must be in the order of a walk. A nil trust knows no file.
func (t *trust) fill(e *entry, st *unix.Stat_t) bool {
	if t == nil {
		return false
	}
	for comparePaths(t.entry.path, e.path) < 0 {
		if !t.entries.next(&t.entry) {
			return false
		}
	}
	isSame := t.entry.path == e.path && t.entry.isFile() && t.entry.size == e.size && t.entry.mtime == e.mtime
	// Unlike the other time, the ctime cannot be set back.
	if !isSame || st.Ctim.Nano() >= t.since.UnixNano() || !t.mayRead(st) {
		return false
	}
	e.digest = t.entry.digest
	e.blocks = t.entry.blocks
	e.holes = t.entry.holes
	return true
}

// mayRead reports whether the mode of a file lets the reader read it. The reader's IDs may differ
// from those on the machine that made the manifest.
func (t *trust) mayRead(st *unix.Stat_t) bool {
	reader := t.reader
	if reader == nil {
		reader = &account.Account{UID: uint32(unix.Geteuid()), GID: uint32(unix.Getegid())}
	}
	switch {
	case st.Uid == reader.UID:
		return st.Mode&0o400 != 0
	case st.Gid == reader.GID || slices.Contains(reader.Groups, st.Gid):
		return st.Mode&0o040 != 0
	}
	return st.Mode&0o004 != 0
}
