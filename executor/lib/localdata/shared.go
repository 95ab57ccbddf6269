package localdata

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Shared reports whether an absolute path is on a file server, so that other machines see it too.
// The path need not exist. Shared never accesses the server, which may hang.
func Shared(name string) bool {
	mounts, _ := proc.Self.Mounts() // without them, nothing is known to be shared
	return sharedIn(mounts, name)
}

func sharedIn(mounts []proc.Mount, name string) bool {
	kinds := topKinds(mounts)
	point, _ := firstMount(name, func(point string) bool { return isNetwork(kinds[point]) })
	return point != ""
}

// firstMount follows an absolute path until it enters a mount point that matches, which it does not
// access. It returns that point, or "", and the rest of the path.
func firstMount(name string, matches func(point string) bool) (point, below string) {
	const maxLinks = 40
	at := "/"
	rest := strings.Split(name, "/")
	for links := 0; !matches(at); {
		if len(rest) == 0 || links > maxLinks {
			return "", ""
		}
		next := path.Join(at, rest[0])
		rest = rest[1:]
		if matches(next) {
			return next, path.Join(rest...)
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
	return at, path.Join(rest...)
}

// ServerOf returns the mount point of the file server that an absolute path depends on, or "". An
// automounter may have yet to mount it. Like Shared, ServerOf never accesses the server.
func ServerOf(mounts []proc.Mount, name string) string {
	remote := RemotePoints(mounts)
	point, below := firstMount(name, func(point string) bool { return slices.Contains(remote, point) })
	if point == "" {
		return ""
	}
	name = path.Join(point, below)
	for _, nested := range remote {
		if len(nested) > len(point) && subpath.Within(name, nested) {
			point = nested
		}
	}
	mountsEntries := func(m proc.Mount) bool {
		return m.Point == point && m.Type == "autofs" && slices.Contains(strings.Split(m.Options, ","), "indirect")
	}
	if slices.ContainsFunc(mounts, mountsEntries) {
		below, _ = subpath.Rel(name, point)
		entry, _, _ := strings.Cut(below, "/")
		return path.Join(point, entry)
	}
	return point
}

// ClosedToRoot returns the first ancestor of an absolute path that is on a file server and closed
// to other accounts, or "". Such a server usually treats root as one of those.
func ClosedToRoot(name string) string {
	mounts, _ := proc.Self.Mounts() // without them, nothing is known to be shared
	for end := 1; end < len(name); end++ {
		if dir := name[:end]; name[end] == '/' && sharedIn(mounts, dir) {
			if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 == 0 {
				return dir
			}
		}
	}
	return ""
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
