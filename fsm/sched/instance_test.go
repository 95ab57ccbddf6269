package sched_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/sched"
)

// CUDA exposes only one MIG instance to a program, so an experiment that requests two GPUs never
// gets two instances.
func TestInstancesAreGivenOneByOne(t *testing.T) {
	w := newWorld(t)
	n := gpuNode("gpu1", 4, "H100 MIG 1g.10gb", 9984*mib)
	for i := range n.GPUs {
		n.GPUs[i].UUID = "MIG-" + strconv.Itoa(i)
		n.GPUs[i].Index = 100 + i
	}
	w.join(n)
	if fit := sched.Preview(w.input(), "ana", new(gpus(1)), 3); fit.Now != 3 {
		t.Errorf("of three that want one, %d start", fit.Now)
	}
	id := w.submit(gpus(2), 1)[0]
	if got := sched.Reason(w.input(), id).String(); len(sched.Make(w.input()).Assignments) != 0 || !strings.Contains(got, "MIG instances") {
		t.Errorf("two at once: %s", got)
	}
	for _, c := range sched.Why(w.input(), id).Cards {
		if c.Code != "name" || !strings.Contains(c.Sentence.String(), "MIG") {
			t.Errorf("%d: %s %s", c.Index, c.Code, c.Sentence)
		}
	}
	w.join(gpuNode("gpu2", 2, "H100", 80*gib))
	if p := sched.Make(w.input()); len(p.Assignments) != 1 || p.Assignments[0].Node != "gpu2" {
		t.Errorf("whole cards elsewhere: %+v", p.Assignments)
	}
}

// A GPU in MIG mode reports no memory size, but its size is not the reason why it gets no work.
func TestADividedCardIsNotTooSmall(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 1, "A100", 0))
	w.card("gpu1-0", func(h *sched.GPUHealth) { h.State = sched.StateDivided })
	s := gpus(1)
	s.Device.Memory = 20 * gib
	id := w.submit(s, 1)[0]
	if got := sched.Reason(w.input(), id).String(); !strings.Contains(got, "in MIG mode without instances") {
		t.Error(got)
	}
}
