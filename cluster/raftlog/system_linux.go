package raftlog

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

func measure(dir string) (usage, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return usage{}, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	block := int64(st.Bsize)
	// Files is 0 where files are not counted.
	return usage{total: int64(st.Blocks) * block, free: int64(st.Bavail) * block, noFiles: st.Files > 0 && st.Ffree < fewInodes,
		inMemory: st.Type == unix.TMPFS_MAGIC}, nil
}

// allocate takes blocks for a whole file; errors.ErrUnsupported where the file system cannot promise them.
func allocate(f *os.File, size int64) error {
	if err := unix.Fallocate(int(f.Fd()), 0, 0, size); err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return err
	}
	if st.Blocks*512 < size/2 {
		return errors.ErrUnsupported // ZFS says yes and makes a hole
	}
	return nil
}

// lockShared fails when somebody writes to a file. The lock goes with the file.
func lockShared(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) }
