package health

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/api"
)

// WrongGPU describes an experiment that uses a GPU not assigned to it, because its program selects
// a GPU itself.
type WrongGPU struct {
	Experiment uint64 `json:"x"`
	GPU        int    `json:"g"`           // index
	Holder     uint64 `json:"h,omitempty"` // an experiment assigned to the GPU, or 0
}

func (a WrongGPU) shown() api.Astray {
	return api.Astray{Experiment: a.Experiment, GPU: a.GPU, Holder: a.Holder}
}

// OnWrongGPU finds the local experiments that use GPUs not assigned to them. of returns the
// experiment that owns a process.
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
			// A process without an open attempt is exiting or was left behind.
			unassigned := slices.ContainsFunc(open, func(a *fsm.Attempt) bool { return a.Experiment == id && !slices.Contains(a.GPUs, g.UUID) })
			if found := (WrongGPU{Experiment: id, GPU: g.Index, Holder: holder}); unassigned && !slices.Contains(list, found) {
				list = append(list, found)
			}
		}
	}
	return list
}
