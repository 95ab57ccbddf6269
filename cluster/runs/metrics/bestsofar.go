package metrics

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// comparedPoints is the number of points at the start of two series that MarkBestSoFar compares.
const comparedPoints = 2000

// MarkBestSoFar sets BestSoFar for the series that are the running maximum or minimum of another.
// It reads points only if a series ends at its best value, and skips those that it cannot read.
func (r *Run) MarkBestSoFar(all []Series) {
	read := map[*Series][]Bucket{}
	points := func(s *Series) []Bucket {
		if _, known := read[s]; !known {
			list, _ := r.Points(s, 0, comparedPoints)
			read[s] = slices.DeleteFunc(list, func(b Bucket) bool { return b.Finite == 0 })
		}
		return read[s]
	}
	for i := range all {
		s := &all[i]
		goal := fsm.Goal(metricname.GuessGoal(s.Key))
		best := s.All.Max
		if goal == fsm.Min {
			best = s.All.Min
		}
		if goal == "" || s.All.Last != best || s.All.Min == s.All.Max || !staircase(points(s), goal) {
			continue
		}
		for j := 0; j < len(all) && !s.BestSoFar; j++ {
			other := &all[j]
			rounding := math.Abs(best) / 100
			if i != j && other.File != SystemFile && other.All.Min-rounding <= best && best <= other.All.Max+rounding {
				s.BestSoFar = tracksBest(points(s), points(other), goal)
			}
		}
	}
}

// staircase reports whether a series never gets worse, and sometimes stays the same.
func staircase(points []Bucket, goal fsm.Goal) bool {
	flat := false
	for i := 1; i < len(points); i++ {
		if goal.Better(points[i-1].Last, points[i].Last) {
			return false
		}
		flat = flat || points[i-1].Last == points[i].Last
	}
	return flat
}

// tracksBest reports whether a series holds the best value of another, also while that gets worse.
// It may be rounded, lag by one step, and start with an initial value or that of a checkpoint.
func tracksBest(series, other []Bucket, goal fsm.Goal) bool {
	tolerance := 0.501 * max(resolution(series), resolution(other))
	near := func(a, b float64) bool { return math.Abs(a-b) <= tolerance }
	best := math.NaN()
	before := math.NaN()
	latest := math.NaN()
	improved, held := false, false
	for _, p := range series {
		if len(other) == 0 {
			break
		}
		for ; len(other) > 0 && other[0].To <= p.To; other = other[1:] {
			latest = other[0].Last
			if goal.Better(latest, best) {
				best = latest
			}
		}
		switch {
		case near(p.Last, best) || near(p.Last, before):
			improved = improved || p.Last != series[0].Last
			held = held || (goal.Better(p.Last, latest) && !near(p.Last, latest))
		case p.Last != series[0].Last || goal.Better(before, p.Last):
			return false
		}
		before = best
	}
	return improved && held
}

// resolution returns the unit of the last decimal with which the first values were written.
func resolution(points []Bucket) float64 {
	decimals := 0
	for _, p := range points[:min(len(points), 4*headSize)] {
		_, fraction, _ := strings.Cut(strconv.FormatFloat(p.Last, 'f', -1, 32), ".")
		decimals = max(decimals, len(fraction))
	}
	return math.Pow10(-decimals)
}
