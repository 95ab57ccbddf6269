package sched_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/fsm/spec"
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

func TestTooLarge(t *testing.T) {
	w := newWorld(t)
	for name, count := range map[string]int{"a": 2, "b": 1} {
		n := gpuNode(name, count, "RTX", 24*gib)
		n.Capacity = fsm.Resources{CPUs: 16, Memory: 64 * gib}
		w.join(n)
	}
	w.submit(gpus(1), 3) // neither a busy nor a drained machine is too small
	w.settle()
	w.do(&fsm.Drain{Node: "a", On: true})
	for _, tt := range []struct {
		request spec.Request
		want    string
	}{
		{spec.Request{GPUs: new(2), CPUs: new(16), GPUMemory: "20G"}, ""},
		{spec.Request{GPUs: new(1), Nodes: 2}, ""},
		{spec.Request{GPUs: new(1), Where: map[string]string{"room": "later"}}, ""},
		{spec.Request{GPUs: new(1), GPUMemory: "80G"}, "no GPU with 80 GiB"},
		{spec.Request{GPUs: new(1), CPUs: new(32)}, "offers 16 cores"},
		{spec.Request{GPUs: new(1), Memory: "128G"}, "offers 64 GiB"},
		{spec.Request{GPUs: new(2), Nodes: 2}, "only 1 of 2 machines"},
		{spec.Request{GPUs: new(2), Device: "b"}, "b: only 1 GPU"},
	} {
		tt.request.Command = []string{"true"}
		made, err := spec.Make(tt.request, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := sched.TooLarge(w.state.View(), &made.Spec).String()
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
