package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

// Missing returns why a node must not start on dataDir yet, or the zero message if it may. mount is
// the expected mount point, if one is configured; an empty fstab means /etc/fstab.
func Missing(dataDir, mount, fstab string) (message.Message, error) {
	why, err := MissingDisk(dataDir, mount, fstab)
	if err != nil || !why.IsZero() || mount == "" {
		return why, err
	}
	dir, err := fsutil.Resolve(dataDir)
	if err != nil || Begun(dir) {
		return message.Message{}, err
	}
	return message.New("start.data_absent", "dir", dir), nil
}

// MissingDisk is like Missing, but accepts a mounted disk that has no data directory yet.
func MissingDisk(dataDir, mount, fstab string) (message.Message, error) {
	dir, err := fsutil.Resolve(dataDir)
	if err != nil {
		return message.Message{}, err
	}
	mounted, err := MountPoints()
	if err != nil {
		return message.Message{}, err
	}
	if at := mount; at != "" {
		if !mounted[at] {
			return message.New("start.disk_absent", "dir", dir, "mount", at), nil
		}
		return message.Message{}, nil
	}
	if Begun(dir) {
		return message.Message{}, nil
	}
	table, err := os.ReadFile(cmp.Or(fstab, "/etc/fstab"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return message.Message{}, fmt.Errorf("find the mount point of the data directory: %w", err)
	}
	if at := above(dir, listed(string(table))); at != "" && !mounted[at] {
		return message.New("start.disk_listed", "dir", dir, "mount", at), nil
	}
	return message.Message{}, nil
}

// Begun reports whether a node has run on a data directory or was installed to use it. The lock
// file is created first and remains even when the node deletes its other state.
func Begun(dataDir string) bool {
	return fsutil.Exists(filepath.Join(dataDir, "lock"))
}

// MountOf returns the mount point of the file system that holds, or will hold, a data directory.
func MountOf(dataDir string) (string, error) {
	dir, err := fsutil.Resolve(dataDir)
	if err != nil {
		return "", err
	}
	mounted, err := MountPoints()
	if err != nil {
		return "", err
	}
	return cmp.Or(above(dir, mounted), "/"), nil
}

// above returns the longest of dirs that contains path, or "" if none does.
func above(path string, dirs map[string]bool) string {
	for ; ; path = filepath.Dir(path) {
		if dirs[path] {
			return path
		}
		if path == "/" || path == "." {
			return ""
		}
	}
}

// MountPoints returns the set of paths on which a file system is mounted.
func MountPoints() (map[string]bool, error) {
	mounts, err := proc.Self.Mounts()
	if err != nil {
		return nil, fmt.Errorf("find the mount point of the data directory: %w", err)
	}
	points := map[string]bool{"/": true} // not listed in a chroot
	for _, m := range mounts {
		points[m.Point] = true
	}
	return points, nil
}

var fstabEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// listed returns the mount points in the contents of /etc/fstab.
func listed(table string) map[string]bool {
	points := map[string]bool{}
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) > 2 && !strings.HasPrefix(f[0], "#") && strings.HasPrefix(f[1], "/") {
			points[filepath.Clean(fstabEscapes.Replace(f[1]))] = true
		}
	}
	return points
}

// Begin creates a data directory, owned by the given account, in which a service may found a
// cluster.
func Begin(dataDir string, uid, gid int) error {
	if err := atomicfile.MkdirAll(dataDir, 0o700); err != nil {
		return fmt.Errorf("create the data directory: %w; choose another one with --data", err)
	}
	f, err := os.OpenFile(filepath.Join(dataDir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}
	if err := errors.Join(f.Chown(uid, gid), f.Close(), os.Chown(dataDir, uid, gid)); err != nil {
		return fmt.Errorf("change the owner of the data directory: %w", err)
	}
	return nil
}
