package trees

import (
	"context"
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// legacyMode returns the mode of an entry whose manifest has none.
func legacyMode(t entryType) uint32 {
	if t == typeFile {
		return 0o644
	}
	return 0o755
}

// recordedMode returns a file's mode for the manifest. A run owns all that it sees, so the owner
// must be able to read what the scan could.
func recordedMode(st *unix.Stat_t) uint32 {
	if isDir(st) {
		return st.Mode&0o777 | 0o500
	}
	return st.Mode&0o777 | 0o400
}

var isRoot = sync.OnceValue(func() bool { return os.Geteuid() == 0 })

// copyMode returns the mode of an entry in a writable copy. A root node may grant users access, so
// there everyone can read it, and only the node's account and group can write it.
func (e *entry) copyMode() uint32 {
	if !isRoot() {
		return e.mode
	}
	return e.mode&0o775 | legacyMode(e.typ)&0o555
}

// protection reports whether the entries of a copy have their write permissions. It is stored as
// the mode of the copy's root.
type protection uint32

const (
	writable protection = 0o755
	readOnly protection = 0o555 // also all copies stored by earlier releases
	mixed    protection = 0o755 | unix.S_ISVTX
)

func (t *tree) has(p protection) bool {
	var st unix.Stat_t
	return unix.Stat(t.path(copyDir), &st) == nil && protection(st.Mode&0o1777) == p
}

func (t *tree) mark(p protection) error { return unix.Chmod(t.path(copyDir), uint32(p)) }

// Protect removes the write permissions from a copy, for runs that have the node's account and
// cannot mount it. It does nothing to an original.
func (l *Lease) Protect() error {
	if l.Original {
		return nil
	}
	t, err := l.hold()
	if err != nil {
		return err
	}
	defer l.cache.release(t)
	return l.cache.setProtection(context.Background(), t, readOnly, func() {})
}

func (c *Cache) setProtection(ctx context.Context, t *tree, p protection, progress func()) error {
	if t.has(p) {
		return nil
	}
	c.protecting.Lock()
	defer c.protecting.Unlock()
	if t.has(p) {
		return nil
	}
	for _, affected := range append(c.relatedTrees(t), t) {
		if !affected.has(p) {
			_ = affected.mark(mixed) // it may be incomplete, or just removed
		}
	}
	l, err := openLayout(t.path(manifestFile))
	if err != nil {
		return err
	}
	dir := t.path(copyDir)
	err = l.each(ctx, func(e *entry) error {
		progress()
		mode := e.copyMode()
		path := join(dir, e.path)
		if p == readOnly {
			mode &^= 0o222
		}
		var st unix.Stat_t
		if unix.Lstat(path, &st) != nil || isLink(&st) || st.Mode&0o777 == mode {
			return nil
		}
		return writeError(path, unix.Chmod(path, mode))
	})
	if err := errors.Join(err, l.close()); err != nil {
		return err
	}
	return writeError(dir, t.mark(p))
}
