package localdata

import (
	"strings"
)

// IsVolatile reports whether a relative path looks like a lock or cache, which even readers modify.
func IsVolatile(path string) bool {
	switch path[max(strings.LastIndexAny(path, ".-/"), 0):] {
	case ".lock", "-lock", ".lck", ".cache", "-shm", "-wal", "-journal", "/LOCK", "LOCK":
		return true
	}
	return path == "lock.mdb" || strings.HasSuffix(path, "/lock.mdb") || InScratchDir(path)
}

// InScratchDir reports whether a relative path is, or is in, a directory of locks or bytecode.
func InScratchDir(path string) bool { return hasName(path, ".locks") || hasName(path, "__pycache__") }

func hasName(path, name string) bool {
	return strings.Contains(path, name) && strings.Contains("/"+path+"/", "/"+name+"/")
}
