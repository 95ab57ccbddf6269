package mounts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
)

// maxEntries limits the size of a directory that is covered, because each entry takes a mount.
const maxEntries = 10_000

// tree creates mount points. Where it cannot or must not create one on disk, it covers the parent
// directory with a tmpfs and binds the parent's entries into that. A cover ends up read-only, so a
// job's new files are never lost in it. For the same reason, a directory in which the job can write
// is covered only if it is Foreign.
type tree struct {
	user   *account.Account
	own    map[string]bool // directories on a cover
	covers []*os.File
}

// makePoint ensures that m.Target is a real path to a directory or file that the user can reach.
func (t *tree) makePoint(m Mount, isDir bool) error {
	names := strings.Split(m.Target[1:], "/")
	dir := "/"
	for i, name := range names {
		if err := t.makeEntry(m, dir, names[i:], isDir || i < len(names)-1); err != nil {
			return err
		}
		dir = filepath.Join(dir, name)
	}
	return nil
}

// makeEntry ensures that dir has the entry rest[0]. rest is the path from dir to the target.
func (t *tree) makeEntry(m Mount, dir string, rest []string, isDir bool) error {
	path := filepath.Join(dir, rest[0])
	if !t.own[dir] {
		if done, err := t.useDisk(m, dir, path, isDir); done || err != nil {
			return err
		}
	} else if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink == 0 {
		return nil
	}
	// The target's ancestors keep their content, which may be behind a symlink.
	var old *os.File
	if len(rest) > 1 && dir != m.Foreign && t.canEnter(path) {
		var err error
		if old, err = os.OpenFile(path, unix.O_PATH|unix.O_DIRECTORY, 0); err != nil {
			return err
		}
		defer old.Close()
	}
	if t.own[dir] {
		_ = os.Remove(path) // a symlink, if anything; create reports a failure
	} else if err := t.cover(dir, rest[0], dir == m.Foreign); err != nil {
		return err
	}
	if err := create(path, isDir, 0o755); err != nil {
		return err
	}
	if old != nil && path != m.Foreign {
		return bind(pathOf(old), path)
	}
	t.own[path] = true
	if old == nil {
		return nil
	}
	entries, _ := list(path, old) // the job does not depend on a foreign directory's content
	return fill(path, old, entries, rest[1])
}

// useDisk reports whether path, an entry of dir, can be used as it is on disk, and creates it if
// the user could. Otherwise dir must be covered.
func (t *tree) useDisk(m Mount, dir, path string, isDir bool) (bool, error) {
	if dir == m.Foreign || !t.canEnter(dir) {
		return false, nil
	}
	var info fs.FileInfo
	err := t.user.Try(func() (err error) {
		if info, err = os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			info = nil
			return create(path, isDir, modeOf(m, path))
		}
		return err
	})
	switch {
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS):
		return false, nil
	case errors.Is(err, fs.ErrExist): // another job has just created it
		return true, nil
	case err != nil:
		return false, err
	case info == nil:
		if path == m.Foreign {
			t.disown(path)
		}
		return true, nil
	case info.Mode()&fs.ModeSymlink != 0 || info.IsDir() != isDir:
		if t.canWrite(dir) {
			return false, fmt.Errorf("%s is a symlink or has the wrong type", path)
		}
		return false, nil
	case path == m.Foreign && dir != "/" && !t.canWrite(dir):
		// Removing a directory detaches the mounts on it, so prefer to cover its parent.
		parent, err := os.Open(dir)
		if err == nil {
			defer parent.Close()
			_, err = list(dir, parent)
		}
		return err != nil, nil
	}
	return true, nil
}

// modeOf returns the mode of a directory that is created on disk on the way to a target.
func modeOf(m Mount, path string) fs.FileMode {
	if path == m.Foreign {
		return 0o700
	}
	return 0o755
}

// disown transfers a directory created as the user to root, whose program may return to it.
func (t *tree) disown(path string) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && t.user != nil && info.Sys().(*syscall.Stat_t).Uid == t.user.UID {
		_ = f.Chown(0, 0) // the mount works with any owner
	}
}

// cover mounts a tmpfs on dir that shows what the user could reach in dir, except for one entry. If
// lenient, entries that cannot be listed are left out.
func (t *tree) cover(dir, except string, lenient bool) error {
	old, err := os.OpenFile(dir, unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer old.Close()
	var entries []fs.DirEntry
	if t.canEnter(dir) {
		if entries, err = list(dir, old); err != nil && !lenient {
			return err
		}
	}
	mode := "mode=711"
	if t.can(dir, unix.R_OK) {
		mode = "mode=755"
	}
	if err := unix.Mount("cvlab", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, mode); err != nil {
		return fmt.Errorf("cover %s: %w", dir, err)
	}
	at := dir
	if dir == "/" {
		at = "/.." // unlike "/", this crosses into a mount on the root
	}
	top, err := os.OpenFile(at, unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	t.own[dir] = true
	t.covers = append(t.covers, top)
	if err := fill(pathOf(top), old, entries, except); err != nil || dir != "/" {
		return err
	}
	if err := unix.Chroot(pathOf(top)); err != nil {
		return fmt.Errorf("cover /: %w", err)
	}
	return unix.Chdir("/")
}

// list returns the entries of an open directory that is to be covered. name is for errors.
func list(name string, dir *os.File) ([]fs.DirEntry, error) {
	var s unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &s); err == nil && s.Type == unix.AUTOFS_SUPER_MAGIC {
		return nil, fmt.Errorf("%s is managed by the automounter", name)
	}
	entries, err := os.ReadDir(pathOf(dir))
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", name, errors.Unwrap(err))
	}
	if len(entries) > maxEntries {
		return nil, fmt.Errorf("%s has more than %d entries", name, maxEntries)
	}
	return entries, nil
}

// fill makes the entries of old, except for one, appear in dir.
func fill(dir string, old *os.File, entries []fs.DirEntry, except string) error {
	for _, e := range entries {
		if e.Name() == except {
			continue
		}
		from := pathOf(old) + "/" + e.Name()
		to := dir + "/" + e.Name()
		if e.Type() == fs.ModeSymlink {
			if link, err := os.Readlink(from); err == nil {
				if err := os.Symlink(link, to); err != nil {
					return err
				}
			}
			continue
		}
		if err := create(to, e.IsDir(), 0o755); err != nil {
			return err
		}
		switch err := bind(from, to); {
		case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.ENOMEM):
			return fmt.Errorf("bind %s: %w", e.Name(), err)
		case err != nil: // removed in the meantime, or a mount that is broken or private
			if err := os.Remove(to); err != nil {
				return err
			}
		}
	}
	return nil
}

// seal makes the covers read-only.
func (t *tree) seal() error {
	var err error
	for _, top := range t.covers {
		err = errors.Join(err, remountReadOnly(pathOf(top)), top.Close())
	}
	if err != nil {
		return fmt.Errorf("make a cover read-only: %w", err)
	}
	return nil
}

func create(path string, isDir bool, dirMode fs.FileMode) error {
	if isDir {
		return os.Mkdir(path, dirMode)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

func (t *tree) canEnter(dir string) bool {
	return t.user.Try(func() error { _, err := os.Stat(dir + "/."); return err }) == nil
}

func (t *tree) canWrite(dir string) bool { return t.can(dir, unix.W_OK) }

// can reports whether the user has a permission.
func (t *tree) can(path string, mode uint32) bool {
	if t.user == nil {
		return unix.Faccessat(unix.AT_FDCWD, path, mode, unix.AT_EACCESS) == nil
	}
	return t.user.Try(func() error {
		err := unix.Faccessat2(unix.AT_FDCWD, path, mode, unix.AT_EACCESS)
		if !errors.Is(err, unix.ENOSYS) && !errors.Is(err, unix.EPERM) {
			return err
		}
		// Before Linux 5.8, and in some containers, access(2) could only test root's permission.
		var s unix.Stat_t
		if err := unix.Stat(path, &s); err != nil {
			return err
		}
		switch {
		case s.Uid == t.user.UID:
			mode <<= 6
		case s.Gid == t.user.GID || slices.Contains(t.user.Groups, s.Gid):
			mode <<= 3
		}
		if s.Mode&mode != mode {
			return fs.ErrPermission
		}
		return nil
	}) == nil
}
