package node

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// A machine on which nothing can be stopped takes no experiments, and tells everybody why.
func TestAMachineThatCannotStopExperimentsTakesNone(t *testing.T) {
	n := &Node{o: Options{Logger: quiet()}}
	n.tryProcesses(t.Context(), []string{"false"})
	if !strings.Contains(n.unable.String(), "could not stop them safely") {
		t.Fatalf("it says %q", n.unable)
	}
	data, err := healthReport{nodeAlerts: nodeAlerts{Unable: n.unable}}.encode()
	if err != nil {
		t.Fatal(err)
	}
	heard, err := decodeHealthReport(data)
	if err != nil {
		t.Fatal(err)
	}
	if h := heard.schedHealth(&fsm.Node{}); h.Unable.String() != n.unable.String() {
		t.Errorf("the planner hears %q", h.Unable)
	}
}

func TestAMachineWithoutExperimentsIsNotTried(t *testing.T) {
	n := &Node{o: Options{NoExec: true, Logger: quiet()}}
	if n.tryProcesses(t.Context(), []string{"false"}); !n.unable.IsZero() {
		t.Error(n.unable)
	}
}
