package history

import (
	"math"
	"slices"
	"time"
)

// Scale is one measure of progress in the history and in the next attempt.
type Scale struct {
	Past
	Now Course
	// Epochs is set if it counts epochs rather than steps.
	Epochs bool
}

// ScaleOf returns the printed epochs, or else the epochs or steps of the densest result. took is
// how long the history's attempts ran.
func ScaleOf(pairs []Pair, took time.Duration) Scale {
	if i := slices.IndexFunc(pairs, func(p Pair) bool { return p.Named && p.Before.Len > 0 }); i >= 0 {
		before := CourseOf(pairs[i].Before)
		return Scale{Past{before, took, before}, CourseOf(pairs[i].After), true}
	}
	var s Scale
	var most int64
	for _, p := range pairs {
		if !p.Result || p.Before.Len <= most {
			continue
		}
		position := func(p Point) float64 { return p.Epoch }
		inEpochs := !math.IsNaN(p.Before.last().Epoch)
		if !inEpochs {
			position = func(p Point) float64 { return p.Step }
		}
		if inEpochs || p.RowsBefore == "" {
			before := courseBy(p.Before, position)
			s = Scale{Past{before, took, before}, courseBy(p.After, position), inEpochs}
			most = p.Before.Len
		}
	}
	return s
}

// Confirm returns what the progress of an attempt proves after it has run for elapsed, and the
// scale that shows it. bar is the scale of the output's progress bar, which counts if s leaves a
// doubt.
func Confirm(s, bar Scale, elapsed time.Duration) (Continuation, Scale) {
	if found := s.judge(s.Now, elapsed); found != Undecided {
		return found, s
	}
	found := bar.judge(bar.Now, elapsed)
	if found == StartedOver && s.First.seen && !s.atBeginning(s.Now) {
		found = Undecided
	}
	return found, bar
}
