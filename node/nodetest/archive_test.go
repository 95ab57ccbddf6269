//go:build full

package nodetest_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api/client"
)

// The metrics of a machine that is gone are read again from copies. When it comes back with an archive that cannot be opened, it starts and says so.
func TestRunsOfAGoneMachineAreReadAgain(t *testing.T) {
	needs.Slow(t)
	lab := nodetest.Start(t, 3)
	id := lab.Nodes[0].Run(`printf 'step,loss\n1,0.5\n2,0.25\n' > m.csv; printf '\rEpoch [1/4]:  50%%|xx| 1/2 [00:01'`)
	made := lab.Nodes[0].WaitStatus(id, fsm.Completed)
	var maker *nodetest.Node
	for _, m := range lab.Nodes {
		if m.Name() == made.Node {
			maker = m
		}
	}
	until(t, "the copy", func(ctx context.Context) bool {
		page, err := lab.Nodes[0].Client().Files(ctx, client.FilesQuery{ID: id})
		return err == nil && page.Copies == 1
	})
	maker.Stop()
	other := lab.Other(maker)
	until(t, "the run to be read from a copy", func(ctx context.Context) bool {
		found, err := other.Client().Reindex(ctx)
		if err != nil || len(found.Nodes) != 3 {
			return false
		}
		for _, n := range found.Nodes {
			if n.Name == maker.Name() && n.Away {
				if n.Runs != 1 || n.Series == 0 || n.Missing != 0 || n.Changed != 0 || n.Error != "" {
					t.Errorf("found %+v", n)
				}
				return true
			}
			if n.Name != maker.Name() && n.Runs != 0 {
				t.Errorf("read twice: %+v", n)
			}
		}
		return false
	})
	// A new rule is applied to the copy, and again to the original when its machine returns.
	rules := []string{"]: {done}%"}
	other.Propose("ana", &fsm.SetProject{Name: "default", AddRules: rules})
	readWith := func(tag string) {
		until(t, "results with the rules "+tag, func(context.Context) bool {
			e := other.View().Experiment(id)
			return e.ReadWith() == tag && e.ResultFor("done", fsm.Max).Value == 50
		})
	}
	readWith(fsm.RulesTag(rules) + fsm.FromCopies)

	index := filepath.Join(maker.DataDir(), "archive", "packs", "index")
	if err := errors.Join(os.Remove(index), os.Mkdir(index, 0o700)); err != nil {
		t.Fatal(err)
	}
	maker.Start()
	readWith(fsm.RulesTag(rules))
	until(t, "the others to hear of the damage", func(ctx context.Context) bool {
		devices, err := other.Client().Devices(ctx)
		for _, d := range devices {
			if d.ID == maker.ID() && strings.Contains(strings.Join(d.Warnings, "\n"), "archive.damaged-") {
				return true
			}
		}
		return err != nil && ctx.Err() != nil
	})
}
