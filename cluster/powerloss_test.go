package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/powerloss"
)

func poweredMachine(t *testing.T) (*powerloss.TestDisk, *machine) {
	disk := powerloss.New(t)
	m := newMachine(t, "powered")
	m.dir = disk.Dir
	return disk, m
}

// boots returns the error with which a member fails to open in dir.
func boots(t *testing.T, dir string) error {
	m := newMachine(t, "powered")
	m.dir = dir
	err := m.open(func(o *Options) { o.Found, o.Logger = &Founding{Name: "lab"}, slog.New(slog.DiscardHandler) })
	if err != nil {
		return err
	}
	return errors.Join(m.member.Close(), m.mesh.Close())
}

// planIn reads all that the directory of a stopped member holds.
func planIn(t *testing.T, dir string) (*Recovery, error) {
	id, err := mesh.LoadIdentity(filepath.Join(dir, "identity.pem"))
	if err != nil {
		return nil, err
	}
	return PlanRecovery(t.Context(), RecoverOptions{Dir: dir, Identity: id, Name: "powered", Logger: slog.New(slog.DiscardHandler)})
}

// wantExperiments checks that dir has each experiment that was acknowledged before a crash.
func wantExperiments(t *testing.T, c powerloss.Crash, acknowledged map[uint64]powerloss.Moment) error {
	for id, at := range acknowledged {
		if !c.After(at) {
			continue
		}
		r, err := planIn(t, c.Dir)
		if err != nil {
			return err
		}
		if r.state.View().Experiment(id) == nil {
			return fmt.Errorf("experiment %d was acknowledged, and is lost: %v", id, r.Lost)
		}
	}
	return nil
}

func TestPowerLossOfAFounder(t *testing.T) {
	disk, m := poweredMachine(t)
	m.start(found("lab"))
	acknowledged := map[uint64]powerloss.Moment{}
	for _, key := range []string{"a", "b"} {
		id := submit(t, m, key)
		acknowledged[id] = disk.Now()
	}
	if err := m.stop(); err != nil {
		t.Fatal(err)
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		if err := boots(t, c.Dir); err != nil {
			return err
		}
		return wantExperiments(t, c, acknowledged)
	})
}

// Once a machine has joined, it keeps its identity and its cluster, and never counts as damaged.
func TestPowerLossOfAJoiner(t *testing.T) {
	first := lab(t, 1)[0]
	disk, m := poweredMachine(t)
	m.start(joining(first.addr, newToken(t, first, 1)))
	joined := disk.Now()
	submit(t, m, "a")
	if err := errors.Join(m.stop(), first.stop()); err != nil {
		t.Fatal(err)
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		f, err := openFile(c.Dir)
		if err != nil {
			return err
		}
		if got := f.Get(); c.After(joined) && got.ID != first.member.ClusterID() {
			return fmt.Errorf("it has joined, and is in cluster %q", got.ID)
		}
		return boots(t, c.Dir)
	})
}

// A recovery that was interrupted can be repeated. One that has written cluster.json is complete.
func TestPowerLossDuringRecovery(t *testing.T) {
	disk, m := poweredMachine(t)
	m.start(found("lab"))
	acknowledged := map[uint64]powerloss.Moment{submit(t, m, "a"): 0}
	if err := m.stop(); err != nil {
		t.Fatal(err)
	}
	disk.Settle()
	m.recover()
	done := disk.Now()
	disk.EachCrash(func(c powerloss.Crash) error {
		f, err := openFile(c.Dir)
		if err != nil {
			return err
		}
		if mesh.NthEpoch(f.Get().Epoch) == 1 {
			if c.After(done) {
				return errors.New("the recovery is forgotten")
			}
		} else if err := boots(t, c.Dir); err != nil {
			return err
		}
		return wantExperiments(t, c, acknowledged)
	})
}

// A replica that was outvoted stays suspect, and keeps the state that differed.
func TestPowerLossDuringAReplicaRepair(t *testing.T) {
	disk, m := poweredMachine(t)
	if err := m.open(found("lab")); err != nil {
		t.Fatal(err)
	}
	s := m.member.sync
	err := s.repair(t.Context(), &markedState{view: m.member.State().View()}, nil, "")
	if err == nil && len(s.savedStates()) == 0 { // before the first entry there is nothing to save
		err = s.save(m.member.State().View())
	}
	if err != nil {
		t.Error(err)
	}
	for _, path := range append(s.savedStates(), s.differsFile()) {
		disk.WantDurable(strings.TrimPrefix(path, disk.Dir))
	}
	if err := errors.Join(m.member.Close(), m.mesh.Close()); err != nil {
		t.Error(err)
	}
}

// The remaining tests move files without reading them, so each holds only its cluster's name.
func writeLogOf(t *testing.T, dir, cluster string) {
	t.Helper()
	err := errors.Join(atomicfile.MkdirAll(raftDir(dir), 0o700),
		atomicfile.Write(filepath.Join(raftDir(dir), "raft.db"), []byte(cluster), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

func textOf(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...)) // a missing file is empty
	return string(text)
}

// The votes of an old epoch must never meet the cluster.json of a new one, nor be missing without.
func TestPowerLossWhileMovingToARecoveredCluster(t *testing.T) {
	disk := powerloss.New(t)
	keys := [][]byte{make([]byte, membership.GossipKeySize)}
	file := membership.NewFile(disk.Dir)
	if err := file.Update(func(f *membership.ClusterFile) {
		f.Phase, f.ID, f.Epoch, f.GossipKeys = membership.PhaseMember, "lab", 1, keys
	}); err != nil {
		t.Fatal(err)
	}
	writeLogOf(t, disk.Dir, "old")
	disk.Settle()
	e := &epochs{core: core{file: file, log: testLog(t, "m")}, dir: disk.Dir, guard: &diskGuard{dir: disk.Dir}}
	if err := e.moveOn(joinAnswer{ID: "lab", Epoch: 2, GossipKeys: keys}); !errors.Is(err, ErrMovesOn) {
		t.Fatal(err)
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		f, err := openFile(c.Dir)
		if err != nil {
			return err
		}
		if err := finishMove(c.Dir, f.Get(), time.Now()); err != nil {
			return err
		}
		if has, err := raftlog.Exists(raftDir(c.Dir)); err != nil || has != (f.Get().Epoch == 1) {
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
