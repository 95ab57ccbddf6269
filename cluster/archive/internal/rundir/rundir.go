// Package rundir reads the directories and attempt records of the runs on this machine.
package rundir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/workdir"
)

// Readlink returns the target of a symbolic link, or "" for anything else. It never follows a link.
func (d *Dir) Readlink(name string) (target string) {
	_ = d.inParent(name, func(dir int, base string) error { // an error means that it is no link
		buf := make([]byte, store.MaxPath)
		n, err := unix.Readlinkat(dir, base, buf)
		if err == nil && n < len(buf) {
			target = runs.EscapePath(string(buf[:n]))
		}
		return err
	})
	return target
}

// SyncParents syncs the directories on the path from the data directory to name. A job that syncs
// its checkpoint cannot know that the directories above it are new.
func (d *Dir) SyncParents(name string) error {
	const above = 3 // runs/EXPERIMENT, runs, and the data directory
	err := d.inParent(name, func(dir int, _ string) error {
		for level := range 1 + strings.Count(path.Clean(name), "/") + above {
			fd, err := openAt(dir, "./"+strings.Repeat("../", level), unix.O_RDONLY|unix.O_DIRECTORY)
			if errors.Is(err, fs.ErrPermission) {
				continue
			}
			if err != nil {
				return err
			}
			// EINVAL: the file system cannot sync directories.
			if err := errors.Join(unix.Fsync(fd), unix.Close(fd)); err != nil && !errors.Is(err, unix.EINVAL) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("stat %s: %w", name, err)
	}
	return nil
}

// Dir reads below a directory in which a job may put anything, at any moment. Nothing is opened but
// directories and regular files, and what is open is what was looked at: no link is followed, no
// pipe waited for. Its methods take and return paths in the form of runs.EscapePath. It is not safe
// for concurrent use.
type Dir struct {
	fd    int
	path  string // for messages
	owner uint32
	// ours says that only cvlab writes there: then it has given the second names itself, to files
	// that it had looked at.
	ours   bool
	layers func() layers // nil if ours
	// parent is the directory in which statInOrder has looked last, or nil.
	parent *openDir
}

type openDir struct {
	name string
	fd   int
}

// Open opens the run directory of an attempt; close it. It is found from the directory of all runs,
// so that a link in its place is not followed. If there is none, the error wraps fs.ErrNotExist.
func Open(runsDir string, run runs.Ref) (*Dir, error) {
	return OpenBelow(runsDir, dirOf(run))
}

// dirOf is where a run's directory lies below all of its machine.
func dirOf(r runs.Ref) string {
	return path.Join(strconv.FormatUint(r.Experiment, 10), strconv.Itoa(r.Attempt))
}

// OpenBelow opens a directory that may be trusted, or one below it that may not.
func OpenBelow(dir, below string) (*Dir, error) {
	fd, err := openAt(unix.AT_FDCWD, dir, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return nil, fmt.Errorf("open a run directory: %w", &fs.PathError{Op: "open", Path: dir, Err: err})
	}
	d := &Dir{fd: fd, path: filepath.Join(dir, below), ours: below == ""}
	if d.ours {
		return d, nil
	}
	d.fd, err = descendToRun(fd, dir, below)
	_ = unix.Close(fd) // it was only read
	if err != nil {
		return nil, fmt.Errorf("open the run directory %s: %w", d.path, err)
	}
	info, err := statAt(d.fd, ".")
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the run directory %s: %w", d.path, err), d.Close())
	}
	d.owner = info.stat.Uid
	d.layers = sync.OnceValue(func() layers { return readLayers(workdir.State(d.path)) })
	return d, nil
}

// descendToRun is descend for a run directory, which has another name while its attempt runs. from
// is the open directory dir.
func descendToRun(from int, dir, below string) (int, error) {
	resolve := func() string { return filepath.Base(workdir.Resolve(filepath.Join(dir, below))) }
	for range 3 { // it moves once when the attempt starts, and once when it ends
		name := resolve()
		fd, err := descend(from, path.Join(path.Dir(below), name))
		if resolve() == name {
			return fd, err
		}
		if err == nil {
			_ = unix.Close(fd) // possibly the directory of the next attempt
		}
	}
	return -1, runs.ErrChanged
}

// descend opens a directory below another, one part of its clean name after the other. The kernel
// refuses a part that is a link.
func descend(from int, name string) (int, error) {
	fd := from
	for part := range strings.SplitSeq(name, "/") {
		next, err := openAt(fd, part, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW)
		if fd != from {
			_ = unix.Close(fd) // it was only read
		}
		if errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
			return -1, runs.ErrNotRegular
		}
		if err != nil {
			return -1, err
		}
		fd = next
	}
	return fd, nil
}

// Close ends the reading.
func (d *Dir) Close() error {
	d.closeParent()
	fd := d.fd
	d.fd = -1 // the number may soon be another file's
	return unix.Close(fd)
}

// inParent calls do with the directory that has a name, and with the last part of the name.
func (d *Dir) inParent(name string, do func(dir int, base string) error) error {
	if !filepath.IsLocal(name) {
		return fmt.Errorf("%w: the path escapes the run directory", fs.ErrInvalid)
	}
	name = runs.UnescapePath(path.Clean(name))
	if !d.ours && runs.InDataset(name) {
		return d.inLayer(name, do)
	}
	return inParentBelow(d.fd, name, do)
}

// inParentBelow is inParent for a clean path on disk below an open directory.
func inParentBelow(top int, name string, do func(dir int, base string) error) error {
	above, base := path.Split(name)
	if above == "" {
		return do(top, base)
	}
	dir, err := descend(top, strings.TrimSuffix(above, "/"))
	if err != nil {
		return err
	}
	return errors.Join(do(dir, base), unix.Close(dir))
}

// Stat looks at what has the name, through directories only. What is neither a directory nor a file
// of the run is runs.ErrNotRegular.
func (d *Dir) Stat(name string) (fs.FileInfo, error) {
	var info *fileInfo
	err := d.inParent(name, func(dir int, base string) (err error) {
		info, err = d.look(dir, base)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) && len(d.layerEntries(name)) > 0 {
		return &fileInfo{path.Base(name), syscall.Stat_t{Mode: unix.S_IFDIR | 0o755}}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("stat %s: %w", name, err)
	}
	return info, nil
}

// statInOrder is Stat for a walk. It keeps the parent directory open for the next name.
func (d *Dir) statInOrder(name string) (fs.FileInfo, error) {
	above, base := path.Split(name)
	if above == "" || runs.InDataset(name) {
		return d.Stat(name)
	}
	if d.parent == nil || d.parent.name != above {
		d.closeParent()
		fd, err := descend(d.fd, runs.UnescapePath(path.Clean(above)))
		if err != nil {
			return nil, fmt.Errorf("stat %s: %w", name, err)
		}
		d.parent = &openDir{above, fd}
	}
	info, err := d.look(d.parent.fd, runs.UnescapePath(base))
	if err != nil {
		return nil, fmt.Errorf("stat %s: %w", name, err)
	}
	return info, nil
}

func (d *Dir) closeParent() {
	if d.parent != nil {
		_ = unix.Close(d.parent.fd) // it was only read
		d.parent = nil
	}
}

func (d *Dir) look(dir int, base string) (*fileInfo, error) {
	if dir == d.fd && base == runs.TokenFile {
		return nil, fs.ErrNotExist // a secret of the run
	}
	info, err := statAt(dir, base)
	switch {
	case err != nil || info.IsDir():
	case !info.Mode().IsRegular():
		return nil, runs.ErrNotRegular
	case d.borrowed(info):
		return nil, fmt.Errorf("%w: %w", runs.ErrNotRegular, errBorrowed)
	}
	return info, err
}

var errBorrowed = errors.New("it is a hard link to a file of another account")

// borrowed knows a second name of somebody else's file: a job may link what it may not read, and we
// may be able to.
func (d *Dir) borrowed(file *fileInfo) bool {
	return !d.ours && file.stat.Nlink > 1 && file.stat.Uid != d.owner
}

// Open opens a file or directory for reading. What is opened is what was looked at, whatever is put
// in its place meanwhile.
func (d *Dir) Open(name string) (f *os.File, info fs.FileInfo, err error) {
	err = d.inParent(name, func(dir int, base string) error {
		before, err := d.look(dir, base)
		if err != nil {
			return err
		}
		fd, err := openAt(dir, base, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW) // not blocking: it may be a pipe by now
		if err != nil {
			return err
		}
		f = os.NewFile(uintptr(fd), filepath.Join(d.path, name))
		if info, err = f.Stat(); err != nil || !before.is(info) {
			return errors.Join(runs.ErrChanged, err, f.Close())
		}
		return nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("open %s: %w", name, err)
	}
	return f, info, nil
}

// Remove removes one name that is no directory's, of a link the link itself.
func (d *Dir) Remove(name string) error {
	if err := d.inParent(name, func(dir int, base string) error { return unix.Unlinkat(dir, base, 0) }); err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return nil
}

// openAt opens a name in a directory. Network filesystems let a signal interrupt the call.
func openAt(dir int, name string, flags int) (int, error) {
	for {
		if fd, err := unix.Openat(dir, name, flags|unix.O_CLOEXEC, 0); !errors.Is(err, unix.EINTR) {
			return fd, err
		}
	}
}

// statAt looks at a name in a directory, and follows no link.
func statAt(dir int, name string) (*fileInfo, error) {
	var s unix.Stat_t
	err := unix.Fstatat(dir, name, &s, unix.AT_SYMLINK_NOFOLLOW)
	for errors.Is(err, unix.EINTR) {
		err = unix.Fstatat(dir, name, &s, unix.AT_SYMLINK_NOFOLLOW)
	}
	if err != nil {
		return nil, err
	}
	return &fileInfo{name, syscall.Stat_t{
		Dev: s.Dev, Ino: s.Ino, Nlink: s.Nlink, Mode: s.Mode, Uid: s.Uid, Gid: s.Gid, Size: s.Size, Mtim: syscall.Timespec(s.Mtim), Ctim: syscall.Timespec(s.Ctim),
	}}, nil
}

// fileInfo implements fs.FileInfo for statAt. Package os makes one only from a path or an open
// file.
type fileInfo struct {
	name string
	stat syscall.Stat_t
}

func (f *fileInfo) Name() string { return f.name }

func (f *fileInfo) Size() int64 { return f.stat.Size }

func (f *fileInfo) ModTime() time.Time { return time.Unix(f.stat.Mtim.Unix()) }

func (f *fileInfo) IsDir() bool { return f.Mode().IsDir() }

func (f *fileInfo) Sys() any { return &f.stat }

// Mode calls all that is neither a file nor a directory irregular.
func (f *fileInfo) Mode() fs.FileMode {
	rights := fs.FileMode(f.stat.Mode) & fs.ModePerm
	switch f.stat.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		return rights
	case unix.S_IFDIR:
		return rights | fs.ModeDir
	}
	return rights | fs.ModeIrregular
}

// is reports whether both are the same file. A pipe may have got the number of a file that was just
// removed.
func (f *fileInfo) is(other fs.FileInfo) bool {
	s, ok := other.Sys().(*syscall.Stat_t)
	return ok && s.Dev == f.stat.Dev && s.Ino == f.stat.Ino && s.Mode&unix.S_IFMT == f.stat.Mode&unix.S_IFMT
}
