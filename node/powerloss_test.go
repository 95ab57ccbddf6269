//go:build full

package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/repair"
)

func openOnAnyDisk(t *testing.T, dir string) *Node {
	t.Helper()
	n, err := New(t.Context(), Options{
		DataDir: dir, Name: "m1", Advertise: "127.0.0.1", HTTP: "127.0.0.1:0", Mesh: "127.0.0.1:0", Gossip: "127.0.0.1:0",
		SimulatedGPUs: 1, Machine: "A", Logger: fixture.Quiet(), AnyFilesystem: true,
		Disk: raftlog.DiskLimits{Reserve: 1 << 20, Floor: 1 << 20},
	})
	fixture.Must(t, err)
	return n
}

func TestPowerLossAfterTheFirstStart(t *testing.T) {
	disk := powerloss.New(t)
	n := openOnAnyDisk(t, filepath.Join(disk.Dir, "lib", "cvlab"))
	for _, name := range []string{datadir.KeyFile, datadir.MachineFile, "token", "cluster.json", "name"} {
		disk.WantDurable(filepath.Join("lib", "cvlab", name))
	}
	image := disk.Image()
	fixture.Must(t, n.Close())
	again := openOnAnyDisk(t, filepath.Join(image, "lib", "cvlab"))
	defer func() { fixture.Must(t, again.Close()) }()
	if again.id.ID() != n.id.ID() || again.member.ClusterID() != n.member.ClusterID() {
		t.Error("it came back as another node, or in another cluster")
	}
}

// The code that creates the data directory must sync its parents, because the node later finds that
// they already exist.
func TestPowerLossAfterTheDataDirectoryIsCreated(t *testing.T) {
	var backup bytes.Buffer
	n := openOnAnyDisk(t, founded(t))
	fixture.Must(t, errors.Join(n.member.State().View().Write(&backup), n.Close()))
	for name, create := range map[string]func(dir string) error{
		"install": func(dir string) error { return datadir.Begin(dir, os.Getuid(), os.Getgid()) },
		"probe":   func(dir string) error { return tryDisk(Options{DataDir: dir}) },
		"restore": func(dir string) error {
			_, err := repair.Restore(repair.RestoreOptions{DataDir: dir, Name: "m2", Logger: fixture.Quiet()}, &backup)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := powerloss.New(t)
			fixture.Must(t, create(filepath.Join(disk.Dir, "lib", "cvlab")))
			disk.WantDurable("lib/cvlab", "lib/cvlab/cluster.json")
		})
	}
}

func TestPowerLossAfterARemoval(t *testing.T) {
	disk := powerloss.New(t)
	n := openOnAnyDisk(t, disk.Dir)
	fixture.Must(t, n.Close())
	var err error
	n.runner, err = executor.Open(executor.Options{AttemptsDir: t.TempDir(), Logger: fixture.Quiet()})
	fixture.Must(t, err)
	if err := n.removed(cluster.ErrRemoved); !errors.Is(err, cluster.ErrRemoved) {
		t.Fatal(err)
	}
	if !datadir.WasRemoved(disk.Image(), n.id.ID()) {
		t.Error("the node has forgotten that it was removed")
	}
}

// The old key must not reappear, or the node would vote without the log that it promised to retain.
func TestPowerLossWhileTheIdentityIsReset(t *testing.T) {
	disk := powerloss.New(t)
	fixture.Must(t, openOnAnyDisk(t, disk.Dir).Close())
	disk.Settle()
	kept, err := repair.ResetIdentity(t.Context(), repair.ResetOptions{DataDir: disk.Dir, Former: true, Logger: fixture.Quiet()})
	fixture.Must(t, err)
	done := disk.Now()
	disk.WantDurable("former.json")
	disk.EachCrash(func(c powerloss.Crash) error {
		for _, name := range []string{datadir.KeyFile, "raft/raft.db"} {
			if fixture.HasFile(c.Dir, name) && (c.After(done) || !fixture.HasFile(c.Dir, "cluster.json")) {
				return fmt.Errorf("%s is still in place", name)
			}
			if !fixture.HasFile(c.Dir, name) && !fixture.HasFile(c.Dir, filepath.Base(kept), name) {
				return fmt.Errorf("%s is lost", name)
			}
		}
		return nil
	})
}
