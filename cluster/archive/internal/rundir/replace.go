package rundir

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Replace exchanges a file of a local run with the file at the path with, which gets its owner. The
// error wraps runs.ErrChanged if the run's file no longer has the stamp, or is open for writing.
func (rf *Files) Replace(run runs.Ref, name string, stamp Stamp, with string) error {
	d, file, err := rf.Locate(run, name)
	if err != nil {
		return err
	}
	defer d.Close()
	old, info, err := d.Open(file)
	if err != nil {
		return err
	}
	defer old.Close()
	next, err := os.Open(with)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if err := errors.Join(next.Chown(int(owner.Uid), int(owner.Gid)), next.Sync(), next.Close()); err != nil {
		return err
	}
	err = d.inParent(file, func(dir int, base string) error {
		exchange := func() error { return unix.Renameat2(unix.AT_FDCWD, with, dir, base, unix.RENAME_EXCHANGE) }
		if now, err := statAt(dir, base); err != nil || !stamp.Holds(StampOf(now)) || OpenForWriting(old) {
			return runs.ErrChanged
		}
		if err := exchange(); err != nil {
			return err
		}
		// The user may have been faster. Only now is the file out of their reach.
		inUse := OpenForWriting(old)
		if now, err := os.Lstat(with); err != nil || inUse || StampOf(now).HashAnyName() != stamp.HashAnyName() {
			return errors.Join(runs.ErrChanged, exchange())
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("replace %s: %w", name, err)
	}
	return nil
}
