package archive

import (
	"errors"
	"io/fs"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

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

// fileInfo implements fs.FileInfo for statAt. Package os makes one only from a path or an open file.
type fileInfo struct {
	name string
	stat syscall.Stat_t
}

func (f *fileInfo) Name() string       { return f.name }
func (f *fileInfo) Size() int64        { return f.stat.Size }
func (f *fileInfo) ModTime() time.Time { return time.Unix(f.stat.Mtim.Unix()) }
func (f *fileInfo) IsDir() bool        { return f.Mode().IsDir() }
func (f *fileInfo) Sys() any           { return &f.stat }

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

// is says whether both are the same file. A pipe may have got the number of a file that was just removed.
func (f *fileInfo) is(other fs.FileInfo) bool {
	s, ok := other.Sys().(*syscall.Stat_t)
	return ok && s.Dev == f.stat.Dev && s.Ino == f.stat.Ino && s.Mode&unix.S_IFMT == f.stat.Mode&unix.S_IFMT
}
