package sched_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// cluster has gpu1 with one card in use, one used by jun and two free, gpu2 with one small card, and gpu3 which is silent.
func cluster(t *testing.T) *world {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 4, "RTX 4090", 24*gib))
	w.join(gpuNode("gpu2", 1, "T4", 11*gib))
	w.join(gpuNode("gpu3", 1, "RTX 4090", 24*gib))
	w.health["gpu3"] = sched.Health{Node: "gpu3", Heard: 42 * time.Second}
	w.submit(gpus(1), 1)
	w.do(&fsm.Assign{Experiment: 1, Node: "gpu1", GPUs: []string{"gpu1-0"}})
	w.card("gpu1-1", func(h *sched.GPUHealth) { h.Foreign, h.ForeignUser, h.MemoryUsed = true, "jun", 20*gib })
	return w
}

func TestWhyNamesEveryCard(t *testing.T) {
	w := cluster(t)
	s := gpus(3)
	s.Device.Memory = 20 * gib
	id := w.submit(s, 1)[0]
	lines := func() []string {
		var got []string
		for _, c := range sched.Why(w.input(), id).Cards {
			got = append(got, fmt.Sprintf("%s:%d %s %d %s", c.Name, c.Index, c.Code, c.Experiment, c.Sentence))
		}
		return got
	}
	want := []string{
		"gpu1:0 held 1 in use by run 1",
		"gpu1:1 foreign 0 in use by jun outside the queue, 4 GiB free",
		"gpu1:2 free 0 free, but 3 are needed on one machine",
		"gpu1:3 free 0 free, but 3 are needed on one machine",
		"gpu2:0 memory 0 11 GiB total, 9 GiB short",
		"gpu3:0 node 0 gpu3: last seen 42s ago",
	}
	if diff := cmp.Diff(want, lines()); diff != "" {
		t.Error(diff)
	}
	// A reason vanishes when it stops being true.
	w.card("gpu1-1", func(h *sched.GPUHealth) {
		*h = sched.GPUHealth{UUID: h.UUID, State: sched.StateOK, MemoryTotal: 24 * gib}
	})
	if got := lines()[1]; got != "gpu1:1 free 0 assigned to this run" {
		t.Errorf("after jun has gone: %s", got)
	}
}

func TestFits(t *testing.T) {
	for _, c := range []struct {
		name  string
		spec  fsm.Spec
		count int
		first func(w *world)
		want  string
	}{
		{name: "some of a sweep", spec: gpus(1), count: 24, want: "3 on gpu1 [2 3] gpu2 [0]: 21 would wait for others to finish"},
		{name: "all", spec: gpus(2), count: 1, want: "1 on gpu1 [2 3]"},
		{name: "none", spec: gpus(3), count: 2, want: "0 on: Needs 3 GPUs on one machine; gpu1 has the most free, 2 of 4 (1 in use by run 1; 1 in use by jun outside the queue)"},
		{name: "a limit of its own", spec: fsm.Spec{Device: gpus(1).Device, MaxParallel: 1}, count: 3, want: "1 on gpu1 [2]: 2 would wait: sweep limit reached (max_parallel is 1)"},
		{name: "behind others", spec: gpus(1), count: 2, first: func(w *world) { w.submit(gpus(1), 2) }, want: "1 on gpu2 [0]: 1 would wait for others to finish"},
		{name: "before others", spec: fsm.Spec{Device: gpus(1).Device, Priority: fsm.High}, count: 2, first: func(w *world) { w.submit(gpus(1), 2) }, want: "2 on gpu1 [2 3]"},
		{name: "after one that runs", spec: fsm.Spec{Device: gpus(1).Device, After: []uint64{1}}, count: 1, want: "0 on: Waiting for run 1 to complete"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := cluster(t)
			if c.first != nil {
				c.first(w)
			}
			c.spec.Command = []string{"true"}
			f := sched.Preview(w.input(), "ana", &c.spec, c.count)
			got := fmt.Sprintf("%d on", f.Now)
			for _, on := range f.On {
				got += fmt.Sprintf(" %s %v", on.Name, on.GPUs)
			}
			if !f.Waiting.IsZero() {
				got += ": " + f.Waiting.String()
			}
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
			// It is what the planner then does.
			for range c.count {
				w.submit(c.spec, 1)
			}
			plan := sched.Make(w.input())
			last := uint64(0)
			for e := range w.state.View().Experiments() {
				last = e.ID
			}
			n := 0
			for _, a := range plan.Assignments {
				if a.Experiment > last-uint64(c.count) {
					n++
				}
			}
			if c.spec.MaxParallel == 0 && n != f.Now {
				t.Errorf("%d would start, and %d do: %v", f.Now, n, plan.Assignments)
			}
		})
	}
}
