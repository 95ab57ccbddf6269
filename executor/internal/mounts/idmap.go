package mounts

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// lastID is the highest user and group ID. No account has it.
const lastID = 1<<32 - 2

// mappings holds the user namespaces from which ID-mapped mounts for one job take their mappings,
// by the user and group that appear as the job's.
type mappings map[[2]uint32]*os.File

func (m mappings) close() {
	for _, namespace := range m {
		namespace.Close()
	}
}

// bind mounts dir read-only at target such that the files of owner appear as the user's. A nil
// owner is that of dir.
func (m mappings) bind(dir, target string, owner *uint32, user *account.Account) error {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return err
	}
	key := [2]uint32{st.Uid, st.Gid}
	if owner != nil {
		key[0] = *owner
	}
	if m[key] == nil {
		namespace, err := newUserNamespace(swap(key[0], user.UID), swap(key[1], user.GID))
		if err != nil {
			return fmt.Errorf("create a user namespace: %w", err)
		}
		m[key] = namespace
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(tree) }() // only a path
	attributes := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP | unix.MOUNT_ATTR_RDONLY, Userns_fd: uint64(m[key].Fd())}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attributes); err != nil {
		return fmt.Errorf("map the owner: %w", err)
	}
	return unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH)
}

// swap returns the mapping that exchanges two IDs and keeps all others. A file could not be written
// if its group or an ID in its ACL were unmapped.
func swap(a, b uint32) []syscall.SysProcIDMap {
	if a == b {
		return []syscall.SysProcIDMap{{Size: lastID + 1}}
	}
	low, high := int(min(a, b)), int(max(a, b))
	return slices.DeleteFunc([]syscall.SysProcIDMap{
		{Size: low},
		{ContainerID: low, HostID: high, Size: 1},
		{ContainerID: low + 1, HostID: low + 1, Size: high - low - 1},
		{ContainerID: high, HostID: low, Size: 1},
		{ContainerID: high + 1, HostID: high + 1, Size: lastID - high},
	}, func(m syscall.SysProcIDMap) bool { return m.Size == 0 })
}

// newUserNamespace opens a new user namespace, which only a new process can create.
func newUserNamespace(uids, gids []syscall.SysProcIDMap) (*os.File, error) {
	holder := exec.Command("/bin/sh", "-c", "read line")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, UidMappings: uids, GidMappings: gids}
	input, err := holder.StdinPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		return nil, err
	}
	namespace, err := os.Open(proc.Of(holder.Process.Pid).Path("ns/user"))
	input.Close()
	_ = holder.Wait() // read fails at the end of its input
	return namespace, err
}
