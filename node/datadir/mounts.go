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
	"github.com/deveronica/cvlab/fsm/message"
)

// Missing returns why a node must not start on dataDir yet, or the zero message if it may. mount
// is the expected mount point, if one is configured; an empty fstab means /etc/fstab.
func Missing(dataDir, mount, fstab string) (message.Message, error) {
	dir, err := resolve(dataDir)
	if err != nil {
		return message.Message{}, err
	}
	mounted, err := mountPoints()
	if err != nil {
		return message.Message{}, err
	}
	if at := mount; at != "" {
		if !mounted[at] {
			return message.New("start.disk_absent", "dir", dir, "mount", at), nil
		}
		if !Begun(dir) {
			return message.New("start.data_absent", "dir", dir), nil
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

// Begun says whether a node has run on a data directory, or was installed to. The lock's file is made first and stays, whatever else a node
// forgets.
func Begun(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, "lock"))
	return err == nil
}

// MountOf gives the mount point of the file system that a data directory lies on, or will lie on.
func MountOf(dataDir string) (string, error) {
	dir, err := resolve(dataDir)
	if err != nil {
		return "", err
	}
	mounted, err := mountPoints()
	if err != nil {
		return "", err
	}
	return cmp.Or(above(dir, mounted), "/"), nil
}

// resolve follows links as far as the path exists.
func resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	for there, rest := path, ""; ; there, rest = filepath.Dir(there), filepath.Join(filepath.Base(there), rest) {
		real, err := filepath.EvalSymlinks(there)
		if err == nil {
			return filepath.Join(real, rest), nil
		}
		if there == "/" {
			return path, nil
		}
	}
}

// above gives the longest of some directories that a path lies in, "" for none.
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

// mountPoints reads /proc/self/mountinfo.
func mountPoints() (map[string]bool, error) {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("find the mount point of the data directory: %w", err)
	}
	points := map[string]bool{"/": true} // of which a changed root does not tell
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 4 {
			points[unescapeMount(f[4])] = true
		}
	}
	return points, nil
}

// listed reads the mount points of /etc/fstab.
func listed(table string) map[string]bool {
	points := map[string]bool{}
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) > 2 && !strings.HasPrefix(f[0], "#") && strings.HasPrefix(f[1], "/") {
			points[filepath.Clean(unescapeMount(f[1]))] = true
		}
	}
	return points
}

// unescapeMount undoes what both tables do to white space and backslashes.
func unescapeMount(path string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(path)
}

// Begin makes a data directory for an account, in which a service may found a cluster.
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
