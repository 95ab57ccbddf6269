//go:build full

package main

import (
	"os/exec"
	"testing"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab/labtest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestTravelIsMeasuredInTurnsWithRsync(t *testing.T) {
	needs.Machine(t)
	if err := lab.CanCreateNetwork(); err != nil {
		needs.Missing(t, "%v", err)
	}
	needs.Program(t, "rsync", "rsync")
	if _, err := exec.LookPath(sshdPath); err != nil {
		t.Skip("only the nightly run installs an ssh server")
	}
	b := testBench(t)
	if err := (travelPart{b: b, rows: []string{"change", "cold"}, rounds: 1, scale: 0.002}).measure(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows := b.r.finish()
	if len(rows) != 2 || len(rows[1].Peers) != 1 || rows[1].Summary.Min <= 0 || rows[1].Peers[0].Summary.Min <= 0 {
		t.Errorf("want the registration and the change with its peer, have %+v", rows)
	}
	if len(b.r.skipped) != 1 {
		t.Errorf("without an environment, want cold to be skipped; have %q", b.r.skipped)
	}
	if left := labtest.Processes(t, b.Dir); len(left) > 0 {
		t.Errorf("left running: %v", left)
	}
}
