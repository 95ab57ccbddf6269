package runs

import (
	"io/fs"
	"syscall"
)

// Identity returns the inode of a file and its change time in nanoseconds, or zeros if unknown.
func Identity(info fs.FileInfo) (inode uint64, changed int64) {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino, stat.Ctim.Nano()
	}
	return 0, 0
}
