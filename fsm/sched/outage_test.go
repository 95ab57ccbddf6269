package sched_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

func TestRunsWaitForAFileServerWithoutAGPU(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 3, "RTX", 24*gib))
	report := func(outages map[uint64]string) {
		h := w.health["gpu1"]
		h.Inputs.Outages = outages
		w.health["gpu1"] = h
	}
	ids := w.submit(gpus(1), 3)
	first := w.plan().Assignments
	w.carry(first[:2])
	w.start(w.current(ids[0]))
	other := w.submit(gpus(1), 1)[0]

	report(map[uint64]string{ids[0]: "/nas"})
	p := w.plan()
	if len(p.Assignments) != 1 || p.Assignments[0].Experiment != other {
		t.Errorf("only the other submission should start: %+v", p.Assignments)
	}
	if len(p.Withdrawals) != 1 || p.Withdrawals[0].Token != w.current(ids[1]).Token {
		t.Fatalf("only the assigned attempt should be withdrawn: %+v", p.Withdrawals)
	}
	running, waiting := sched.Why(w.input(), ids[0]), sched.Why(w.input(), ids[2])
	for want, got := range map[string]any{
		"/nas did not respond on gpu1":  p.Withdrawals[0].Reason,
		"/nas does not respond on gpu1": running.Hints,
		"/nas does not respond":         waiting.Sentence,
		"a response from /nas":          waiting.Start,
	} {
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}

	w.carry(p.Assignments)
	w.end(other, fsm.ClassCompleted)
	before := w.input()
	idle := w.plan()
	before.Health = maps.Clone(w.health)
	report(nil)
	if p = w.plan(); len(p.Assignments) != 1 || len(p.Withdrawals) > 0 || sched.Unchanged(before, idle, w.input()) {
		t.Errorf("after the outage the plan is %+v", p)
	}
}
