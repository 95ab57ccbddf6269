//go:build !linux

package runs

import (
	"io/fs"
)

// Identity returns zeros, because jobs run only on Linux.
func Identity(fs.FileInfo) (inode uint64, changed int64) { return 0, 0 }
