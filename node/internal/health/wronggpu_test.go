package health

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// Experiment 5 was assigned GPU 0, but its program uses cuda:1, which belongs to 7. Experiment 6
// and its data loaders use a free GPU.
func TestExperimentsOnGPUsThatTheyWereNotGiven(t *testing.T) {
	processes := func(pids ...int) (list []gpu.Process) {
		for _, pid := range pids {
			list = append(list, gpu.Process{PID: pid})
		}
		return list
	}
	r := gpu.Reading{GPUs: []gpu.GPU{
		{UUID: "GPU-0", Index: 0}, {UUID: "GPU-1", Index: 1, Processes: processes(70, 50)},
		{UUID: "GPU-2", Index: 2, Processes: processes(60)}, {UUID: "GPU-3", Index: 3, Processes: processes(60, 61, 1000, 90)},
	}}
	open := []*fsm.Attempt{{Experiment: 5, GPUs: []string{"GPU-0"}}, {Experiment: 6, GPUs: []string{"GPU-2"}}, {Experiment: 7, GPUs: []string{"GPU-1"}}}
	of := func(pid int) uint64 {
		if pid == 1000 {
			return 0 // a process that bypassed the queue
		}
		return uint64(pid / 10) // experiment 9 has ended
	}
	want := []WrongGPU{{Experiment: 5, GPU: 1, Holder: 7}, {Experiment: 6, GPU: 3}}
	if diff := cmp.Diff(want, OnWrongGPU(r, open, of)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
