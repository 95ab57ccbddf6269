package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
)

func poweredMachine(t *testing.T) (*powerloss.TestDisk, *machine) {
	disk := powerloss.New(t)
	m := newMachine(t, "powered")
	m.dir = disk.Dir
	return disk, m
}

// boots opens a member in dir and returns the error, if any.
func boots(t *testing.T, dir string) error {
	m := newMachine(t, "powered")
	m.dir = dir
	err := m.open(func(o *Options) {
		o.Found = &Founding{Name: "lab"}
		o.Logger = slog.New(slog.DiscardHandler)
	})
	if err != nil {
		return err
	}
	return errors.Join(m.member.Close(), m.mesh.Close())
}

// planIn reads the entire contents of a stopped member's directory.
func planIn(t *testing.T, dir string) (*recovery.Recovery, error) {
	id, err := mesh.LoadIdentity(filepath.Join(dir, "identity.pem"))
	if err != nil {
		return nil, err
	}
	return recovery.PlanRecovery(t.Context(), recovery.RecoverOptions{Dir: dir, Identity: id, Name: "powered", Logger: slog.New(slog.DiscardHandler)})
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
		if r.View().Experiment(id) == nil {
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

// The backup of a state below the floor is on disk before the raise is.
func TestPowerLossAfterTheRaiseToTheFloor(t *testing.T) {
	disk, m := poweredMachine(t)
	m.start(foundedAs(fsm.Floor - 1))
	submit(t, m, "a")
	raised := disk.Now()
	if err := m.stop(); err != nil {
		t.Fatal(err)
	}
	disk.EachCrash(func(c powerloss.Crash) error {
		if !c.After(raised) {
			return nil
		}
		backup, err := os.ReadFile(filepath.Join(c.Dir, "raft", fmt.Sprintf("version-%d.backup", fsm.Floor-1)))
		if err != nil {
			return err
		}
		return fsm.New().Restore(bytes.NewReader(backup))
	})
}

// Once a machine has joined, it retains its identity and its cluster, and never counts as damaged.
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
		f, err := recovery.OpenFile(c.Dir)
		if err != nil {
			return err
		}
		if got := f.Get(); c.After(joined) && got.ID != first.member.ClusterID() {
			return fmt.Errorf("it has joined, and is in cluster %q", got.ID)
		}
		return boots(t, c.Dir)
	})
}

// An interrupted recovery can be repeated. One that has written cluster.json is complete.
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
		f, err := recovery.OpenFile(c.Dir)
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
