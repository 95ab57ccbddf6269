package sched_test

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// drawReservingLab returns a lab in which runs reserve cores and memory, on GPUs and CPU slots.
func drawReservingLab(t *rapid.T) *busyLab {
	l := drawLab(t)
	for i := range l.nodes {
		n := gpuNode(fmt.Sprint("n", i), l.gpus, "RTX", 24*gib)
		n.Capacity = fsm.Resources{CPUs: 8, Memory: 8 * gib}
		l.do(&fsm.Update{Node: n})
	}
	return l
}

func (l *busyLab) reserveSome(s *fsm.Spec) {
	s.CPUs = max(0, l.draw(-4, 8))
	s.Memory = uint64(max(0, l.draw(-4, 8))) * gib
	if l.draw(0, 4) == 4 {
		s.Device = fsm.Device{Kind: fsm.DeviceCPU, Nodes: s.Device.Nodes}
	}
}

// With all priorities, gangs and packing: no machine is overbooked, every wait is explained, and
// everything eventually runs.
func TestReservationsHoldOverTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawReservingLab(t)
		const count = 15
		for step := 0; l.state.View().Counts()[fsm.Completed] < count; step++ {
			if step < count {
				l.add(func(s *fsm.Spec) {
					s.Priority = fsm.Priority(l.draw(-1, 2))
					l.reserveSome(s)
				})
			}
			if step == count-1 {
				l.sameOnAnotherReplica()
			}
			l.pass(tick)
			if step > 1000 {
				t.Fatalf("not all have run: %v", l.state.View().Counts())
			}
			cores := map[string]int{}
			memory := map[string]uint64{}
			for p := range l.state.View().OpenParts() {
				cores[p.Node] += p.Batch.Spec.CPUs
				memory[p.Node] += p.Batch.Spec.Memory
				if cores[p.Node] > 8 || memory[p.Node] > 8*gib {
					t.Fatalf("reserved cores %v, memory %v", cores, memory)
				}
			}
			if queue := l.state.View().Queue(); step < count && len(queue) > 0 {
				if x := sched.Why(l.input(), queue[len(queue)-1].ID); x.Sentence.IsZero() || x.Start.IsZero() {
					t.Fatalf("no explanation: %+v", x)
				}
			}
		}
	})
}

// Two urgent experiments need the memory of the same run. It is preempted once, and both say so.
func TestUrgentExperimentsShareAVictim(t *testing.T) {
	w := newWorld(t)
	n := gpuNode("gpu1", 3, "RTX", 24*gib)
	n.Capacity.Memory = 8 * gib
	w.join(n)
	low, urgent := gpus(1), gpus(1)
	low.Priority = fsm.Low
	low.Memory = 8 * gib
	urgent.Priority = fsm.Urgent
	urgent.Memory = 4 * gib
	w.submit(low, 1)
	w.settle()
	ids := w.submit(urgent, 2)
	if p := w.plan(); len(p.Preemptions) != 1 || len(p.Assignments) > 0 {
		t.Errorf("plan: %+v", p)
	}
	for _, id := range ids {
		if reason := sched.Reason(w.input(), id); reason.Code() != "plan.preempts" {
			t.Errorf("experiment %d: %s", id, reason)
		}
	}
}

// A second claim that awaits the end of a long run does not free that run's cores for the promise.
func TestAPromiseKeepsItsCoresBesideAnotherClaim(t *testing.T) {
	w := newWorld(t)
	n := gpuNode("gpu1", 2, "RTX", 24*gib)
	n.Capacity = fsm.Resources{CPUs: 8, Memory: 8 * gib}
	n.CPUSlots = 3
	w.join(n)
	submit := func(s fsm.Spec, cores int, memory uint64) uint64 {
		s.CPUs = cores
		s.Memory = memory * gib
		id := w.submit(s, 1)[0]
		w.settle()
		return id
	}
	onCPU := func(limit time.Duration) fsm.Spec {
		s := gang(1, 0)
		s.TimeLimit = fsm.Duration(limit)
		return s
	}
	submit(onCPU(9*time.Hour), 2, 8)
	short := submit(limited(1, time.Hour), 0, 0)
	promised := submit(limited(2, 2*time.Hour), 4, 0)
	if p := w.state.View().Promise(); p == nil || p.Experiment != promised {
		t.Fatalf("the promise is %+v", p)
	}
	w.by = "bob"
	submit(onCPU(10*time.Minute), 0, 8) // it is first in the queue, and claims the memory
	submit(onCPU(20*time.Hour), 4, 0)
	w.end(short, fsm.ClassCompleted)
	w.settle()
	if w.current(promised) == nil {
		t.Errorf("it still waits: %s", sched.Reason(w.input(), promised))
	}
}

func TestPromisesAreKeptWithReservations(t *testing.T) {
	checkPromises(t, drawReservingLab, (*busyLab).reserveSome)
}

// Small reservations arrive endlessly, ahead of one that needs a single slot but all the memory.
func TestALargeReservationDoesNotStarve(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawReservingLab(t)
		single := func(s *fsm.Spec) {
			s.Device.Count, s.Device.Nodes = 1, 1
			l.reserveSome(s)
			s.CPUs = 0
			s.Memory = gib
		}
		var large uint64
		for large == 0 || l.state.View().Experiment(large).Status == fsm.Pending {
			for l.state.View().Counts()[fsm.Pending] <= l.nodes*l.gpus {
				l.add(single)
			}
			l.pass(3 * tick)
			if large == 0 {
				large = l.add(func(s *fsm.Spec) {
					single(s)
					s.Memory = 8 * gib
					s.TimeLimit = fsm.Duration(100 * time.Hour)
				})
			}
			if l.now.Sub(epoch) > 30*time.Hour {
				t.Fatalf("it still waits: %s", sched.Reason(l.input(), large))
			}
		}
	})
}
