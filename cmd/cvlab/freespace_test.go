//go:build full

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/nodetest"
)

// meteredFloor is the floor of the disks of a meteredLab.
const meteredFloor = 8 << 20

// A meteredLab is the command line of an administrator on m1. Its two nodes run in the test's
// process, so that the test decides what they measure and when.
type meteredLab struct {
	*person
	m1, m2 *nodetest.Node
}

func newMeteredLab(t *testing.T) meteredLab {
	nodes := nodetest.Start(t, 2, func(_ int, o *node.Options) {
		o.Disk = raftlog.DiskLimits{Reserve: 4 << 20, Floor: meteredFloor}
		o.Supervisor = []string{testProgram.path, "supervise"}
	}).Nodes
	token, err := datadir.ReadToken(nodes[0].DataDir())
	if err != nil {
		t.Fatal(err)
	}
	return meteredLab{newPerson(t, "CVLAB_SERVER_URL="+nodes[0].URL(), "CVLAB_TOKEN="+token), nodes[0], nodes[1]}
}

// awaitOutput repeats a command until its output matches a pattern.
func (l meteredLab) awaitOutput(command, pattern string) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), nodetest.Patience)
	defer cancel()
	var out string
	matches := func() bool {
		out = l.must(say("%s", command)...)
		return regexp.MustCompile(pattern).MatchString(out)
	}
	if until(ctx, command, matches) != nil {
		l.t.Fatalf("cvlab %s never printed %q:\n%s", command, pattern, out)
	}
}

// wantOutput runs a command that must succeed and print some texts, on either stream.
func (l meteredLab) wantOutput(command string, texts ...string) {
	l.t.Helper()
	out, errs, code := l.cvlab(say("%s", command)...)
	for _, text := range texts {
		if code != 0 || !strings.Contains(out+errs, text) {
			l.t.Fatalf("cvlab %s: exit code %d, want 0 and %q:\n%s%s", command, code, text, out, errs)
		}
	}
}

func TestARunWaitsForAFullDisk(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newMeteredLab(t)
	l.m2.SetFreeSpace(0)
	l.awaitOutput("storage", `m2 accepts no runs: .* Other files take`)
	l.awaitOutput("machine list", "disk full") // the leader has heard of it
	l.must(say("run --gpus 0 --device m2 -- true")...)
	l.awaitOutput("why 1", "disk is almost full")
	l.m2.SetFreeSpace(1 << 30)
	l.m1.WaitStatus(1, fsm.Completed)
}

func TestASuddenDeathLosesWhatWasListed(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newMeteredLab(t)
	l.m1.SetFreeSpace(meteredFloor + 5<<20) // room for a log, but not for a model
	l.must(append(say("run -f --gpus 0 --device m2 --name lost -- sh -c"), "head -c 3M /dev/urandom >model.pt; echo saved")...)
	l.awaitOutput("storage", `(?s)Would be lost with m2: files of 1 run.*No other machine has room`)
	l.m2.AwaitPass(passes.ArchiveRepair) // it sends all that m1 accepts
	l.m2.Stop()
	l.wantOutput("machine remove m2 --it-is-off", "Lost with the machine: files of 1 run", "run 1 lost")
	l.wantOutput("show lost", "1 file of attempt 1 is lost")
	l.wantOutput("logs lost", "saved")
}

func TestStorageNamesAMachineThatFailsToStoreCopies(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newMeteredLab(t)
	var obstacles []string // they take the names of the next packs
	for n := range 1000 {
		obstacles = append(obstacles, filepath.Join(l.m2.DataDir(), "archive", "packs", fmt.Sprintf("%08x.pack", n)))
		if err := os.Mkdir(obstacles[n], 0o700); err != nil {
			t.Fatal(err)
		}
	}
	l.must(say("run --gpus 0 --device m1 --no-code -- echo result")...)
	const named = `Copies to m2 fail repeatedly, most recently from m1: file exists\.`
	l.awaitOutput("storage", named)
	l.awaitOutput("storage m2", named)

	for _, dir := range obstacles {
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
	l.awaitOutput("storage", `Largest projects: .*\nNothing that has finished would be lost`)
}
