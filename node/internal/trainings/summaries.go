package trainings

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// This file notices the excerpts and summaries that have been read as part of a training.

// mayIncludeOthers reports whether a training seems to have values of other trainings.
func (s *Set) mayIncludeOthers(t *Training) bool {
	x := t.last()
	hasKnownEnd := x.Sizes[x.selection.Output.File] > 0
	if !x.hasValues || x.isMeasured || hasKnownEnd {
		return false
	}
	var siblings []*execution
	for _, o := range s.List {
		if o != t && o.last().hasValues && o.Name() == t.Name() {
			siblings = append(siblings, o.last())
		}
	}
	mayFollowOther := x.Began == 0 && (x.pass > 1 || len(s.failures) > 0)
	return slices.ContainsFunc(siblings, x.copies) || x.endsInList(siblings) || (mayFollowOther && x.beginsWithStrayBest())
}

// copies reports whether an execution without the hooks has the very values of another.
func (x *execution) copies(o *execution) bool {
	own := x.firstPass()
	return x.Began == 0 && own.Advances > 0 && own.Sum == o.firstPass().Sum && x.log() == o.log()
}

// beginsWithStrayBest reports whether the best value of a score is its first, and only that
// position is repeated. A training of a single epoch, or an excerpt, may have left it.
func (x *execution) beginsWithStrayBest() bool {
	return slices.ContainsFunc(x.scores(), func(s metrics.Series) bool {
		best := s.All.Max
		if metricname.GuessGoal(s.Key) == metricname.Min {
			best = s.All.Min
		}
		p, _ := x.run.Points(&s, 0, min(3, int64(s.All.N))) // Metrics reports the error
		return len(p) == 3 && p[0].Last == best && p[1].Last != best && p[0].To == p[1].To && p[1].To < p[2].To
	})
}

// scores returns the series by which an execution may be ranked.
func (x *execution) scores() []metrics.Series {
	return filter(x.run.Series(), func(s metrics.Series) bool {
		return s.IsPrinted() && metricname.GuessGoal(s.Key) != "" && !metrics.IsTrainingLoss(s.Key)
	})
}

// endsInList reports whether an execution has more scores at its end than one of its siblings.
func (x *execution) endsInList(siblings []*execution) bool {
	siblings = filter(siblings, func(o *execution) bool { return o.state != fsm.TrainingRunning })
	if finished := filter(siblings, func(o *execution) bool { return !o.state.Unfinished() }); len(finished) > 0 {
		siblings = finished
	}
	most := x.mostValues()
	const (
		compared = 3 // siblings
		perBatch = 4 // more values at one position are those of batches, whose number may vary
	)
	for _, o := range siblings[:min(len(siblings), compared)] {
		usual := map[string]metrics.Series{}
		for _, s := range o.scores() {
			usual[s.Key] = s
		}
		for _, s := range x.scores() {
			isSparse := int(s.All.N) < most
			isFinal := usual[s.Key].All.N == 1 && !o.beginsLate()
			if isFinal && isSparse && s.All.Min < s.All.Max {
				return true
			}
			values := x.finalValues(s)
			differ := len(values) > 1 && slices.Min(values) < slices.Max(values)
			if differ && len(o.finalValues(usual[s.Key])) < min(len(values), perBatch) {
				return true
			}
		}
	}
	return false
}

// finalValues returns the values of a series from its highest position on.
func (x *execution) finalValues(s metrics.Series) (values []float64) {
	n := int64(s.All.N)
	points, _ := x.run.Points(&s, max(0, n-2*fsm.MaxTrainings), n) // Metrics reports the error
	highest := math.Inf(-1)
	for _, p := range points {
		if at := math.Ceil(p.To); at > highest {
			highest = at
			values = nil
		}
		values = append(values, p.Last)
	}
	return values
}
