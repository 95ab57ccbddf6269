package health

import (
	"testing"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestOnlyTheCurrentAttemptReportsProgress(t *testing.T) {
	f := fixture.NewReplica(t)
	first := f.Assign(fixture.NodeA)
	id := first.Experiment
	report := func(node string, epoch int) membership.Health {
		payload, err := Report{Runs: []runReport{{Experiment: id, Epoch: epoch, Epochs: 200}}}.Encode()
		fixture.Must(t, err)
		return membership.Health{Node: node, Payload: payload}
	}
	want := func(epoch int, reports ...membership.Health) {
		t.Helper()
		if got := HeardProgress(f.View(), reports)[id].Epoch; got != epoch {
			t.Errorf("epoch %d, want %d", got, epoch)
		}
	}
	dead, alive := report(fixture.NodeA, 53), report(fixture.NodeB, 7)
	f.Start(first)
	want(53, dead)
	f.Must(&fsm.Finish{Token: first.Token, Node: fixture.NodeA, Class: fsm.ClassSupervisorLost})
	want(0, dead)
	after := f.View().Experiment(id).NotBefore
	token := f.ApplyEntry(fsm.Entry{By: "leader", At: after, Command: &fsm.Assign{Experiment: id, Node: fixture.NodeB}}).Token
	f.Start(f.View().Attempt(token))
	want(0, dead)
	want(7, dead, alive)
	want(7, alive, dead)
}
