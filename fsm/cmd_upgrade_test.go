package fsm_test

import (
	"errors"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// An upgrade is recorded in the audit log and changes nothing else.
func TestUpgradesAreTold(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	node := *l.state.View().Node("a")
	l.ok(&fsm.Upgrade{Version: "v1.3.0", Nodes: []string{"a"}})
	for line := range l.state.View().Audit(0) {
		if got := line.By + " " + line.Sentence.String(); got != "ana upgraded a to version v1.3.0" {
			t.Errorf("the newest line is %q", got)
		}
		break
	}
	if now := l.state.View().Node("a"); now.Version != node.Version {
		t.Errorf("the machine has version %q now; it says so itself when it runs it", now.Version)
	}
	for _, c := range []*fsm.Upgrade{{Version: "v1", Nodes: []string{"b"}}, {Nodes: []string{"a"}}, {Version: "v1"}} {
		if r := l.do(c); !r.Refused() {
			t.Errorf("%+v was taken", c)
		}
	}
	if err := fsm.Fit(&fsm.Upgrade{Version: "v1", Nodes: []string{"a"}}, 1); !errors.Is(err, fsm.ErrNotYet) {
		t.Errorf("a cluster with state version 1 is told of upgrades: %v", err)
	}
}
