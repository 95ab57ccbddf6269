package search

import (
	"math"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// fewestCompared is how many trials must have reached a check before any of them is stopped there.
const fewestCompared = 3

// CheckAt returns the number of metric values after which a trial reaches the check with the given
// index. It counts values instead of steps, because trials with different batch sizes count steps
// differently.
func CheckAt(s *fsm.Search, index int) float64 {
	if s.Stop == fsm.StopHalving {
		return float64(s.FirstCheck) * math.Pow(float64(s.Factor), float64(index))
	}
	return float64(s.FirstCheck) * float64(index+1)
}

// Reached returns the number of checks that a trial has reached with the given number of metric
// values.
func Reached(s *fsm.Search, values uint64) int {
	n := 0
	for s.Stop != "" && s.FirstCheck > 0 && n < fsm.MaxChecks && CheckAt(s, n) <= float64(values) {
		n++
	}
	return n
}

// Others returns the scores that a sweep's other trials had at the check with the given index.
func Others(v fsm.View, b *fsm.Batch, trial uint64, index int) []float64 {
	var scores []float64
	for ordinal := range b.Spec.Search.Points {
		if e := v.Experiment(b.Member(ordinal)); e.ID != trial && len(e.Checks()) > index {
			scores = append(scores, float64(e.Checks()[index].Best))
		}
	}
	return scores
}

// Judge returns the reason to stop a trial at a check where the other trials had the given scores,
// or the zero Message if it continues. A tied trial continues.
func Judge(s *fsm.Search, at fsm.Check, others []float64) message.Message {
	own := float64(at.Best)
	step := strconv.FormatFloat(float64(at.Step), 'f', -1, 64)
	others = slices.SortedFunc(slices.Values(others), func(a, b float64) int { return compare(s.Goal, a, b) })
	ahead := 0
	for ahead < len(others) && s.Goal.Better(others[ahead], own) {
		ahead++
	}
	count := len(others) + 1
	switch {
	case ahead == 0:
	case math.IsNaN(own):
		return message.New("search.diverged", "step", step, "metric", s.Metric, "others", ahead)
	case count < fewestCompared:
	case s.Stop == fsm.StopHalving:
		if kept := (count + s.Factor - 1) / s.Factor; ahead >= kept {
			value, needed := apart(own, others[kept-1])
			return message.New("search.behind_halving", "step", step, "metric", s.Metric, "value", value, "rank", ahead+1, "count", count, "kept", kept, "needed", needed)
		}
	default:
		if median := (others[(len(others)-1)/2] + others[len(others)/2]) / 2; s.Goal.Better(median, own) {
			value, needed := apart(own, median)
			return message.New("search.behind_median", "step", step, "metric", s.Metric, "value", value, "rank", ahead+1, "count", count, "needed", needed)
		}
	}
	return message.Message{}
}

// apart formats two different numbers with four significant digits, or as many as are needed to
// distinguish them.
func apart(a, b float64) (first, second string) {
	for digits := 4; digits <= 17 && first == second; digits++ {
		first, second = strconv.FormatFloat(a, 'g', digits, 64), strconv.FormatFloat(b, 'g', digits, 64)
	}
	return first, second
}
