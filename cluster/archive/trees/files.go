package trees

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file wraps system calls. Package os would add several calls per file, for the poller.

const (
	// readFlags never blocks on a pipe that has replaced a file.
	readFlags = unix.O_RDONLY | unix.O_NONBLOCK | unix.O_NOCTTY
	listFlags = unix.O_RDONLY | unix.O_DIRECTORY | unix.O_NOFOLLOW
	// pathFlags opens a directory only to resolve paths, which needs no permission to list it.
	pathFlags = unix.O_PATH | unix.O_DIRECTORY
)

// retry repeats a call that a signal interrupted, which network file systems allow.
func retry(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func openAt(dir int, path string, flags int, mode uint32) (fd int, err error) {
	err = retry(func() error {
		fd, err = unix.Openat(dir, path, flags|unix.O_CLOEXEC, mode)
		return err
	})
	return fd, err
}

func openDir(path string) (int, error) { return openAt(unix.AT_FDCWD, path, pathFlags, 0) }

// closeFD closes a descriptor through which nothing was written.
func closeFD(fd int) { _ = unix.Close(fd) }

func lstatAt(dir int, path string, st *unix.Stat_t) error {
	return retry(func() error { return unix.Fstatat(dir, path, st, unix.AT_SYMLINK_NOFOLLOW) })
}

func fstat(fd int, st *unix.Stat_t) error {
	return retry(func() error { return unix.Fstat(fd, st) })
}

func readlinkAt(dir int, path string) (string, error) {
	var buf [maxPath + 1]byte
	var n int
	err := retry(func() (err error) {
		n, err = unix.Readlinkat(dir, path, buf[:])
		return err
	})
	return string(buf[:max(n, 0)]), err
}

func setMtime(dir int, name string, mtime int64) error {
	times := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(mtime)}
	return retry(func() error { return unix.UtimesNanoAt(dir, name, times, unix.AT_SYMLINK_NOFOLLOW) })
}

func readFull(fd int, p []byte, offset int64) error { return transferAll(unix.Pread, fd, p, offset) }
func writeAll(fd int, p []byte, offset int64) error { return transferAll(unix.Pwrite, fd, p, offset) }

func transferAll(call func(int, []byte, int64) (int, error), fd int, p []byte, offset int64) error {
	for len(p) > 0 {
		n, err := call(fd, p, offset)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return err
		case n == 0:
			return io.ErrUnexpectedEOF
		}
		p = p[n:]
		offset += int64(n)
	}
	return nil
}

func isDir(st *unix.Stat_t) bool     { return st.Mode&unix.S_IFMT == unix.S_IFDIR }
func isRegular(st *unix.Stat_t) bool { return st.Mode&unix.S_IFMT == unix.S_IFREG }
func isLink(st *unix.Stat_t) bool    { return st.Mode&unix.S_IFMT == unix.S_IFLNK }

// fileID identifies a file, whatever path leads to it.
type fileID struct{ dev, ino uint64 }

func idOf(st *unix.Stat_t) fileID { return fileID{st.Dev, st.Ino} }

// cursor resolves paths below a root. It keeps the last directory open, because consecutive files
// usually share it.
type cursor struct {
	root int
	dir  string // open as fd, unless empty
	fd   int
}

// at returns the directory and name of path. The descriptor is valid until the next call.
func (c *cursor) at(path string) (dir int, name string, err error) {
	parent, name := split(path)
	if parent == "" {
		return c.root, name, nil
	}
	if parent != c.dir {
		c.close()
		if c.fd, err = openAt(c.root, parent, pathFlags, 0); err != nil {
			return -1, "", err
		}
		c.dir = parent
	}
	return c.fd, name, nil
}

func (c *cursor) open(path string, flags int, mode uint32) (int, error) {
	dir, name, err := c.at(path)
	if err != nil {
		return -1, err
	}
	return openAt(dir, name, flags, mode)
}

// close closes the last directory, but not the root.
func (c *cursor) close() {
	if c.dir != "" {
		closeFD(c.fd)
		c.dir = ""
	}
}

const direntBuffer = 32 << 10

// readNames calls f with the names in a directory, a batch at a time.
func readNames(dir int, buf []byte, f func(names []string) error) error {
	var names []string
	for {
		var n int
		err := retry(func() (err error) {
			n, err = unix.ReadDirent(dir, buf)
			return err
		})
		if err != nil || n == 0 {
			return err
		}
		_, _, names = unix.ParseDirent(buf[:n], -1, names[:0])
		if err := f(names); err != nil {
			return err
		}
	}
}

// nameList holds the names of a directory in 8 bytes each, plus their text.
type nameList struct {
	batches []string
	refs    []nameRef
}

type nameRef struct {
	batch      uint32
	start, end uint16 // a batch is shorter than direntBuffer
}

func (l *nameList) name(r nameRef) string { return l.batches[r.batch][r.start:r.end] }

func (l *nameList) all(yield func(string) bool) {
	for _, r := range l.refs {
		if !yield(l.name(r)) {
			return
		}
	}
}

func sortedNames(dir int, buf []byte) (*nameList, error) {
	l := new(nameList)
	err := readNames(dir, buf, func(names []string) error {
		r := nameRef{batch: uint32(len(l.batches))}
		for _, name := range names {
			r.start = r.end
			r.end += uint16(len(name))
			l.refs = append(l.refs, r)
		}
		l.batches = append(l.batches, strings.Join(names, ""))
		return nil
	})
	slices.SortFunc(l.refs, func(a, b nameRef) int { return cmp.Compare(l.name(a), l.name(b)) })
	// A directory that changes while it is read can list a name twice.
	l.refs = slices.CompactFunc(l.refs, func(a, b nameRef) bool { return l.name(a) == l.name(b) })
	return l, err
}

// eachName calls f for the names in a directory, in any order. It does not follow a link.
func eachName(parent int, path string, f func(dir int, name string) error) error {
	dir, err := openAt(parent, path, listFlags, 0)
	if err != nil {
		return err
	}
	defer closeFD(dir)
	return readNames(dir, make([]byte, direntBuffer/4), func(names []string) error {
		for _, name := range names {
			if err := f(dir, name); err != nil {
				return err
			}
		}
		return nil
	})
}

// removeAll is like os.RemoveAll, but also removes read-only directories.
func removeAll(parent int, path string) error {
	err := unix.Unlinkat(parent, path, 0)
	if errors.Is(err, unix.EISDIR) {
		_ = unix.Fchmodat(parent, path, 0o700, 0) // if it was needed, the removal fails
		// Some file systems skip entries of a directory that shrinks while it is read.
		for range 100 {
			if err = eachName(parent, path, removeAll); err == nil {
				err = unix.Unlinkat(parent, path, unix.AT_REMOVEDIR)
			}
			if !errors.Is(err, unix.ENOTEMPTY) {
				break
			}
		}
	}
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}
