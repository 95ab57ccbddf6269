package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
)

// Why Run ends a node that cannot rely on its disk: it would hold up the others, or say what it did not write.
var (
	// ErrDisk is each of the following. The caller must end the process soon, and must not wait for what uses the disk.
	ErrDisk = errors.New("this node is stopping, but running experiments continue")
	// ErrDiskHangs: an operation does not end.
	ErrDiskHangs = fmt.Errorf("the disk is not responding: %w", ErrDisk)
	// ErrDiskFull: a write found no room, and the reserve is used up.
	ErrDiskFull = fmt.Errorf("the disk is full; free some space: %w", ErrDisk)
	// ErrDiskFailed: a write failed for another reason.
	ErrDiskFailed = fmt.Errorf("a disk write failed: %w", ErrDisk)
)

// noSpace says whether a write failed because the file system or the owner's share of it is full. bbolt has some of its
// causes only as text.
func noSpace(err error) bool {
	if err == nil {
		return false
	}
	for _, e := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, e) || strings.Contains(err.Error(), e.Error()) {
			return true
		}
	}
	return false
}

// diskError names what the disk did not do.
func diskError(doing, path string, err error) error {
	kind := ErrDiskFailed
	if noSpace(err) {
		kind = ErrDiskFull
	}
	return fmt.Errorf("%w: %s in %s: %w", kind, doing, path, err)
}

// openError names the disk where it is the reason that a store cannot be opened: then it may be tried again later.
func openError(path string, err error) error {
	if noSpace(err) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		return diskError("open the log", path, err)
	}
	return err
}
