package layer

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// A container runtime does not see a job's mount namespace, so the node mounts the layers of such a
// job in its own. They lie on a tmpfs that only the job's account can enter, which lets one call
// unmount all of them without following a path that the user controls.

// mountsDir, in an attempt's state directory, holds the mount points of its layers.
const mountsDir = "layers"

// propagates reports whether the node can mount below dir such that runtimes with a mount namespace
// of their own see it.
func propagates(dir string) bool {
	dir = layout.RealPath(dir)
	mounts, err := proc.Thread.Mounts()
	var parent proc.Mount
	for _, m := range mounts {
		if (m.Point == "/" || subpath.Within(dir, m.Point)) && len(m.Point) >= len(parent.Point) {
			parent = m
		}
	}
	return err == nil && parent.Shared && os.Geteuid() == 0
}

// MountForContainer mounts the layers among a job's mounts, until Unmount.
func MountForContainer(o hook.Request) error {
	top := filepath.Join(layout.RealPath(filepath.Dir(o.StateDir)), mountsDir)
	if !slices.ContainsFunc(o.Job.Mounts, func(m executor.Mount) bool { return m.Layer != nil }) {
		return nil
	}
	points, err := os.ReadDir(top)
	if err == nil {
		err = unix.Mount("cvlab", top, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=500,size=64k")
	}
	for _, point := range points {
		if err == nil {
			err = os.Mkdir(filepath.Join(top, point.Name()), 0o700)
		}
	}
	if err == nil {
		err = executor.MountLayers(o.Job.Mounts, o.Job.Account)
	}
	if user := o.Job.Account; err == nil && user != nil {
		err = os.Chown(top, int(user.UID), int(user.GID))
	}
	if err != nil {
		return hook.NotHere(fmt.Errorf("mount the datasets for the container: %w", err))
	}
	return nil
}

// Unmount reverses MountForContainer for the attempt whose state directory is dir.
func Unmount(dir string) {
	_ = unix.Unmount(filepath.Join(dir, mountsDir), unix.MNT_DETACH) // most attempts have no such mount
}
