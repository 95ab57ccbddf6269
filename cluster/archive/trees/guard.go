package trees

import (
	"errors"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// sharedDir is the only part of the node's data directory that may be a source.
const sharedDir = "data"

// guard keeps scans out of the node's own files. Permissions are not enough: on a node without
// root, all users' files are read with the node's account.
type guard struct {
	data, cache fileID
	allowed     string // the last directory that passed
}

func (c *Cache) newGuard() (guard, error) {
	var data, cache unix.Stat_t
	if err := errors.Join(unix.Stat(filepath.Dir(c.dir), &data), unix.Stat(c.dir, &cache)); err != nil {
		return guard{}, fmt.Errorf("examine %s: %w", c.dir, err)
	}
	return guard{data: idOf(&data), cache: idOf(&cache)}, nil
}

// resolved is an open file and its location.
type resolved struct {
	fd   int // O_PATH
	stat unix.Stat_t
	path string // absolute, without links
	// refused is set if the file must not be read.
	refused Reason
}

// resolve follows all links in path. It judges the file that it opened, not the name, so swapping a
// link cannot bypass it. The caller closes fd.
func (g *guard) resolve(dir int, path string) (*resolved, error) {
	fd, err := openAt(dir, path, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	r := &resolved{fd: fd}
	if err = fstat(fd, &r.stat); err == nil {
		r.path, err = readlinkAt(unix.AT_FDCWD, proc.FDPath(fd))
	}
	if err != nil {
		closeFD(fd)
		return nil, err
	}
	var named unix.Stat_t
	switch {
	case (!isDir(&r.stat) && !isRegular(&r.stat)) || isKernelFS(fd):
		r.refused = Special
	case lstatAt(unix.AT_FDCWD, r.path, &named) != nil || idOf(&named) != idOf(&r.stat):
		// A link through /proc/self/fd leads to files that the owner cannot reach by name.
		r.refused = Special
	case g.isOwn(&r.stat) || g.isInsideOwn(r.path):
		r.refused = NodeData
	}
	return r, nil
}

func (g *guard) isOwn(st *unix.Stat_t) bool { return idOf(st) == g.data || idOf(st) == g.cache }

// isInsideOwn compares the identities of the ancestors of path, which also detects bind mounts.
func (g *guard) isInsideOwn(path string) bool {
	parent := filepath.Dir(path)
	if parent == g.allowed {
		return false
	}
	for child := path; child != "/"; child = filepath.Dir(child) {
		var st unix.Stat_t
		if lstatAt(unix.AT_FDCWD, filepath.Dir(child), &st) != nil {
			return true
		}
		if g.isOwn(&st) {
			return idOf(&st) != g.data || filepath.Base(child) != sharedDir
		}
	}
	g.allowed = parent
	return false
}

// isKernelFS reports whether fd is in a file system whose files describe the reading process or the
// machine.
func isKernelFS(fd int) bool {
	var fs unix.Statfs_t
	if unix.Fstatfs(fd, &fs) != nil {
		return false
	}
	switch fs.Type {
	case unix.PROC_SUPER_MAGIC, unix.SYSFS_MAGIC, unix.DEBUGFS_MAGIC, unix.TRACEFS_MAGIC,
		unix.CGROUP_SUPER_MAGIC, unix.CGROUP2_SUPER_MAGIC:
		return true
	}
	return false
}
