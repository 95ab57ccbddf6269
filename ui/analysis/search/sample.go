// Package search makes the two decisions of a search: which values a trial gets, and whether it is
// stopped early. Both are functions of the replicated state and the search's seed, so every machine
// reaches the same result.
package search

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
)

// Sampler chooses values for the trials of one search.
type Sampler struct {
	search *fsm.Search
	goal   fsm.Goal
	// tried holds the trials that have values. rated is how many of them have a score or have
	// failed.
	tried []tried
	rated int
}

// tried is a trial with its best score so far, or NaN if it has none.
type tried struct {
	point fsm.Point
	score float64
}

// NewSampler returns a Sampler with the results of a sweep's trials so far. The sweep need not be
// stored, as in a preview.
func NewSampler(v fsm.View, b *fsm.Batch) *Sampler {
	metric, goal := v.Objective(b)
	s := &Sampler{search: b.Spec.Search, goal: goal}
	for ordinal, p := range s.search.Points {
		if p != nil {
			e := v.Experiment(b.Member(ordinal))
			s.note(p, e.Score(metric, goal), e.Status == fsm.Failed)
		}
	}
	return s
}

func (s *Sampler) note(p fsm.Point, score float64, failed bool) {
	s.tried = append(s.tried, tried{p, score})
	if failed || !math.IsNaN(score) {
		s.rated++
	}
}

// RandomTrials returns how many of a search's first trials get random values, regardless of other
// trials' results. An extension does not prolong this phase beyond its minimum.
func RandomTrials(s *fsm.Search) int {
	if s.Method == fsm.SearchRandom {
		return s.Trials
	}
	return min(s.Trials, 10, max(4, (s.Trials-s.Added)/4))
}

// redraws is how many times values that duplicate another trial's are redrawn, first from the model
// and then at random.
const redraws = 20

// Next chooses the values for the trial with the given ordinal, and records them for later calls.
// No two trials get the same values.
func (s *Sampler) Next(ordinal int) fsm.Point {
	dice := rand.New(rand.NewPCG(*s.search.Seed, uint64(ordinal)))
	var model *model
	if s.search.Method == fsm.SearchTPE && s.rated >= RandomTrials(s.search) {
		model = newModel(s.search.Ranges, s.tried, s.goal)
	}
	var p fsm.Point
	for try := 0; try < 2*redraws && (p == nil || s.taken(p)); try++ {
		if model != nil && try < redraws {
			p = model.draw(dice)
		} else {
			p = random(s.search.Ranges, dice)
		}
	}
	p = s.nextFree(p, dice)
	s.note(p, math.NaN(), false)
	return p
}

func (s *Sampler) taken(p fsm.Point) bool {
	return slices.ContainsFunc(s.tried, func(t tried) bool { return slices.Equal(t.point, p) })
}

// nextFree enumerates combinations from p to the first one that no trial has. Random draws rarely
// find the last free ones in a small space.
func (s *Sampler) nextFree(p fsm.Point, dice *rand.Rand) fsm.Point {
	if !s.taken(p) {
		return p
	}
	for i := range s.search.Ranges {
		if r := &s.search.Ranges[i]; math.IsInf(r.Size(), 1) {
			// A long search uses up the rounded values of a continuous range, so use all digits.
			low, high := ends(r)
			p[i] = low + dice.Float64()*(high-low)
			if r.Log {
				p[i] = math.Exp(p[i])
			}
			p[i] = min(max(r.Min, p[i]), r.Max)
			return p
		}
	}
	taken := make(map[string]bool, len(s.tried))
	for _, t := range s.tried {
		taken[key(t.point)] = true
	}
	for left := len(s.tried); left > 0 && taken[key(p)]; left-- {
		for i := range p {
			r := &s.search.Ranges[i]
			index := math.Mod(indexOf(r, p[i])+1, r.Size())
			p[i] = valueAt(r, index)
			if index > 0 {
				break
			}
		}
	}
	return p
}

func key(p fsm.Point) string {
	var b []byte
	for _, x := range p {
		b = append(strconv.AppendFloat(b, x, 'g', -1, 64), ' ')
	}
	return string(b)
}

func random(ranges []fsm.Range, dice *rand.Rand) fsm.Point {
	p := make(fsm.Point, len(ranges))
	for i := range ranges {
		p[i] = fromUnit(&ranges[i], dice.Float64())
	}
	return p
}
