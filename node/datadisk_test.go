//go:build full

package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// mountOver mounts one directory over another to simulate a disk.
func mountOver(t *testing.T, disk, on string) {
	t.Helper()
	needs.Root(t)
	if err := unix.Mount(disk, on, "", unix.MS_BIND, ""); err != nil {
		needs.Missing(t, "no disk can be mounted here: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(on, unix.MNT_DETACH) })
}

func detach(t *testing.T, from string) {
	t.Helper()
	if err := unix.Unmount(from, 0); err != nil {
		t.Fatal(err)
	}
}

// A founder whose disk is mounted late resumes as the same member, whether its service or only
// /etc/fstab names the disk.
func TestAFounderWaitsForItsDisk(t *testing.T) {
	disk := t.TempDir()
	data := filepath.Join(t.TempDir(), "the data")
	if err := os.Mkdir(data, 0o755); err != nil {
		t.Fatal(err)
	}
	table := filepath.Join(t.TempDir(), "fstab")
	line := "# lost+found\nUUID=1 " + strings.ReplaceAll(data, " ", `\040`) + "/ ext4 nofail 0 2\n/swap none swap sw 0 0\n"
	if err := os.WriteFile(table, []byte(line), 0o644); err != nil {
		t.Fatal(err)
	}
	options := Options{
		DataDir: filepath.Join(data, "cvlab"), Name: "a", HTTP: "127.0.0.1:0", Mesh: "127.0.0.1:0", Gossip: "127.0.0.1:0", SimulatedGPUs: 1,
		Supervisor: []string{"false"}, Logger: fixture.Quiet(),
	}
	open := func(o *Opener) (cluster string) {
		n, err := o.Open(t.Context())
		if err != nil {
			t.Errorf("open: %v", err)
			return ""
		}
		cluster = n.member.ClusterID()
		if err := n.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		return cluster
	}
	mountOver(t, disk, data)
	founded := open(&Opener{Options: options, fstab: table})

	installed := options
	installed.DataMount = data
	for name, o := range map[string]*Opener{"by hand": {Options: options, fstab: table}, "as a service": {Options: installed, fstab: os.DevNull}} {
		detach(t, data)
		e := newEar()
		o.Say = e.hear
		now := ""
		var opening sync.WaitGroup
		opening.Go(func() { now = open(o) })
		select {
		case <-e.news:
		case <-time.After(30 * time.Second):
			t.Errorf("%s: nothing was said", name)
		}
		if left, err := os.ReadDir(data); err != nil || len(left) > 0 {
			t.Errorf("%s: %v %v lie below the mount point", name, left, err)
		}
		mountOver(t, disk, data)
		opening.Wait()
		if now != founded || founded == "" {
			t.Errorf("%s: the cluster is %q, was %q", name, now, founded)
		}
		if said := e.all(); !strings.Contains(said, data+", ") && !strings.Contains(said, data+" ") {
			t.Errorf("%s: said %q", name, said)
		}
	}
	// A cluster that an older version founded underneath the mount point is not mistaken for the
	// one on the disk.
	detach(t, data)
	if err := errors.Join(os.Mkdir(installed.DataDir, 0o700), os.WriteFile(filepath.Join(installed.DataDir, "lock"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	_, err := (&Opener{Options: installed, Say: func(string) { cancel() }}).Open(ctx)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("below the mount point: %v", err)
	}
}

// A service does not found a new cluster if its node's data is gone. A node that is started
// manually may.
func TestAServiceFoundsNothingByItself(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "gone", "cvlab")
	mount, err := datadir.MountOf(dir)
	if err != nil {
		t.Fatal(err)
	}
	o := Opener{Options: Options{DataDir: dir, DataMount: mount}, fstab: os.DevNull}
	if why, err := o.missing(); err != nil || why.Code() != "start.data_absent" {
		t.Errorf("as a service: %v %v", why, err)
	}
	if why, err := MissingDisk(o.Options); err != nil || !why.IsZero() {
		t.Errorf("the disk is mounted: %v %v", why, err)
	}
	o.Options.DataMount = ""
	if why, err := o.missing(); err != nil || !why.IsZero() {
		t.Errorf("by hand: %v %v", why, err)
	}
}
