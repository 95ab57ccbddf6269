package sched_test

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestARunStaysWithItsOutputWhileThatMachineServes(t *testing.T) {
	w := trainingLab(t, 1, 1)
	id := w.add("ana", gpus(1))
	first := w.current(id)
	w.do(&fsm.Observe{Token: first.Token, Node: first.Node, Outside: []string{"/home/ana/exp"}})
	w.end(id, fsm.ClassUserError)
	pinned := gpus(1)
	pinned.Device.Node = first.Node
	other := w.add("bob", pinned)
	w.do(&fsm.Retry{Experiments: []uint64{id}})
	w.settle()
	w.wantRunning(other) // although the other machine is idle

	w.do(&fsm.Drain{Node: first.Node, On: true})
	w.settle()
	w.wantRunning(id, other)
}
