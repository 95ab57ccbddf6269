//go:build full

package node

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestCodeIsNeededUntilItsRunIsDeleted(t *testing.T) {
	f := fixture.NewReplica(t)
	spec := fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}, Code: fixture.Digest("code")}
	ids := f.Must(&fsm.Submit{Spec: spec}).Experiments
	token := f.Must(&fsm.Assign{Experiment: ids[0], Node: fixture.NodeA}).Token
	f.Start(f.View().Attempt(token))
	f.Must(&fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassCompleted, ExitCode: new(0)})
	ended := f.View().Time()
	if len(neededCode(f.View(), ended.AddDate(5, 0, 0))) != 1 {
		t.Error("the code of an old run may be evicted")
	}
	f.Must(&fsm.DeleteFiles{Experiments: ids})
	if len(neededCode(f.View(), ended)) != 1 || len(neededCode(f.View(), ended.Add(2*keepCode))) != 0 {
		t.Error("the code of a deleted run is not protected for keepCode")
	}
}
