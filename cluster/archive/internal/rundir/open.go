package rundir

import (
	"os"

	"golang.org/x/sys/unix"
)

// OpenForWriting reports whether any process has a file open for writing: the kernel then refuses a
// read lease. The lease is returned at once. Network file systems refuse leases for other reasons.
func OpenForWriting(f *os.File) bool {
	var fsys unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &fsys) != nil {
		return false
	}
	switch uint32(fsys.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC:
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing the file also ends it
	}
	return err == unix.EAGAIN
}
