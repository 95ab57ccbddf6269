package archive

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Stamp changes when a file is written to or replaced.
type Stamp struct {
	dev, ino     uint64
	size         int64
	names        uint64 // how many it has
	mtime, ctime syscall.Timespec
}

// StampOf gives the stamp of what was looked at.
func StampOf(info fs.FileInfo) Stamp {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Stamp{size: info.Size()}
	}
	return Stamp{dev: s.Dev, ino: s.Ino, size: s.Size, names: uint64(s.Nlink), mtime: s.Mtim, ctime: s.Ctim}
}

// Holds says whether a file still has the content that it had. To give it a second name, to remove one, or to put another file in its place
// changes nothing in it.
func (s Stamp) Holds(now Stamp) bool {
	if now.names != s.names {
		now.names, now.ctime = s.names, s.ctime
	}
	return now == s
}

// Size is the file's size in bytes.
func (s Stamp) Size() int64 { return s.size }

// version tells one state of a file from another; what stands before the dot is the same as long as it was not replaced.
func (s Stamp) version() string {
	return fmt.Sprintf("%x-%x.%x-%x-%x", s.dev, s.ino, s.size, s.mtime.Nano(), s.ctime.Nano())
}

// hash gives a stamp as one number, never 0.
func (s Stamp) hash() uint64 {
	return hashText(fmt.Appendf(nil, "%d %d %d %d %d", s.dev, s.ino, s.size, s.mtime.Nano(), s.ctime.Nano()))
}

// hashAnyName is hash for a file that is given names, and loses them, while it stays as it is.
func (s Stamp) hashAnyName() uint64 {
	return hashText(fmt.Appendf(nil, "%d %d %d %d", s.dev, s.ino, s.size, s.mtime.Nano()))
}

func hashText(text []byte) uint64 {
	sum := store.Sum(text)
	return binary.BigEndian.Uint64(sum[:]) | 1
}
