package metrics

import (
	"os"
	"syscall"
)

// openPlain holds the open flags that avoid following symlinks and blocking on pipes.
const openPlain = syscall.O_NONBLOCK | syscall.O_NOFOLLOW

func inode(info os.FileInfo) uint64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Ino
	}
	return 0
}
