package sched_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
)

func TestAMachineSaysWhyItRunsNoExperiments(t *testing.T) {
	w := newWorld(t)
	w.join(fsm.Node{ID: "a", Name: "a", CPUSlots: 1, NoExec: true})
	w.health["a"] = sched.Health{Node: "a", Unable: message.New("plan.node_cannot_end", "problem", message.New("trial.freeze"))}
	id := w.submit(fsm.Spec{Command: []string{"true"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}, 1)[0]
	if got := sched.Reasons(w.input(), []uint64{id})[id].String(); !strings.Contains(got, "cannot freeze processes") {
		t.Errorf("it waits because %q", got)
	}
}

func TestAnUnstartableSubmissionHasNoStartTime(t *testing.T) {
	for _, unstartable := range []bool{false, true} {
		w := newWorld(t)
		w.join(fsm.Node{ID: "a", Name: "a", CPUSlots: 1})
		w.health["a"] = sched.Health{Node: "a"}
		id := w.submit(fsm.Spec{Command: []string{"python"}, Device: fsm.Device{Kind: fsm.DeviceCPU}, Unstartable: unstartable}, 1)[0]
		for _, start := range []sched.Estimate{*sched.Why(w.input(), id).Estimate, sched.Predict(w.input()).Starts[id]} {
			if start.Known() == unstartable {
				t.Errorf("unstartable is %v, and the start is %+v", unstartable, start)
			}
		}
	}
}
