package datadir

import (
	"fmt"
	"log/slog"

	"golang.org/x/sys/unix"
)

// CheckFilesystem refuses a data directory where locks, durable writes or mapped files cannot be relied on: two nodes could
// use one directory, and what was acknowledged could be lost.
func CheckFilesystem(dir string, allowAny bool, logger *slog.Logger) error {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return fmt.Errorf("inspect the file system of %s: %w", dir, err)
	}
	return takeFilesystem(dir, int64(st.Type), allowAny, logger)
}

func takeFilesystem(dir string, magic int64, allowAny bool, logger *slog.Logger) error {
	kind, fault := JudgeFilesystem(magic)
	switch {
	case kind == "":
	case fault != "" && !allowAny:
		return fmt.Errorf("data directory %s is on %s: %s; choose a directory on a local disk with --data (or override with --any-filesystem)", dir, kind, fault)
	case fault != "":
		logger.Warn("the data directory is on an unreliable file system", "dir", dir, "kind", kind, "why", fault)
	default:
		logger.Warn("the data directory is in memory; this machine must join again after a reboot", "dir", dir, "kind", kind)
	}
	return nil
}

// Types that golang.org/x/sys/unix does not name (statfs(2), linux/magic.h).
const (
	cifsMagic, smb2Magic     = 0xff534d42, 0xfe534d42
	lustreMagic, gpfsMagic   = 0x0bd00bd0, 0x47504653
	ceph, glusterOnFUSE, bee = 0x00c36400, unix.FUSE_SUPER_MAGIC, 0x19830326
)

// JudgeFilesystem names a file system that deserves a word, and what is wrong with it when it is no place for a node.
func JudgeFilesystem(magic int64) (kind, fault string) {
	const shared = "locks and durable writes are unreliable over the network, and the node would stop when the file server does"
	switch uint32(magic) { // some architectures sign-extend it
	case unix.NFS_SUPER_MAGIC:
		return "NFS", shared
	case cifsMagic, smb2Magic, unix.SMB_SUPER_MAGIC:
		return "CIFS (SMB)", shared
	case lustreMagic, gpfsMagic, bee:
		return "a cluster file system", shared
	case ceph:
		return "CephFS", shared
	case unix.V9FS_MAGIC:
		return "9P", shared
	case unix.AFS_SUPER_MAGIC:
		return "AFS", shared
	case glusterOnFUSE:
		return "FUSE", "the file system is a user-space process that may crash or ignore syncs"
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return "tmpfs", ""
	}
	return "", ""
}

// OnNetwork says whether other machines may have the same directory.
func OnNetwork(dir string) bool {
	var st unix.Statfs_t
	if err := unix.Statfs(Nearest(dir), &st); err != nil {
		return false
	}
	_, fault := JudgeFilesystem(int64(st.Type))
	return fault != ""
}
