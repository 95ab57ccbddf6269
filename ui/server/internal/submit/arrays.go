package submit

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// waitForArrays makes a Slurm job that depends on the first experiment of an array wait for all of
// its tasks. In Slurm, that ID stands for the whole array.
func waitForArrays(v fsm.View, s *fsm.Spec) {
	if !s.Sbatch {
		return
	}
	for _, list := range []*[]uint64{&s.After, &s.AfterAny} {
		all := slices.Clone(*list)
		for _, id := range *list {
			b := v.Batch(id)
			if b == nil || !b.Spec.Sbatch || !slices.ContainsFunc(b.Spec.Axes, func(a fsm.Axis) bool { return a.Key == spec.ArrayKey }) {
				continue
			}
			for task := id + 1; task < id+uint64(b.Count); task++ {
				if v.Experiment(task) != nil {
					all = append(all, task)
				}
			}
		}
		if len(all) > len(*list) {
			slices.Sort(all)
			*list = slices.Compact(all)
		}
	}
}
