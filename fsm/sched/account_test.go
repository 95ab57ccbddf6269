package sched_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

func TestAMachineWithoutRootTakesOnlyItsOwnUser(t *testing.T) {
	w := newWorld(t)
	w.join(fsm.Node{ID: "a", Name: "a", CPUSlots: 1, Account: "root"})
	w.join(fsm.Node{ID: "b", Name: "b", CPUSlots: 4, Account: "adm"})
	w.do(&fsm.SetAccounts{Rule: fsm.AccountOfPerson})
	job := fsm.Spec{Command: []string{"true"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}
	start := func(want ...string) {
		t.Helper()
		var got []string
		assignments := w.plan().Assignments
		for _, a := range assignments {
			got = append(got, w.state.View().Experiment(a.Experiment).User+" on "+a.Node)
		}
		if strings.Join(got, ", ") != strings.Join(want, ", ") {
			t.Fatalf("started %q, want %q", got, want)
		}
		w.carry(assignments)
	}
	waiting := w.submit(job, 2)[1]
	start("ana on a")
	if why := sched.Why(w.input(), waiting); !strings.Contains(why.Nodes[1].Sentence.String(), "use the account adm") {
		t.Errorf("it does not start on b because %q", why.Nodes[1].Sentence)
	}
	w.by = "adm"
	w.submit(job, 1)
	start("adm on b")
	w.do(&fsm.SetAccounts{Shared: new(true)})
	start("ana on b")
}
