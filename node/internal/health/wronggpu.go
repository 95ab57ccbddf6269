package health

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/api"
)

// WrongGPU is an experiment that computes on a GPU which it was not given, since its program chooses one by itself.
type WrongGPU struct {
	Experiment uint64 `json:"x"`
	GPU        int    `json:"g"`           // index
	Holder     uint64 `json:"h,omitempty"` // an experiment that was given the GPU, 0 for none
}

func (a WrongGPU) shown() api.Astray {
	return api.Astray{Experiment: a.Experiment, GPU: a.GPU, Holder: a.Holder}
}

// astray finds the experiments of this machine on GPUs that they were not given. of says whose a process is.
func OnWrongGPU(r gpu.Reading, open []*fsm.Attempt, of func(pid int) uint64) []WrongGPU {
	var list []WrongGPU
	for _, g := range r.GPUs {
		holder := uint64(0)
		for _, a := range open {
			if slices.Contains(a.GPUs, g.UUID) {
				holder = a.Experiment
			}
		}
		for _, p := range g.Processes {
			id := of(p.PID)
			// A process without an open attempt is ending, or was left behind.
			astray := slices.ContainsFunc(open, func(a *fsm.Attempt) bool { return a.Experiment == id && !slices.Contains(a.GPUs, g.UUID) })
			if found := (WrongGPU{Experiment: id, GPU: g.Index, Holder: holder}); astray && !slices.Contains(list, found) {
				list = append(list, found)
			}
		}
	}
	return list
}
