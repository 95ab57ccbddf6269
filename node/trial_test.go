//go:build full

package node

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/health"
)

// A machine that cannot stop processes accepts no experiments and reports why.
func TestAMachineThatCannotStopExperimentsTakesNone(t *testing.T) {
	n := &Node{o: Options{Logger: fixture.Quiet()}}
	n.tryProcesses(t.Context(), []string{"false"})
	unable := n.cannotRun()
	if !strings.Contains(unable.String(), "could not stop them safely") {
		t.Fatalf("it says %q", unable)
	}
	data, err := health.Report{Unable: unable}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	heard, err := health.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	if h := heard.SchedHealth(&fsm.Node{}); h.Unable.String() != unable.String() {
		t.Errorf("the planner hears %q", h.Unable)
	}
}

func TestAFailedSelfTestIsRepeated(t *testing.T) {
	n := &Node{o: Options{Logger: fixture.Quiet()}}
	n.tryProcesses(t.Context(), []string{"false"})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if n.repeatTrial(ctx, []string{os.Args[0], "supervise"}, time.Nanosecond); !n.cannotRun().IsZero() {
		t.Error(n.cannotRun())
	}
}

func TestAMachineWithoutExperimentsIsNotTried(t *testing.T) {
	n := &Node{o: Options{NoExec: true, Logger: fixture.Quiet()}}
	if n.tryProcesses(t.Context(), []string{"false"}); !n.cannotRun().IsZero() {
		t.Error(n.cannotRun())
	}
}
