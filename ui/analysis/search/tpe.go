package search

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/c-bata/goptuna/tpe"
	"gonum.org/v1/gonum/floats"

	"github.com/deveronica/cvlab/fsm"
)

// model is the tree-structured Parzen estimator of Bergstra et al. (2011). For each range it has
// one density for the good trials' values and one for all others. Candidates are drawn from the
// first, and the one with the best ratio of the two densities is chosen.
//
// goptuna fits the densities. Its tpe.Sampler is not used because it draws from the global random
// source, so a seed would not make its values reproducible.
type model struct {
	ranges     []fsm.Range
	good, rest []density
}

const (
	// candidates is how many points are compared for one trial.
	candidates = 24
	// One in goodShare of the scored trials counts as good, up to a maximum of mostGood.
	goodShare = 5
	mostGood  = 25
)

// newModel returns nil if no trial has a score. A trial without a score counts as bad, which
// spreads out trials that start together and steers away from values that fail.
func newModel(ranges []fsm.Range, all []tried, goal fsm.Goal) *model {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b tried) int { return compare(goal, a.score, b.score) })
	scored := slices.IndexFunc(all, func(t tried) bool { return math.IsNaN(t.score) })
	if scored < 0 {
		scored = len(all)
	}
	if scored == 0 {
		return nil
	}
	good := min(mostGood, (scored+goodShare-1)/goodShare)
	m := &model{ranges: ranges}
	for i := range ranges {
		m.good, m.rest = append(m.good, fit(&ranges[i], all[:good], i)), append(m.rest, fit(&ranges[i], all[good:], i))
	}
	return m
}

// compare sorts the better score first.
func compare(goal fsm.Goal, a, b float64) int {
	switch {
	case goal.Better(a, b):
		return -1
	case goal.Better(b, a):
		return 1
	}
	return 0
}

func (m *model) draw(dice *rand.Rand) fsm.Point {
	var best fsm.Point
	bestRatio := math.Inf(-1)
	for range candidates {
		p := make(fsm.Point, len(m.ranges))
		ratio := 0.0
		for i := range m.ranges {
			p[i] = m.good[i].draw(dice)
			ratio += math.Log(m.good[i].at(p[i]) / m.rest[i].at(p[i]))
		}
		if best == nil || ratio > bestRatio {
			best = p
			bestRatio = ratio
		}
	}
	return best
}

// density is a probability density over a range. For numbers it is a mixture of normal
// distributions, truncated to the range. For choices it consists only of weights.
type density struct {
	of *fsm.Range
	tpe.ParzenEstimator
}

// fit fits a density to the trials' values for the range with the given index.
func fit(r *fsm.Range, trials []tried, index int) density {
	d := density{of: r}
	if len(r.Choices) > 0 {
		d.Weights = ones(len(r.Choices))
		for _, t := range trials {
			d.Weights[int(t.point[index])]++
		}
		floats.Scale(1/floats.Sum(d.Weights), d.Weights)
		return d
	}
	seen := make([]float64, len(trials))
	for i, t := range trials {
		seen[i] = toUnit(r, t.point[index])
	}
	slices.Sort(seen) // the estimator needs sorted input for neighbors
	d.ParzenEstimator = *tpe.NewParzenEstimator(seen, 0, 1, tpe.ParzenEstimatorParams{ConsiderPrior: true, PriorWeight: 1, ConsiderMagicClip: true, Weights: ones})
	return d
}

func ones(n int) []float64 { return slices.Repeat([]float64{1}, n) }

func (d *density) draw(dice *rand.Rand) float64 {
	part, _ := slices.BinarySearch(floats.CumSum(make([]float64, len(d.Weights)), d.Weights), dice.Float64())
	part = min(part, len(d.Weights)-1)
	if len(d.of.Choices) > 0 {
		return float64(part)
	}
	for { // at least a third of each distribution is in range
		if u := d.Mus[part] + d.Sigmas[part]*dice.NormFloat64(); u >= 0 && u <= 1 {
			return fromUnit(d.of, u)
		}
	}
}

// at returns the density at x, up to a constant factor.
func (d *density) at(x float64) float64 {
	if len(d.of.Choices) > 0 {
		return d.Weights[int(x)]
	}
	u := toUnit(d.of, x)
	sum := 0.0
	for i, mu := range d.Mus {
		width := math.Sqrt2 * d.Sigmas[i]
		z := (u - mu) / width
		within := math.Erf((1-mu)/width) + math.Erf(mu/width)
		sum += d.Weights[i] * math.Exp(-z*z) / (width * within)
	}
	return sum
}
