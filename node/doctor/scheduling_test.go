package doctor

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestUpgradedClusterIsToldToAvoidOutsideWork(t *testing.T) {
	f := fixture.EmptyReplica(t)
	f.Must(&fsm.Found{Cluster: "c", Name: "lab", Node: fixture.Machine(fixture.NodeA, "a")})
	f.Must(&fsm.Raise{Version: fsm.Newest})
	if found := judgeScheduling(f.View()); len(found) != 1 || !found[0].Warning || !strings.Contains(found[0].Fix, "--avoid-outside on") {
		t.Errorf("after the upgrade: %+v", found)
	}
	f.Must(&fsm.SetScheduling{AvoidOutside: new(false)})
	if found := judgeScheduling(f.View()); found != nil {
		t.Errorf("after the administrator has declined: %+v", found)
	}
}
