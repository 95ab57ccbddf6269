package trees

import (
	"cmp"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Paths in a tree are relative and slash-separated, and the root is "". They are bytes, not text.

const (
	maxPath = 4095
	maxName = 255
)

func validPath(path string) bool {
	if len(path) > maxPath || strings.IndexByte(path, 0) >= 0 {
		return false
	}
	for name := range strings.SplitSeq(path, "/") {
		if name == "" || name == "." || name == ".." || len(name) > maxName {
			return false
		}
	}
	return true
}

// comparePaths orders paths as a depth-first walk with sorted names visits them.
func comparePaths(a, b string) int {
	n := commonPrefix(a, b)
	switch {
	case n == len(a) || n == len(b):
		return cmp.Compare(len(a), len(b))
	case a[n] == '/':
		return -1
	case b[n] == '/':
		return 1
	}
	return cmp.Compare(a[n], b[n])
}

func commonPrefix(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func within(path, dir string) bool {
	_, ok := subpath.Rel(path, dir)
	return ok
}

func join(dir, name string) string {
	if dir == "" || dir == "/" {
		return dir + name
	}
	return dir + "/" + name
}

// split separates a relative path into its directory and name.
func split(path string) (dir, name string) {
	i := strings.LastIndexByte(path, '/')
	return path[:max(i, 0)], path[i+1:]
}
