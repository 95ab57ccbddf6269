package leader

import (
	"github.com/deveronica/cvlab/cluster/search"
	"github.com/deveronica/cvlab/fsm"
)

// samplers holds one sampler per sweep, to choose the values of the trials that one plan starts.
// The values are part of the Assign, so a trial gets them exactly once regardless of the leader,
// and as late as possible, when most is known about the other trials.
type samplers map[uint64]*search.Sampler

// point returns the values for an experiment, or nil unless it is a trial that has no values yet.
func (s samplers) point(v fsm.View, experiment uint64) fsm.Point {
	e := v.Experiment(experiment)
	b := v.Batch(e.Batch)
	if b.Spec.Chosen(e.Ordinal) {
		return nil
	}
	if s[b.ID] == nil {
		s[b.ID] = search.NewSampler(v, b)
	}
	return s[b.ID].Next(e.Ordinal)
}
