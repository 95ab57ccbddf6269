//go:build !linux

package mappedpages

// Release does nothing: nodes run on Linux.
func Release(string) {}
