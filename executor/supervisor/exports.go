package supervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/docker"
	"github.com/deveronica/cvlab/executor/internal/mounts"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// exportsDir holds the exports of all jobs. It is outside the data directory, so that nothing which
// measures or deletes a run's files can follow one into a user's directory.
const exportsDir = "/run/cvlab-exports"

// exports shows parts of a job's mount namespace to Docker's daemon, which is outside it.
type exports struct {
	rec     Record
	ns      namespace
	dataDir string
	points  map[string]string // by the device and inode of what they show; nil before the first
}

func exportsOf(rec Record) string { return filepath.Join(exportsDir, Mark(rec.Nonce)) }

// show answers a request for a path. file is the open q.Existing, so the job's user can reach it.
func (x *exports) show(q docker.Request, file *os.File) (r docker.Response) {
	affects := func(m Mount) bool {
		return m.Layer == nil && (subpath.Within(q.Path, m.Target) || subpath.Within(m.Target, q.Path))
	}
	if x.ns.mounts == nil || !slices.ContainsFunc(x.rec.Mounts, affects) {
		return r
	}
	point, err := x.export(file, q)
	if err != nil {
		return docker.Response{Binds: x.withoutLayers(q.Path), Partial: err.Error()}
	}
	rest, _ := subpath.Rel(q.Path, q.Existing)
	return docker.Response{Binds: []docker.Bind{{Source: filepath.Join(point, rest)}}}
}

// export mounts an open file or directory of the job, with the mounts below it, on the host.
func (x *exports) export(file *os.File, q docker.Request) (point string, _ error) {
	if os.Geteuid() != 0 || q.Rootless {
		return "", errors.New("the node or Docker does not run as root")
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil {
		return "", err
	}
	key := fmt.Sprint(st.Dev, st.Ino, q.Existing)
	if point := x.points[key]; point != "" {
		return point, nil
	}
	tree, err := x.clone(file)
	if err != nil {
		return "", fmt.Errorf("copy the job's mounts: %w", err)
	}
	defer func() { _ = unix.Close(tree) }() // only a path
	if err := x.create(); err != nil {
		return "", err
	}
	point = filepath.Join(exportsOf(x.rec), strconv.Itoa(len(x.points)))
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		err = os.Mkdir(point, 0o700)
	} else {
		err = os.WriteFile(point, nil, 0o600)
	}
	if err == nil {
		err = unix.MoveMount(tree, "", unix.AT_FDCWD, point, unix.MOVE_MOUNT_F_EMPTY_PATH)
	}
	if err != nil {
		_ = os.Remove(point) // otherwise the next export fails too
		return "", err
	}
	x.points[key] = point
	return point, nil
}

// clone returns a detached copy of the mounts at a file. It needs Linux 5.2.
func (x *exports) clone(file *os.File) (tree int, _ error) {
	// Root's own account provides a thread that exits afterwards, and so may change its namespace.
	err := new(account.Account).Try(func() (err error) {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Setns(int(x.ns.mounts.Fd()), unix.CLONE_NEWNS); err != nil {
			return err
		}
		tree, err = unix.OpenTree(int(file.Fd()), "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH|unix.AT_RECURSIVE)
		return err
	})
	return tree, err
}

// create mounts the tmpfs for the job's exports, so that one call can unmount all of them. Only
// root can enter it.
func (x *exports) create() error {
	if x.points != nil {
		return nil
	}
	dir := exportsOf(x.rec)
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = unix.Mount("cvlab", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "size=1m,mode=700")
	}
	if err != nil {
		return fmt.Errorf("create %s: %w", dir, err)
	}
	x.points = map[string]string{}
	return nil
}

// removeExports unmounts the exports of an attempt, which most do not have.
func removeExports(rec Record) {
	_ = unix.Unmount(exportsOf(rec), unix.MNT_DETACH)
	_ = unix.Rmdir(exportsOf(rec))
}

// withoutLayers returns binds of the directories below the job's mounts at a path. Copies of
// datasets are read-only, because other runs share them.
func (x *exports) withoutLayers(path string) (binds []docker.Bind) {
	copies, _ := filepath.EvalSymlinks(filepath.Join(x.dataDir, "trees")) // it exists if a mount needs it
	add := func(target, below string) {
		source := mounts.Outside(x.rec.Mounts, mounts.Outside(x.rec.Mounts, target)) // a bind of a layer
		if source != target || below == "" {
			binds = append(binds, docker.Bind{Source: source, Below: below, ReadOnly: copies != "" && subpath.Within(source, copies)})
		}
	}
	add(path, "")
	for _, m := range x.rec.Mounts {
		if below, _ := subpath.Rel(m.Target, path); m.Layer == nil && subpath.Within(m.Target, path) && below != "" {
			add(m.Target, below)
		}
	}
	return binds
}
