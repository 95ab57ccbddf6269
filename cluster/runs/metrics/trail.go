package metrics

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// trail records where a series has numbers, which tells a gap from a divergence.
type trail struct {
	// First and Last are the steps of the first and the last finite value.
	First float64 `json:"first"`
	Last  float64 `json:"last"`
	// Tail is the number of values after the last finite one, and Since is the step of the first of
	// them. Infinite is set if one of them is an infinity.
	Tail     int64   `json:"tail,omitempty"`
	Since    float64 `json:"since,omitempty"`
	Infinite bool    `json:"infinite,omitempty"`
	// Widest is the length of the longest run of other values before a finite one.
	Widest int64 `json:"widest,omitempty"`
	// Finite is set once there is a finite value.
	Finite bool `json:"finite,omitempty"`
}

// see appends a point.
func (t *trail) see(p formats.Point) {
	if formats.Finite(p.Value) {
		t.add(trail{First: p.Step, Last: p.Step, Finite: true})
	} else {
		t.add(trail{Tail: 1, Since: p.Step, Infinite: !math.IsNaN(p.Value)})
	}
}

// add appends the trail of the points that follow.
func (t *trail) add(o trail) {
	if o.Finite {
		o.Widest = max(o.Widest, t.Widest, t.Tail)
		if t.Finite {
			o.First = t.First
		}
		*t = o
		return
	}
	if t.Tail == 0 {
		t.Since = o.Since
	}
	t.Tail += o.Tail
	t.Infinite = t.Infinite || o.Infinite
}

// judge decides which series have diverged, and sets Since, LastStep and Gaps.
func judge(all []Series) {
	var (
		names  []string
		splits []metricname.Split
		w      finiteLosses
	)
	if slices.ContainsFunc(all, func(s Series) bool { return s.trail.Tail > 0 }) {
		for i := range all {
			names = append(names, all[i].Key)
		}
		splits = metricname.Splits(names)
		for i := range all {
			if t := all[i].trail; t.Finite && t.Tail <= t.Widest && metricname.IsLoss(names[i]) {
				w.loss = true
				w.training = w.training || !splits[i].HeldOut()
			}
		}
	}
	for i := range all {
		s := &all[i]
		s.Since = math.NaN()
		s.LastStep = s.All.To
		s.Gaps = int64(s.All.N - s.All.Finite)
		switch {
		case s.trail.Tail > 0 && s.diverged(all, splits[i], w):
			s.Since = s.trail.Since
			s.Gaps -= s.trail.Tail
			s.All.Last = math.NaN()
		case s.trail.Finite:
			s.LastStep = s.trail.Last
		}
	}
}

// finiteLosses records whether any loss of a run, and any training loss, still has numbers.
type finiteLosses struct{ loss, training bool }

// diverged reports whether the values at the end of a series are a divergence. Many scripts write
// NaN for "not measured in this row".
func (s *Series) diverged(all []Series, split metricname.Split, w finiteLosses) bool {
	t := s.trail
	loss := metricname.IsLoss(s.Key)
	switch {
	case !t.Finite:
		return loss && !w.loss && !split.HeldOut()
	case t.Infinite:
		return true
	case t.Tail <= t.Widest:
		return false
	case slices.ContainsFunc(all, func(o Series) bool {
		takesOver := o.File == s.File && o.trail.Finite && o.trail.First == t.Since
		return takesOver && (t.Tail == 1 || metricname.IsLoss(o.Key))
	}):
		return false // the row of a final test, or the next phase of the training
	case !w.training:
		return true
	}
	// The training is healthy, so only a loss that used to be measured in most rows counts.
	gaps := int64(s.All.N-s.All.Finite) - t.Tail
	return loss && t.Tail > 1 && gaps+1 < int64(s.All.Finite)
}
