package trees

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

var errReleased = errors.New("the lease was released")

// Lease protects a tree from removal. Leases do not survive a restart.
type Lease struct {
	Dir      string // the copy if there is one, otherwise the original's path without links
	Original bool
	// Withheld lists the credential files that an original had when it was last checked, relative
	// to Dir. The caller must not modify it.
	Withheld []string

	cache *Cache
	// These are guarded by Cache.mu.
	tree    *tree // nil after Release
	granted []uint32
	patches []*patch
}

// Use returns a lease on a complete tree. It checks no files.
func (c *Cache) Use(id ID) (*Lease, error) {
	c.mu.Lock()
	t := c.trees[id]
	if t == nil || !t.info().Complete() {
		c.mu.Unlock()
		return nil, notFound(id)
	}
	t.holds++
	t.leases++
	l := &Lease{Dir: t.path(copyDir), cache: c, tree: t}
	if !t.hasCopy {
		l.Dir = t.original.real
		l.Original = true
		l.Withheld = t.original.withheld
	}
	c.mu.Unlock()
	c.touch(t)
	return l, nil
}

// hold protects the tree until Cache.release, even if the lease ends first.
func (l *Lease) hold() (*tree, error) {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	if l.tree == nil {
		return nil, errReleased
	}
	l.tree.holds++
	return l.tree, nil
}

// MkdirTemp creates a private directory for the caller, who removes it. After a crash, Open does.
func (l *Lease) MkdirTemp() (string, error) {
	return os.MkdirTemp(filepath.Join(l.cache.dir, tempDir), "")
}

// Grant lets an account reach Dir by its path until Release. The account must be able to traverse
// the data directory. Bind mounts need no grant.
func (l *Lease) Grant(uid uint32) error {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	t := l.tree
	if t == nil {
		return errReleased
	}
	if l.Original || int(uid) == os.Geteuid() {
		return nil
	}
	if err := errors.Join(setAccess(t.dir, uid, true), os.Chmod(l.cache.dir, 0o711)); err != nil {
		return fmt.Errorf("let user %d read %s (the file system must support ACLs): %w", uid, l.Dir, err)
	}
	if t.grants == nil {
		t.grants = map[uint32]int{}
	}
	t.grants[uid]++
	l.granted = append(l.granted, uid)
	return nil
}

// Release ends the lease. It may be called more than once.
func (l *Lease) Release() {
	c := l.cache
	c.mu.Lock()
	t := l.tree
	l.tree = nil
	for _, uid := range l.granted {
		t.grants[uid]--
		if t.grants[uid] == 0 {
			if err := setAccess(t.dir, uid, false); err != nil {
				c.logger.Warn("failed to revoke access to a copy", "directory", t.dir, "uid", uid, "error", err)
			}
		}
	}
	l.granted = nil
	if t != nil {
		t.leases--
		l.releasePatches(t)
	}
	c.mu.Unlock()
	if t != nil {
		c.touch(t)
		c.release(t)
	}
}

// setAccess adds an account to those that may traverse dir, or removes it. It edits the ACL on
// disk, which also has the accounts of runs that started before the node did.
func setAccess(dir string, uid uint32, allow bool) error {
	// See linux/posix_acl_xattr.h.
	const (
		attribute = "system.posix_acl_access"
		version   = 2
		noID      = 1<<32 - 1

		tagOwner, tagUser, tagGroup, tagMask, tagOther = 0x01, 0x02, 0x04, 0x10, 0x20
	)
	order := binary.LittleEndian
	acl := make([]byte, 4096)
	n, err := unix.Getxattr(dir, attribute, acl)
	if err != nil && !errors.Is(err, unix.ENODATA) {
		return err
	}
	var users []uint32
	for at := 4; at+8 <= n; at += 8 {
		if id := order.Uint32(acl[at+4:]); order.Uint16(acl[at:]) == tagUser && id != uid {
			users = append(users, id)
		}
	}
	if allow {
		users = append(users, uid)
	}
	slices.Sort(users)
	acl = order.AppendUint32(acl[:0], version)
	add := func(tag, permissions uint16, id uint32) {
		acl = order.AppendUint32(order.AppendUint16(order.AppendUint16(acl, tag), permissions), id)
	}
	add(tagOwner, 7, noID)
	for _, id := range users {
		add(tagUser, 1, id)
	}
	add(tagGroup, 0, noID)
	add(tagMask, 1, noID)
	add(tagOther, 0, noID)
	return unix.Setxattr(dir, attribute, acl, 0)
}
