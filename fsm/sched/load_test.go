package sched_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

func TestACardThatIsAddedToAFullMachineGetsWork(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 2, "RTX", 24*gib))
	w.submit(gpus(1), 3)
	w.settle()

	// The number of GPUs stays the same, so a count alone would treat the machine as full.
	replaced := gpuNode("gpu1", 2, "RTX", 24*gib)
	replaced.GPUs[1].UUID, w.health["gpu1"].GPUs[1].UUID = "new", "new"
	w.do(&fsm.Update{Node: replaced})
	if got := w.plan().Assignments; len(got) != 1 || !slices.Equal(got[0].GPUs, []string{"new"}) {
		t.Errorf("assignments: %+v", got)
	}
}

func TestAMachineThatJoinsAgainDoesNotGetTheCardsThatItsOldSelfHolds(t *testing.T) {
	w := newWorld(t)
	n := gpuNode("gpu1", 2, "RTX", 24*gib)
	w.join(n)
	w.submit(gpus(1), 3)
	w.settle()
	n.ID = "again"
	w.join(n)
	if got := w.plan().Assignments; len(got) != 0 {
		t.Errorf("assignments: %+v", got)
	}
}

func TestTheNextPlanGoesOnWhereALongOneEnds(t *testing.T) {
	w := newWorld(t)
	for i := range 70 {
		w.join(gpuNode(fmt.Sprint("gpu", i), 8, "RTX", 24*gib))
	}
	w.submit(gpus(1), 600)
	first := w.plan().Assignments
	w.carry(first)
	second := w.plan().Assignments
	if len(first) != sched.MostAssignments || len(first)+len(second) != 70*8 || second[0].Experiment != sched.MostAssignments+1 {
		t.Errorf("the plans have %d and %d assignments", len(first), len(second))
	}
}
