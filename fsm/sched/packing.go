package sched

import "github.com/deveronica/cvlab/fsm"

const (
	// maxNeighbours is the maximum number of experiments on one GPU, since they also share its
	// compute time.
	maxNeighbours = 4
	// shareStep is the unit to which learned shares are rounded up, so that the runs of a family
	// have the same need.
	shareStep = gib / 2
)

// shareOf returns the GPU memory that an experiment takes if it shares a GPU: the amount that it
// requests, or 25% more than its family's observed use. It returns 0 for an experiment that gets a
// GPU to itself.
func (s *survey) shareOf(q *fsm.Queued, k *needKey) uint64 {
	if !s.packing || k.gpus != 1 || k.nodes != 1 || q.WholeGPU || s.view.Protected(q.Experiment, &q.Submission.Spec) {
		return 0
	}
	if k.memory > 0 {
		return k.memory
	}
	seen := s.timer.forecasts.Memory(q.Submission)
	return (seen + seen/4 + shareStep - 1) / shareStep * shareStep
}

// shareOn returns the need's share of a GPU. It returns 0 if that would leave no space for another
// run, or if the GPU uses the machine's memory or admits only one process.
func (n *need) shareOn(c *card) uint64 {
	if c.shared || c.exclusive || n.share > c.Memory/4*3 {
		return 0
	}
	return n.share
}

// fitsBeside reports whether the need can join the runs on a GPU. It cannot while they exceed their
// shares: that is allowed while they are alone, but a new neighbor would get them stopped.
func (n *need) fitsBeside(c *card) bool {
	share := n.shareOn(c)
	if share == 0 || len(c.runs) >= maxNeighbours || c.tier == tierForeign {
		return false
	}
	var given uint64
	for _, r := range c.runs {
		if r.share == 0 {
			return false
		}
		given += r.share
	}
	return given+share <= c.Memory && share <= c.free && c.total-c.free <= given
}
