//go:build full

package datadir

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		os.Exit(leaks.Verify(m.Run()))
	}
}

// After a power loss, a leaving node is either a member with all its files, or has none of the
// cluster's files but retains its results.
func TestPowerLossWhileLeaving(t *testing.T) {
	disk := powerloss.New(t)
	fixture.WriteFiles(t, disk.Dir, map[string]string{"cluster.json": "", KeyFile: "", "raft/raft.db": "", "runs/1/result": ""})
	disk.Settle()
	fixture.Must(t, NoteLeaving(disk.Dir, "lab"))
	_, err := Forget(disk.Dir)
	fixture.Must(t, err)
	disk.EachCrash(func(c powerloss.Crash) error {
		if err := FinishLeaving(c.Dir); err != nil {
			return err
		}
		member := !fixture.HasFile(c.Dir, "left-lab")
		for _, name := range []string{"cluster.json", KeyFile, "raft", "runs"} {
			if fixture.HasFile(c.Dir, name) != member {
				return fmt.Errorf("it is a member: %v, but has %s: %v", member, name, !member)
			}
		}
		if !member && !fixture.HasFile(c.Dir, "left-lab/runs/1/result") {
			return errors.New("its results are lost")
		}
		return nil
	})
}

// A machine returns to a cluster. Wherever the power fails, its runs never pass for another's.
func TestPowerLossWhileRunsReturn(t *testing.T) {
	disk := powerloss.New(t)
	fixture.WriteFiles(t, disk.Dir, map[string]string{"left-lab/runs/1/result": ""})
	disk.Settle()
	fixture.Must(t, SelectRuns(disk.Dir, "lab", false))
	selected := disk.Now()
	disk.EachCrash(func(c powerloss.Crash) error {
		cluster := "lab"
		want := "runs/1/result"
		if c.After(selected) {
			cluster = "other"
			want = "left-lab/runs/1/result"
		}
		if err := SelectRuns(c.Dir, cluster, false); err != nil || !fixture.HasFile(c.Dir, want) {
			return fmt.Errorf("%s is missing: %v", want, err)
		}
		return nil
	})
}
