package sched

import "github.com/deveronica/cvlab/fsm"

const (
	// maxNeighbours is how many experiments share one card at most: they also share its processing time.
	maxNeighbours = 4
	// shareStep rounds learned shares up, so that the runs of a family keep one need.
	shareStep = gib / 2
)

// shareOf is how much of a card an experiment takes if it shares one: what it asks for, or a quarter more than its family was seen to
// use. It is 0 for one that gets a card of its own.
func (s *survey) shareOf(q *fsm.Queued, k *needKey) uint64 {
	if !s.packing || k.gpus != 1 || k.nodes != 1 || q.WholeGPU || s.view.Protected(q.Experiment, &q.Submission.Spec) {
		return 0
	}
	if k.memory > 0 {
		return k.memory
	}
	seen := s.forecasts.Memory(q.Submission)
	return (seen + seen/4 + shareStep - 1) / shareStep * shareStep
}

// shareOn is the need's share of a card; 0 when it would leave no room for a neighbour, or when the card's memory is the machine's.
func (n *need) shareOn(c *card) uint64 {
	if c.shared || n.share > c.Memory/4*3 {
		return 0
	}
	return n.share
}

// fitsBeside says whether the need can join the runs on a card. It does not while they use more than their shares: alone they may, and a
// neighbour would have them stopped.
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
