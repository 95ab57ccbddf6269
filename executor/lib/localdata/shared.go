package localdata

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// Shared reports whether an absolute path is on a file server, so that other machines see it too.
// The path need not exist. Shared never accesses the server, which may hang.
func Shared(name string) bool {
	mounts, _ := proc.Self.Mounts() // without them, nothing is known to be shared
	return sharedIn(mounts, name)
}

func sharedIn(mounts []proc.Mount, name string) bool {
	kinds := topKinds(mounts)
	const maxLinks = 40
	at, rest := "/", strings.Split(name, "/")
	for links := 0; !isNetwork(kinds[at]); {
		if len(rest) == 0 || links > maxLinks {
			return false
		}
		next := path.Join(at, rest[0])
		rest = rest[1:]
		if isNetwork(kinds[next]) {
			break
		}
		target, err := os.Readlink(next)
		if err != nil {
			at = next
			continue
		}
		links++
		if path.IsAbs(target) {
			at = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return true
}

// RemotePoints returns the mount points that may be served by another machine, and may therefore
// hang. Only the top mount at each point counts, since a local disk may be mounted on demand.
func RemotePoints(mounts []proc.Mount) (points []string) {
	onLocalDisks := []string{"fuse.mergerfs", "fuse.bindfs", "fuse.gocryptfs", "fuse.fuse-overlayfs"}
	for point, kind := range topKinds(mounts) {
		isFUSE := kind == "fuse" || strings.HasPrefix(kind, "fuse.")
		if isNetwork(kind) || (isFUSE && !slices.Contains(onLocalDisks, kind)) {
			points = append(points, point)
		}
	}
	return points
}

// topKinds returns the type of the file system that is visible at each mount point.
func topKinds(mounts []proc.Mount) map[string]string {
	kinds := map[string]string{}
	for _, m := range mounts {
		kinds[m.Point] = m.Type
	}
	return kinds
}

func isNetwork(kind string) bool {
	return slices.Contains([]string{
		"nfs", "nfs4", "autofs", "cifs", "smb3", "lustre", "gpfs", "beegfs", "ceph", "afs", "9p", "virtiofs", "wekafs",
		"glusterfs", "sshfs", "ceph-fuse", "juicefs", "mfs",
	}, strings.TrimPrefix(kind, "fuse."))
}
