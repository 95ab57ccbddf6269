package proc

import (
	"bytes"
	"os"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// Mounts returns the mounts that a process sees. Of several on one point, the last is visible.
func (d Dir) Mounts() (mounts []Mount, err error) {
	table, err := os.ReadFile(d.Path("mountinfo"))
	if err != nil {
		return nil, err
	}
	all, err := mountinfo.GetMountsFromReader(bytes.NewReader(table), nil)
	for _, m := range all {
		mounts = append(mounts, Mount{
			Point: m.Mountpoint, Root: m.Root, Type: m.FSType, Options: m.VFSOptions,
			Shared: strings.Contains(m.Optional, "shared:"), Slave: strings.Contains(m.Optional, "master:"),
		})
	}
	return mounts, err
}
