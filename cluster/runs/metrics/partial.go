package metrics

import (
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// markPartial sets Partial for the series that repeat only the last attempt's part of another, as
// the summary does that a process prints before it exits. It returns a warning if there are any.
func markPartial(all []Series, attempt int) message.Message {
	var whole, own []*Series
	for i := range all {
		switch s := &all[i]; {
		case len(s.spans) == 0 || s.spans[len(s.spans)-1].Attempt != attempt || !isEvaluation(s.Key):
		case len(s.spans) == 1:
			own = append(own, s)
		default:
			whole = append(whole, s)
		}
	}
	var names []string
	for _, s := range own {
		if s.Partial = slices.ContainsFunc(whole, s.repeatsEndOf); s.Partial {
			names = append(names, s.Key)
		}
	}
	if len(names) == 0 {
		return message.Message{}
	}
	return message.New("metrics.partial", "metric", message.Clip(strings.Join(names, ", "), 500), "attempt", attempt)
}

// repeatsEndOf reports whether s has the best value that another series had in its last attempt.
func (s *Series) repeatsEndOf(whole *Series) bool {
	const rounding = 1e-4
	end := whole.spans[len(whole.spans)-1]
	goal := metricname.GuessGoal(s.Key)
	isFinalTest := s.All.N == 1 && (end.N > 1 || metricname.SplitOf(s.Key, nil) == metricname.SplitTest)
	if goal == "" || goal != metricname.GuessGoal(whole.Key) || isFinalTest {
		return false
	}
	best := s.All.Max
	if goal == metricname.Min {
		best = s.All.Min
	}
	return slices.ContainsFunc(whole.extremes, func(x extreme) bool {
		return x.Attempt == end.Attempt && math.Abs(x.Value-best) <= rounding*math.Abs(best)
	})
}
