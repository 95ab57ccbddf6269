package rundir

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Stamp changes when a file is written to or replaced.
type Stamp struct {
	dev, ino     uint64
	size         int64
	names        uint64 // hard link count
	mtime, ctime syscall.Timespec
}

// StampOf returns the stamp of the file that info describes.
func StampOf(info fs.FileInfo) Stamp {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Stamp{size: info.Size()}
	}
	return Stamp{dev: s.Dev, ino: s.Ino, size: s.Size, names: uint64(s.Nlink), mtime: s.Mtim, ctime: s.Ctim}
}

// Holds reports whether a file still has the same content. Adding or removing a hard link, or
// replacing the file with another one, does not change its content.
func (s Stamp) Holds(now Stamp) bool {
	if now.names != s.names {
		now.names = s.names
		now.ctime = s.ctime
	}
	return now == s
}

// Size returns the file's size in bytes.
func (s Stamp) Size() int64 { return s.size }

// version identifies one state of a file. The part before the dot stays the same until the file is
// replaced.
func (s Stamp) version() string {
	return fmt.Sprintf("%x-%x.%x-%x-%x", s.dev, s.ino, s.size, s.mtime.Nano(), s.ctime.Nano())
}

// HashAnyName is like Hash, but does not change when hard links to the file are added or removed.
func (s Stamp) HashAnyName() uint64 {
	return hashText(fmt.Appendf(nil, "%d %d %d %d", s.dev, s.ino, s.size, s.mtime.Nano()))
}

func hashText(text []byte) uint64 {
	sum := store.Sum(text)
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// Changed returns when the file or its name was last changed. A job cannot set that time.
func (s Stamp) Changed() time.Time { return time.Unix(s.ctime.Unix()) }

// SameFile reports whether two stamps are of the same file.
func (s Stamp) SameFile(other Stamp) bool { return s.ino == other.ino }

// Hash returns a nonzero hash of the stamp. It omits the device, whose number may change at a boot.
func (s Stamp) Hash() uint64 {
	var data [32]byte
	for i, n := range []int64{int64(s.ino), s.size, s.mtime.Nano(), s.ctime.Nano()} {
		binary.BigEndian.PutUint64(data[8*i:], uint64(n))
	}
	return hashText(data[:])
}

// Matches reports whether hash came from this stamp, by Hash or HashAnyName, or in the form
// stored by earlier releases.
func (s Stamp) Matches(hash uint64) bool {
	return hash == s.Hash() || hash == s.HashAnyName() ||
		hash == hashText(fmt.Appendf(nil, "%d %d %d %d %d", s.dev, s.ino, s.size, s.mtime.Nano(), s.ctime.Nano()))
}
