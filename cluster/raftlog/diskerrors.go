package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
)

// Errors with which Run stops a node that cannot rely on its disk. Such a node would stall the
// others, or acknowledge data that it did not write.
var (
	// ErrDisk is wrapped by each of the following errors. The caller must exit the process soon,
	// and must not wait for goroutines that use the disk.
	ErrDisk = errors.New("this node is stopping, but running experiments continue")
	// ErrDiskHangs means that an operation does not complete.
	ErrDiskHangs = fmt.Errorf("the disk is not responding: %w", ErrDisk)
	// ErrDiskFull means that a write ran out of space and the reserve is used up.
	ErrDiskFull = fmt.Errorf("the disk is full; free some space: %w", ErrDisk)
	// ErrDiskFailed means that a write failed for another reason.
	ErrDiskFailed = fmt.Errorf("a disk write failed: %w", ErrDisk)
)

// noSpace reports whether a write failed because the file system is full or the owner's quota is
// exceeded. bbolt includes some causes only as text.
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

// diskError wraps a failed disk operation in ErrDiskFull or ErrDiskFailed.
func diskError(doing, path string, err error) error {
	kind := ErrDiskFailed
	if noSpace(err) {
		kind = ErrDiskFull
	}
	return fmt.Errorf("%w: %s in %s: %w", kind, doing, path, err)
}

// openError returns a disk error if the disk is why a store cannot be opened, in which case opening
// may be retried later.
func openError(path string, err error) error {
	if noSpace(err) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		return diskError("open the log", path, err)
	}
	return err
}
