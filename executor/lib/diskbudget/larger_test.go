//go:build linux

package diskbudget

import (
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestLarger(t *testing.T) {
	own, large := Disk{Total: 100, Free: 20}, Disk{Total: 4000, Free: 3000}
	for _, c := range []struct {
		point, kind string
		disk        Disk
		want        string
	}{
		{"/data", "xfs", large, "/data/cvlab"},
		{"/data", "nfs4", large, ""},
		{"/media/ana/usb", "ext4", large, ""},
		{"/var/lib/docker", "xfs", large, ""},
		{"/data", "ext4", Disk{Total: 200, Free: 200}, ""},
		{"/data", "ext4", Disk{Total: 4000, Free: 50}, ""},
	} {
		// The first mount on a point is hidden.
		mounts := []proc.Mount{{Point: "/", Type: "ext4"}, {Point: c.point, Type: "ext4"}, {Point: c.point, Type: c.kind}}
		disks := map[string]Disk{"/": own, c.point: c.disk}
		if got, _ := own.largerAmong(mounts, func(point string) Disk { return disks[point] }); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestFitsFiles(t *testing.T) {
	dir := t.TempDir()
	needs.Disk(t, dir, "size=8m,nr_inodes=800")
	if d, err := Measure(dir); err != nil || !d.FitsFiles(600) || d.FitsFiles(750) {
		t.Errorf("%+v, %v; want room for about 700 files", d, err)
	}
	if !(Disk{}).FitsFiles(1e9) {
		t.Error("a file system without a limit has no room")
	}
}
