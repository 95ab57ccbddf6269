package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/powerloss"
	"github.com/deveronica/cvlab/ui/api"
)

func openOnAnyDisk(t *testing.T, dir string) *Node {
	t.Helper()
	n, err := New(t.Context(), Options{
		DataDir: dir, Name: "m1", Advertise: "127.0.0.1", HTTP: "127.0.0.1:0", Mesh: "127.0.0.1:0", Gossip: "127.0.0.1:0",
		SimulatedGPUs: 1, Machine: "A", Logger: quiet(), AnyFilesystem: true,
		Disk: raftlog.DiskLimits{Reserve: 1 << 20, Floor: 1 << 20},
	})
	ok(t, err)
	return n
}

func TestPowerLossAfterTheFirstStart(t *testing.T) {
	disk := powerloss.New(t)
	n := openOnAnyDisk(t, filepath.Join(disk.Dir, "lib", "cvlab"))
	for _, name := range []string{keyFile, machineFile, "token", "cluster.json"} {
		disk.WantDurable(filepath.Join("lib", "cvlab", name))
	}
	image := disk.Image()
	ok(t, n.Close())
	again := openOnAnyDisk(t, filepath.Join(image, "lib", "cvlab"))
	defer func() { ok(t, again.Close()) }()
	if again.id.ID() != n.id.ID() || again.member.ClusterID() != n.member.ClusterID() {
		t.Error("it came back as another node, or in another cluster")
	}
}

// Whoever creates the data directory must sync its parents: the node finds them there later.
func TestPowerLossAfterTheDataDirectoryIsCreated(t *testing.T) {
	var backup bytes.Buffer
	n := openOnAnyDisk(t, founded(t))
	ok(t, errors.Join(n.member.State().View().Write(&backup), n.Close()))
	for name, create := range map[string]func(dir string) error{
		"install": func(dir string) error { return Begin(dir, os.Getuid(), os.Getgid()) },
		"probe":   func(dir string) error { return tryDisk(dir, raftlog.DiskLimits{}) },
		"restore": func(dir string) error {
			_, err := Restore(RestoreOptions{DataDir: dir, Name: "m2", Logger: quiet()}, &backup)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := powerloss.New(t)
			ok(t, create(filepath.Join(disk.Dir, "lib", "cvlab")))
			disk.WantDurable("lib/cvlab", "lib/cvlab/cluster.json")
		})
	}
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		ok(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)))
	}
}

func hasFile(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

// A node that leaves is a member with all its files, or has none of the cluster's and keeps its
// results.
func TestPowerLossWhileLeaving(t *testing.T) {
	disk := powerloss.New(t)
	writeFiles(t, disk.Dir, map[string]string{"cluster.json": "", keyFile: "", "raft/raft.db": "", "runs/1/result": ""})
	disk.Settle()
	ok(t, noteLeaving(disk.Dir, "lab"))
	_, err := forget(disk.Dir)
	ok(t, err)
	disk.EachCrash(func(c powerloss.Crash) error {
		if err := finishLeaving(c.Dir); err != nil {
			return err
		}
		member := !hasFile(c.Dir, "left-lab")
		for _, name := range []string{"cluster.json", keyFile, "raft", "runs"} {
			if hasFile(c.Dir, name) != member {
				return fmt.Errorf("it is a member: %v, but has %s: %v", member, name, !member)
			}
		}
		if !member && !hasFile(c.Dir, "left-lab/runs/1/result") {
			return errors.New("its results are lost")
		}
		return nil
	})
}

func TestPowerLossAfterARemoval(t *testing.T) {
	disk := powerloss.New(t)
	n := openOnAnyDisk(t, disk.Dir)
	ok(t, n.Close())
	var err error
	n.runner, err = executor.Open(executor.Options{AttemptsDir: t.TempDir(), Logger: quiet()})
	ok(t, err)
	if err := n.removed(cluster.ErrRemoved); !errors.Is(err, cluster.ErrRemoved) {
		t.Fatal(err)
	}
	if !wasRemoved(disk.Image(), n.id.ID()) {
		t.Error("the node has forgotten that it was removed")
	}
}

// The old key must not come back, or it would vote without the log that it has promised to keep.
func TestPowerLossWhileTheIdentityIsReset(t *testing.T) {
	disk := powerloss.New(t)
	ok(t, openOnAnyDisk(t, disk.Dir).Close())
	disk.Settle()
	kept, err := ResetIdentity(t.Context(), ResetOptions{DataDir: disk.Dir, Former: true, Logger: quiet()})
	ok(t, err)
	done := disk.Now()
	disk.WantDurable("former.json")
	disk.EachCrash(func(c powerloss.Crash) error {
		for _, name := range []string{"attempts", keyFile, "raft/raft.db"} {
			if hasFile(c.Dir, name) && (c.After(done) || !hasFile(c.Dir, "cluster.json")) {
				return fmt.Errorf("%s is still in place", name)
			}
			if !hasFile(c.Dir, name) && !hasFile(c.Dir, filepath.Base(kept), name) {
				return fmt.Errorf("%s is lost", name)
			}
		}
		return nil
	})
}

// At every moment of an upgrade and its rollback the machine has a complete program.
func TestPowerLossWhileTheProgramIsReplaced(t *testing.T) {
	disk := powerloss.New(t)
	g := guard{dataDir: disk.Dir, before: filepath.Join(disk.Dir, "running")}
	g.replacement = replacement{SHA256: digestOf("new"), File: filepath.Join(disk.Dir, "bin", "cvlab"), State: api.UpgradeBegun}
	writeFiles(t, disk.Dir, map[string]string{"bin/cvlab": "old", "running": "old", "programs/" + g.SHA256: "new"})
	disk.Settle()
	ok(t, g.write(disk.Dir))
	disk.WantDurable("upgrade.json")
	for _, step := range []func() error{g.putInPlace, g.putBack} {
		ok(t, step())
		disk.WantDurable("bin/cvlab")
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		if text, err := os.ReadFile(filepath.Join(c.Dir, "bin", "cvlab")); string(text) != "old" && string(text) != "new" {
			return fmt.Errorf("the program is %q (error: %v)", text, err)
		}
		return nil
	})
}

// Uploads are not synced, so a power cut can leave the name and size of one without its content.
func TestADamagedUploadIsNeverShipped(t *testing.T) {
	text := strings.Repeat("print(1)\n", 1000)
	s := api.CodeSnapshot{Files: []api.CodeFile{{Path: "train.py", SHA256: digestOf(text), Size: int64(len(text))}}}
	c := newCode(t)
	submit := func() (string, error) {
		gaps, err := c.Lacks(t.Context(), s)
		ok(t, err)
		for _, gap := range gaps {
			ok(t, c.Take(t.Context(), gap.SHA256, 0, strings.NewReader(text)))
		}
		return c.Keep(t.Context(), s)
	}
	want, err := submit()
	ok(t, err)
	ok(t, os.WriteFile(filepath.Join(c.dir, digestOf(text)), make([]byte, len(text)), 0o600))
	if got, err := submit(); err == nil || !strings.Contains(err.Error(), "submit again") {
		t.Errorf("a damaged upload was kept as %s (error: %v)", got, err)
	}
	if got, err := submit(); got != want || err != nil {
		t.Errorf("submitted again, the code is %s instead of %s (error: %v)", got, want, err)
	}
}
