package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		os.Exit(leaks.Verify(m.Run()))
	}
}

// These tests move files without reading them, so each holds only its cluster's name.
func writeLogOf(t *testing.T, dir, cluster string) {
	t.Helper()
	err := errors.Join(atomicfile.MkdirAll(consensus.Dir(dir), 0o700),
		atomicfile.Write(filepath.Join(consensus.Dir(dir), "raft.db"), []byte(cluster), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

func textOf(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...)) // a missing file reads as empty
	return string(text)
}

// The votes of an old epoch must never be in place with the new epoch's cluster.json, and never be
// missing with the old one.
func TestPowerLossWhileMovingToARecoveredCluster(t *testing.T) {
	disk := powerloss.New(t)
	keys := [][]byte{make([]byte, membership.GossipKeySize)}
	file := membership.NewFile(disk.Dir)
	if err := file.Update(func(f *membership.ClusterFile) {
		f.Phase = membership.PhaseMember
		f.ID = "lab"
		f.Epoch = 1
		f.GossipKeys = keys
	}); err != nil {
		t.Fatal(err)
	}
	writeLogOf(t, disk.Dir, "old")
	disk.Settle()
	e := &Epochs{Dir: disk.Dir, File: file, Log: slog.New(slog.DiscardHandler)}
	if err := e.MoveOn(joinproto.Response{ID: "lab", Epoch: 2, GossipKeys: keys}); !errors.Is(err, ErrMovesOn) {
		t.Fatal(err)
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		f, err := OpenFile(c.Dir)
		if err != nil {
			return err
		}
		if err := FinishMove(c.Dir, f.Get(), time.Now()); err != nil {
			return err
		}
		if has, err := raftlog.Exists(consensus.Dir(c.Dir)); err != nil || has != (f.Get().Epoch == 1) {
			return fmt.Errorf("in epoch %d the old log is in place: %v (error: %v)", f.Get().Epoch, has, err)
		}
		return nil
	})
}

func TestPowerLossWhileAJoinFails(t *testing.T) {
	disk := powerloss.New(t)
	writeLogOf(t, disk.Dir, "old")
	if err := os.WriteFile(filepath.Join(disk.Dir, "cluster.json"), []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	disk.Settle()
	old, err := SetAsideCluster(disk.Dir)
	if err != nil {
		t.Fatal(err)
	}
	writeLogOf(t, disk.Dir, "new")
	if err := old.Restore(); err != nil {
		t.Fatal(err)
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		err := RestoreOldCluster(c.Dir)
		if file, log := textOf(c.Dir, "cluster.json"), textOf(c.Dir, "raft", "raft.db"); err != nil || file != "old" || log != "old" {
			return fmt.Errorf("cluster.json is %q and the log %q (error: %v)", file, log, err)
		}
		return nil
	})
}
