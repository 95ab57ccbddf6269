package raftlog

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

func measure(meter diskbudget.Meter, dir string) (usage, error) {
	d, err := meter.Measure(dir)
	if err != nil {
		return usage{}, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	noFiles := d.Inodes > 0 && d.FreeInodes < fewInodes
	return usage{total: d.Total, free: d.Free, noFiles: noFiles, inMemory: d.Type == unix.TMPFS_MAGIC}, nil
}

// allocate reserves blocks for a whole file. It returns errors.ErrUnsupported if the file system
// cannot guarantee them.
func allocate(f *os.File, size int64) error {
	if err := unix.Fallocate(int(f.Fd()), 0, 0, size); err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return err
	}
	if st.Blocks*512 < size/2 {
		return errors.ErrUnsupported // ZFS reports success but creates a hole
	}
	return nil
}

// preallocate reserves the blocks of a file up to an offset, without changing its size or content.
func preallocate(path string, to int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, to), f.Close())
}

// lockShared takes a shared lock, and fails if a writer has locked the file. Closing the file
// releases the lock.
func lockShared(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) }
