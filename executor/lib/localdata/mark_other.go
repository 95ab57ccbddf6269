//go:build !unix

package localdata

import "io/fs"

func inode(fs.FileInfo) uint64 { return 0 }
