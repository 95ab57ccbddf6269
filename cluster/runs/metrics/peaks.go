package metrics

import (
	"cmp"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// Peak is a point at which a series has its best value.
type Peak struct {
	Attempt int `json:"attempt"`
	// At is a time by which the value was logged, or 0 if that is unknown.
	At     float64        `json:"at,omitempty"`
	Window history.Window `json:"window,omitzero"`
	// Neighbors holds the windows of the previous and the next value, if they are known and worse.
	Neighbors []history.Window `json:"neighbors,omitempty"`
}

// maxPeaks is the number of equal best values that Peaks returns.
const maxPeaks = 100

// Peaks returns when the program had the weights with the best value of a series among all, in
// order.
func (r *Run) Peaks(all []Series, key string, goal fsm.Goal) ([]Peak, error) {
	i := slices.IndexFunc(all, func(s Series) bool { return s.Key == key && s.File != SystemFile })
	if i < 0 {
		return nil, nil
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	s := &all[i]
	losses := trainingLoss(all, &all[i])
	read := curveReader{run: r}
	scored := clock.latest
	if losses.All.N > 0 && s.All.To > losses.All.To { // a loss at the step of a score is the next batch's
		scored = clock.opened
	}
	best := s.All.Max
	score := read.curve(s, scored)
	loss := read.curve(losses, clock.latest)
	if goal == fsm.Min {
		best = s.All.Min
	}
	attempts := []pastAttempt{{Attempt: r.attempt, Rests: r.timeline.rests}}
	if r.past != nil {
		attempts = append(attempts, r.past.Attempts...)
	}
	var peaks []Peak
	for _, x := range s.spans {
		a := attempts[max(0, slices.IndexFunc(attempts, func(a pastAttempt) bool { return a.Number == x.Attempt }))]
		own := history.Curve{Len: x.N, At: score.At}
		windowOf := func(i int64) history.Window {
			return history.WindowOf(own, i, ofAttempt(loss, losses.spans, x.Attempt), a.Rests, a.Began, cmp.Or(a.Ended, math.MaxInt64))
		}
		for i := int64(0); i < x.N && len(peaks) < maxPeaks; i++ {
			if p := own.At(i); p.Value == best {
				peak := Peak{Attempt: x.Attempt}
				if formats.Finite(p.Wall) {
					peak.At = p.Wall
					peak.Window = windowOf(i)
				}
				// A lone value, as in a summary, does not show how often the weights change.
				if isAlone := s.All.N == 1 && losses.All.N <= 1; isAlone && !peak.Window.Observed {
					peak.Window = history.Window{}
				}
				for _, j := range []int64{i - 1, i + 1} {
					if peak.Window.To > 0 && 0 <= j && j < x.N && own.At(j).Value != best {
						peak.Neighbors = append(peak.Neighbors, windowOf(j))
					}
				}
				peaks = append(peaks, peak)
			}
		}
		score = score.From(x.N)
	}
	return peaks, read.err
}

// ofAttempt returns the part of a curve that one attempt has logged.
func ofAttempt(c history.Curve, spans []span, attempt int) history.Curve {
	for _, x := range spans {
		if x.Attempt == attempt {
			return history.Curve{Len: x.N, At: c.At}
		}
		c = c.From(x.N)
	}
	return history.Curve{}
}

// trainingLoss returns the training loss with the most values, other than score, or an empty
// series.
func trainingLoss(all []Series, score *Series) *Series {
	loss := new(Series)
	for i := range all {
		s := &all[i]
		if s != score && s.All.N > loss.All.N && metricname.IsLoss(s.Key) && !metricname.SplitOf(s.Key, nil).HeldOut() {
			loss = s
		}
	}
	return loss
}
