//go:build !linux

package metrics

import "os"

// Metrics are only read on Linux, where runs write them. On other systems the CLI imports this
// package for its types.

const openPlain = 0

func inode(os.FileInfo) uint64 { return 0 }
