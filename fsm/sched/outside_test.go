package sched_test

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

func TestWorkOutsideTheQueue(t *testing.T) {
	training := func(used uint64) sched.GPUHealth {
		return sched.GPUHealth{
			Foreign: true, ForeignUser: "bob", ForeignMemory: used * gib, MemoryUsed: used * gib, Utilization: 100,
			Outside: &sched.OutsideUse{Accounts: []string{"bob"}, Memory: used * gib},
		}
	}
	exited := sched.GPUHealth{Outside: &sched.OutsideUse{Accounts: []string{"bob"}, Memory: 11 * gib, Left: 7 * time.Minute}}
	idle := training(11)
	exclusive := training(2)
	unified := training(2)
	two := training(2)
	idle.Outside = nil
	exclusive.Exclusive = true
	unified.Shared = true
	two.Outside.Accounts = []string{"bob", "cy"}
	guessed := training(11)
	guessed.Outside.Guessed = true
	for name, c := range map[string]struct {
		gpu         sched.GPUHealth
		user        string
		memory      uint64 // GiB
		off, harmed bool
		waits       string // part of the reason; "" if it starts
	}{
		"a training":                  {gpu: training(11), waits: "in use by bob outside the queue"},
		"a guess":                     {gpu: guessed, waits: "outside the queue (who computes is a guess)"},
		"memory that fits":            {gpu: training(18), memory: 4},
		"memory that does not fit":    {gpu: training(11), memory: 16, waits: "bob"},
		"the whole GPU":               {gpu: training(2), memory: 24, waits: "bob"},
		"after its exit":              {gpu: exited, waits: "free in 7m"},
		"beside its last peak":        {gpu: exited, memory: 12},
		"above its last peak":         {gpu: exited, memory: 16, waits: "bob"},
		"its owner":                   {gpu: training(11), user: "bob"},
		"its owner after its exit":    {gpu: exited, user: "bob", memory: 24},
		"one of two owners":           {gpu: two, user: "bob", waits: "cy"},
		"an idle process":             {gpu: idle},
		"exclusive mode":              {gpu: exclusive, memory: 4, waits: "bob"},
		"unified memory":              {gpu: unified, user: "bob", waits: "bob"},
		"declared unified memory":     {gpu: unified, memory: 4},
		"the old rule":                {gpu: training(11), off: true},
		"the old rule after its exit": {gpu: exited, off: true, memory: 24},
		"the old rule needs half":     {gpu: training(18), off: true, memory: 4, waits: "bob"},
		"after running out of memory": {gpu: training(11), off: true, harmed: true, waits: "bob"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.join(gpuNode("gpu1", 1, "RTX 4090", 24*gib))
			w.do(&fsm.SetScheduling{AvoidOutside: new(!c.off)})
			w.by = c.user
			id := w.submit(fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1, Memory: c.memory * gib}}, 1)[0]
			if c.harmed {
				w.settle()
				w.end(id, fsm.ClassNeighbor)
			}
			w.card("gpu1-0", func(h *sched.GPUHealth) {
				c.gpu.UUID = h.UUID
				c.gpu.State = h.State
				*h = c.gpu
			})
			starts := len(w.plan().Assignments) > 0
			reason := sched.Reasons(w.input(), []uint64{id})[id].String()
			if starts != (c.waits == "") || !strings.Contains(reason, c.waits) {
				t.Errorf("starts: %t, reason: %s", starts, reason)
			}
			if why := sched.Why(w.input(), id); !starts && !strings.Contains(why.Start.String(), "the end of the work of bob") {
				t.Errorf("to start it: %s", why.Start)
			}
		})
	}
}

func TestNoRunIsPreemptedForAGPUThatIsUsedOutside(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 1, "RTX 4090", 24*gib))
	device := fsm.Device{Kind: fsm.DeviceGPU, Count: 1}
	w.submit(fsm.Spec{Device: device, Priority: fsm.Low}, 1)
	w.settle()
	w.submit(fsm.Spec{Device: device, Priority: fsm.Urgent}, 1)
	if p := w.plan(); len(p.Preemptions) != 1 {
		t.Fatalf("without outside work, the plan is %+v", p)
	}
	w.card("gpu1-0", func(h *sched.GPUHealth) {
		h.Foreign = true
		h.Outside = &sched.OutsideUse{Accounts: []string{"bob"}}
	})
	if p := w.plan(); len(p.Preemptions) != 0 {
		t.Errorf("the plan is %+v", p)
	}
}
