package inputs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/localdata"
)

// errShared means that a directory cannot be an original, because a run would see others' edits.
var errShared = errors.New("another account can write to the directory")

// exclusive checks that only root and one account can change some directories.
type exclusive struct {
	uid   uint32
	group string // the ID of the group that has the account's name, and so no other member
	seen  map[string]bool
	alive func()
}

// newExclusive returns the check for an account, or for the node's own if a is nil.
func newExclusive(a *account.Account, alive func()) *exclusive {
	x := &exclusive{uid: uint32(os.Getuid()), seen: map[string]bool{}, alive: alive}
	if a != nil {
		x.uid = a.UID
	}
	if u, err := user.LookupId(fmt.Sprint(x.uid)); err == nil {
		if g, err := user.LookupGroup(u.Username); err == nil {
			x.group = g.Gid
		}
	}
	return x
}

// check examines everything in and above name, and the targets of its links.
func (x *exclusive) check(ctx context.Context, name string) error {
	target, err := filepath.EvalSymlinks(name)
	if err != nil || x.seen[target] {
		return nil // the comparison deals with what is missing or unreadable
	}
	x.seen[target] = true
	for _, at := range []string{name, target} {
		for ; at != "/"; at = filepath.Dir(at) {
			if x.othersWrite(at) {
				return errShared
			}
		}
	}
	return filepath.WalkDir(target, func(name string, entry fs.DirEntry, err error) error {
		x.alive()
		switch {
		case err != nil:
		case x.othersWrite(name):
			return errShared
		case entry.Type() == fs.ModeSymlink:
			return x.check(ctx, name)
		}
		return ctx.Err()
	})
}

func (x *exclusive) othersWrite(name string) bool {
	info, err := os.Lstat(name)
	if err != nil || (localdata.IsVolatile(info.Name()) && !info.IsDir()) {
		return false
	}
	switch stat, mode := info.Sys().(*syscall.Stat_t), info.Mode(); {
	case stat.Uid != 0 && stat.Uid != x.uid:
		return true
	case mode&0o022 == 0, !mode.IsRegular() && !mode.IsDir(), mode.IsDir() && mode&fs.ModeSticky != 0:
		return false
	default:
		_, noACL := unix.Getxattr(name, "system.posix_acl_access", nil)
		return mode&0o002 != 0 || fmt.Sprint(stat.Gid) != x.group || noACL == nil
	}
}
