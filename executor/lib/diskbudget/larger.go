//go:build linux

package diskbudget

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Larger returns a place for the data directory on the local disk with the most free space, if that
// disk is several times larger than d. Otherwise dir is empty.
func (d Disk) Larger() (dir string, free int64) {
	mounts, _ := proc.Self.Mounts() // without them, there is no advice
	return d.largerAmong(mounts, func(point string) Disk {
		var st unix.Statfs_t
		info, err := os.Stat(point)
		if err != nil || !info.IsDir() || unix.Statfs(point, &st) != nil || st.Flags&(unix.ST_RDONLY|unix.ST_NOEXEC) != 0 {
			return Disk{}
		}
		other, _ := Measure(point) // zero after an error
		return other
	})
}

func (d Disk) largerAmong(mounts []proc.Mount, measure func(point string) Disk) (dir string, free int64) {
	const factor = 3
	local := []string{"ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs"}
	unsuitable := []string{"/media", "/run", "/tmp", "/var/tmp", "/var/lib", "/var/snap"} // removable, or another program's
	types := map[string]string{}
	for _, m := range mounts {
		types[m.Point] = m.Type
	}
	for _, point := range slices.Sorted(maps.Keys(types)) {
		if !slices.Contains(local, types[point]) || slices.ContainsFunc(unsuitable, func(dir string) bool { return subpath.Within(point, dir) }) {
			continue
		}
		// The margin keeps the choice among several mounts of one disk steady.
		if other := measure(point); other.Total >= factor*d.Total && other.Free > max(d.Total, free+free/10) {
			dir = filepath.Join(point, "cvlab")
			free = other.Free
		}
	}
	return dir, free
}
