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
	kinds := map[string]string{}
	for _, m := range mounts {
		kinds[m.Point] = m.Type
	}
	const maxLinks = 40
	at, rest := "/", strings.Split(name, "/")
	for links := 0; !IsNetwork(kinds[at]); {
		if len(rest) == 0 || links > maxLinks {
			return false
		}
		next := path.Join(at, rest[0])
		rest = rest[1:]
		if IsNetwork(kinds[next]) {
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

// IsNetwork reports whether a type of file system is that of a file server.
func IsNetwork(kind string) bool {
	return slices.Contains([]string{
		"nfs", "nfs4", "autofs", "cifs", "smb3", "lustre", "gpfs", "beegfs", "ceph", "afs", "9p", "virtiofs", "wekafs",
		"glusterfs", "sshfs", "ceph-fuse", "juicefs", "mfs",
	}, strings.TrimPrefix(kind, "fuse."))
}
