//go:build full

package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
)

// machineIn opens the archive in dir for a machine without a cluster.
func machineIn(dir string) (_ *machine, err error) {
	m := &machine{id: "a", dir: dir, run: runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Experiment: 3, Attempt: 1, Node: "a"}}
	m.Archive, err = New(m.options())
	return m, err
}

func poweredMachine(t *testing.T) (*powerloss.TestDisk, *machine) {
	t.Helper()
	disk := powerloss.New(t)
	m, err := machineIn(disk.Dir)
	must(t, err)
	t.Cleanup(func() { must(t, m.Close()) })
	return disk, m
}

func eachReboot(disk *powerloss.TestDisk, check func(powerloss.Crash, *machine) error) {
	disk.EachCrash(func(c powerloss.Crash) error {
		m, err := machineIn(c.Dir)
		if err != nil {
			return err
		}
		if warnings := m.Warnings(); len(warnings) > 0 {
			return errors.Join(errors.New(warnings[0]), m.Close())
		}
		return errors.Join(check(c, m), m.Close())
	})
}

func TestPowerLossWhileCodeIsSaved(t *testing.T) {
	disk, m := poweredMachine(t)
	d, err := m.Save(t.Context(), files(map[string]string{"train.py": "print(1)"}))
	must(t, err)
	saved := disk.Now()
	eachReboot(disk, func(c powerloss.Crash, m *machine) error {
		if _, err := os.Stat(m.treePath(d)); err != nil && !c.After(saved) {
			return nil
		}
		return m.Unpack(t.Context(), d, filepath.Join(c.Dir, "unpacked"))
	})
}

// A keeper receives two versions of a file. After the first acknowledgement, it always has one of
// them.
func TestPowerLossWhileACopyIsReplaced(t *testing.T) {
	disk, m := poweredMachine(t)
	run := m.run
	run.Node = "b"
	pins := m.store.Pin()
	defer pins.Release()
	var acknowledged []powerloss.Moment
	for i, text := range []string{"epoch 1", "epoch 2"} {
		content, err := m.store.Write(t.Context(), bytes.NewReader([]byte(text)), pins)
		must(t, err)
		r := &snapshot.Snapshot{Run: run, Rev: int64(i + 1), At: time.Now(), Entries: []store.Entry{{Path: "last.pt", Mode: 0o644, Content: content}}}
		must(t, m.catalog.Put(r))
		acknowledged = append(acknowledged, disk.Now())
	}
	eachReboot(disk, func(c powerloss.Crash, m *machine) error {
		err := m.copied(run, "last.pt", "epoch 2")
		switch {
		case err == nil || c.After(acknowledged[1]):
			return err
		case c.After(acknowledged[0]):
			return m.copied(run, "last.pt", "epoch 1")
		}
		return nil
	})
}

// The job syncs its checkpoint and the containing directory. All other directory entries are new.
func TestPowerLossAfterACheckpointIsPublished(t *testing.T) {
	disk, m := poweredMachine(t)
	records := m.options().Records(m.run.Token.String())
	const name = "checkpoints/last.pt"
	must(t, os.MkdirAll(records, 0o700))
	disk.Settle()
	must(t, os.MkdirAll(m.path("checkpoints"), 0o700))
	must(t, atomicfile.Write(m.path(name), []byte("epoch 1"), 0o644))

	run, err := OpenRunDir(m.options().RunsDir, m.run)
	must(t, err)
	defer run.Close()
	p := Publisher{Records: records, Sum: SumSHA256, Turn: func(context.Context) (func(), error) { return func() {}, nil }}
	_, err = p.Read(t.Context(), run, name)
	must(t, err)
	must(t, p.Keep(1, []byte("manifest")))
	published := disk.Now()
	must(t, atomicfile.Write(m.path(name), []byte("epoch 2"), 0o644))
	replaced := disk.Now()

	eachReboot(disk, func(c powerloss.Crash, m *machine) error {
		want := map[string]string{}
		if c.After(published) {
			want[publish.ManifestPath(1)] = "manifest"
			want[publish.KeptPath(1, name)] = "epoch 1"
		}
		if c.After(replaced) {
			want[name] = "epoch 2"
		}
		for path, text := range want {
			f, err := m.catalog.Files.Open(m.run, path)
			if err != nil {
				return err
			}
			got := make([]byte, f.Size)
			_, err = f.ReadAt(got, 0)
			if err := errors.Join(err, f.Close()); err != nil || string(got) != text {
				return fmt.Errorf("%s has %q, want %q (error: %v)", path, got, text, err)
			}
		}
		return nil
	})
}

// alone is a cluster of one machine, whose runs have all ended.
type alone struct {
	Cluster
	ended []runs.Ref
}

func (alone) Peers() []Peer                      { return nil }
func (alone) Running() []runs.Ref                { return nil }
func (alone) Over(runs.Ref) bool                 { return true }
func (alone) Deleted(runs.Ref) bool              { return false }
func (alone) Changed() <-chan struct{}           { return nil }
func (c alone) Made(uint64) ([]runs.Ref, uint64) { return c.ended, 1 }

// The first attempt loses its duplicate of a file that the second attempt has never synced.
func TestPowerLossAfterADuplicateIsRemoved(t *testing.T) {
	disk := powerloss.New(t)
	m, err := machineIn(disk.Dir)
	must(t, err)
	must(t, m.Close())
	first := m.run
	original := m.path("model.pt")
	weights := bytes.Repeat([]byte("w"), plan.LargeFile)
	save := func() {
		must(t, os.MkdirAll(m.path("."), 0o700))
		must(t, os.WriteFile(m.path("model.pt"), weights, 0o644))
	}
	save()
	disk.Settle()
	m.run.Attempt++
	m.run.Token.Index++
	save()

	second := m.run
	o := m.options()
	o.Cluster = alone{ended: []runs.Ref{first, second}}
	o.Retired = func(run runs.Ref) bool { return run == first }
	a := openArchive(t, o)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- a.service.Run(ctx) }()
	until(t, "the removal", func() error {
		if _, err := os.Stat(original); err == nil {
			return fs.ErrExist
		}
		return nil
	})
	cancel()
	must(t, <-done)
	must(t, atomicfile.SyncDir(filepath.Dir(original)))

	eachReboot(disk, func(c powerloss.Crash, m *machine) error {
		_, _ = m.service.Archiver.Finalize(t.Context(), second) // its directory may be gone
		into := filepath.Join(c.Dir, "restored")
		_, err := m.Restore(t.Context(), first, into, nil)
		if got, _ := os.ReadFile(filepath.Join(into, "model.pt")); !bytes.Equal(got, weights) {
			return fmt.Errorf("got %d bytes: %v", len(got), err)
		}
		return nil
	})
}
