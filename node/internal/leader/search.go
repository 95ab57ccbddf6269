package leader

import (
	"github.com/deveronica/cvlab/cluster/search"
	"github.com/deveronica/cvlab/fsm"
)

// samplers choose the values of the trials that one plan starts, by sweep. The values travel in the Assign, so a trial gets them exactly
// once, whoever leads, and as late as possible, when most is known of the others.
type samplers map[uint64]*search.Sampler

// point gives the values for an experiment; nil unless it is a trial without any.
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
