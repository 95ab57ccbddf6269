//go:build full

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// A node is killed at one step of the raise to the floor, and then of the raise to the newest version.
func TestReleasedDataSurvivesAKilledRaise(t *testing.T) {
	needs.Slow(t)
	forEachRelease(t, func(t *testing.T, r release) {
		state := fsm.New()
		if err := state.Restore(bytes.NewReader(r.read(t, "state.backup"))); err != nil {
			t.Fatal(err)
		}
		version := state.View().Version()
		for _, step := range []string{cluster.StepBackedUp, cluster.StepAppended, cluster.StepCommitted} {
			t.Run(step, func(t *testing.T) {
				m := r.unpack(t, "data")
				m.must("machine", "reset-identity", "--keep")
				if version < fsm.Floor {
					m.dieInRaiseToFloor(step, version)
				}
				if step != cluster.StepBackedUp {
					m.dieInRequestedRaise(step)
				}
				m.lab.env = nil
				m.restart()
				m.cvlab("cluster", "raise") // it is refused if the interrupted one has been committed
				m.lab.waitVersion(fsm.Newest)
				r.compare(m, true)
			})
		}
	})
}

func (m *machine) dieInRaiseToFloor(step string, version int) {
	l := m.lab
	l.env = []string{"CVLAB_TEST_FAILPOINT=" + step + ":1"}
	m.start("up")
	<-m.Daemon().Ended
	backup, err := os.ReadFile(filepath.Join(m.Dir, "raft", fmt.Sprintf("version-%d.backup", version)))
	l.must(err)
	l.must(fsm.New().Restore(bytes.NewReader(backup)))
}

func (m *machine) dieInRequestedRaise(step string) {
	l := m.lab
	armed := filepath.Join(l.dir, "armed")
	l.env = []string{"CVLAB_TEST_FAILPOINT=" + step + ":1:" + armed}
	m.restart()
	c := m.client()
	l.must(os.WriteFile(armed, nil, 0o600))
	ctx, cancel := context.WithCancel(l.t.Context())
	ended := m.Daemon().Ended
	go func() { <-ended; cancel() }() // the client would wait for the node's return
	_, _ = c.RaiseVersion(ctx)
	<-ctx.Done()
}
