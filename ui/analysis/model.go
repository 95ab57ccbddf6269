package analysis

import (
	"math"
	"math/rand/v2"
	"slices"
)

const (
	// minFreedom is how many more results than parameters the model needs to distinguish an effect
	// from noise.
	minFreedom = 2
	// rounds is the number of backfitting rounds. One is exact for a full grid; the others handle
	// correlated settings.
	rounds = 8
	// The number of resamples drops from mostResamples to fewestResamples as a fit gets more
	// expensive. The intervals are narrow then anyway.
	mostResamples, fewestResamples = 400, 40
	resampleWork                   = 4_000_000
)

// interval is the share of the variance that a factor explains, with its confidence interval.
type interval struct {
	share, low, high float64
	// significant reports whether noise alone explains as much in fewer than one resample in
	// twenty, or Welch's test finds a difference.
	significant bool
}

// model explains ranks as a sum of one effect per factor.
type model struct {
	factors []*factor
	counts  [][]float64 // number of trials, by factor and level
	freedom float64     // residual degrees of freedom
}

// fit returns the sum of squares of each factor's effects, and leaves the residuals in y.
func (m *model) fit(y []float64) (squares []float64, effects [][]float64) {
	center(y)
	effects, squares = make([][]float64, len(m.factors)), make([]float64, len(m.factors))
	for round := range rounds {
		moved := 0.0
		for j, f := range m.factors {
			if round == 0 {
				effects[j] = make([]float64, f.levels)
			}
			step := make([]float64, f.levels)
			for i, level := range f.level {
				step[level] += y[i]
			}
			for level := range step {
				step[level] /= m.counts[j][level]
				effects[j][level] += step[level]
				moved += step[level] * step[level] * m.counts[j][level]
			}
			for i, level := range f.level {
				y[i] -= step[level]
			}
		}
		if moved < 1e-5*sumOfSquares(y) {
			break
		}
	}
	for j := range m.factors {
		for level, e := range effects[j] {
			squares[j] += e * e * m.counts[j][level]
		}
	}
	return squares, effects
}

// shares returns each factor's share of the variance, minus the share it would explain in pure
// noise, which grows with its number of levels. The results may be negative.
func (m *model) shares(squares []float64, residual float64) []float64 {
	total := residual
	for _, s := range squares {
		total += s
	}
	out := make([]float64, len(squares))
	for j, f := range m.factors {
		out[j] = (squares[j] - float64(f.levels-1)*residual/m.freedom) / max(total, math.SmallestNonzeroFloat64)
	}
	return out
}

// estimate returns an interval for each factor and the unexplained share. It returns nil if the
// results are too few or all equal.
func estimate(ranks []float64, factors []*factor) ([]interval, float64) {
	m := &model{factors: factors, freedom: float64(len(ranks) - 1)}
	for _, f := range factors {
		m.counts = append(m.counts, f.counts())
		m.freedom -= float64(f.levels - 1)
	}
	if len(factors) == 0 || m.freedom < minFreedom || slices.Min(ranks) == slices.Max(ranks) {
		return nil, 0
	}
	residuals := slices.Clone(ranks)
	squares, effects := m.fit(residuals)
	found := m.shares(squares, sumOfSquares(residuals))
	again, byChance := m.resample(residuals, effects, found)
	out := make([]interval, len(factors))
	left := 1.0
	for j := range factors {
		slices.Sort(again[j])
		n := len(again[j])
		// Resamples start from effects that already contain noise, so only their spread is used,
		// not their median.
		middle := again[j][n/2]
		rareByChance := 20*(byChance[j]+1) <= n+1
		s := interval{share: clamp(found[j]), significant: rareByChance || factors[j].differs}
		// The bootstrap is too narrow for ranks: in simulated sweeps, its 95% interval contains the
		// true value nine times in ten.
		s.low, s.high = clamp(found[j]+again[j][n/40]-middle), clamp(s.share+again[j][n-1-n/40]-middle)
		if !s.significant {
			s.low = 0
		}
		out[j] = s
		left -= s.share
	}
	return out, clamp(left)
}

// resample runs a residual bootstrap: the settings are fixed and the noise is redrawn. It returns
// the shares of each resample by factor, and how often noise alone produced a share as large as the
// observed one.
func (m *model) resample(residuals []float64, effects [][]float64, found []float64) (again [][]float64, byChance []int) {
	random := rand.New(rand.NewPCG(1, 1))
	n := len(residuals)
	residual := sumOfSquares(residuals)
	// Residuals understate the noise; the fit absorbs some.
	widen := math.Sqrt(float64(n) / m.freedom)
	fitted := make([]float64, n)
	total := residual
	for j, f := range m.factors {
		for i, level := range f.level {
			fitted[i] += effects[j][level]
			total += effects[j][level] * effects[j][level]
		}
	}
	again, byChance = make([][]float64, len(m.factors)), make([]int, len(m.factors))
	noise := make([]float64, n)
	for range min(max(resampleWork/(n*len(m.factors)*rounds), fewestResamples), mostResamples) {
		for i := range noise {
			noise[i] = widen * residuals[random.IntN(n)]
		}
		// The fit is linear, so fitting the noise alone also yields the fit of the effects plus the
		// noise.
		squares, ofNoise := m.fit(noise)
		rest := sumOfSquares(noise)
		// With few results, the magnitude of the noise is uncertain too.
		scale := math.Sqrt(residual / max(rest, residual/100, math.SmallestNonzeroFloat64))
		sums := make([]float64, len(m.factors))
		for j, f := range m.factors {
			if squares[j]*scale*scale-float64(f.levels-1)*residual/m.freedom >= found[j]*total-1e-9 {
				byChance[j]++
			}
			for level, e := range effects[j] {
				e += scale * ofNoise[j][level]
				sums[j] += e * e * m.counts[j][level]
			}
		}
		for j, share := range m.shares(sums, residual*scale*scale) {
			again[j] = append(again[j], share)
		}
	}
	return again, byChance
}

func center(y []float64) {
	sum := 0.0
	for _, v := range y {
		sum += v
	}
	for i := range y {
		y[i] -= sum / float64(len(y))
	}
}

func sumOfSquares(y []float64) (sum float64) {
	for _, v := range y {
		sum += v * v
	}
	return sum
}

func clamp(share float64) float64 { return min(max(share, 0), 1) }
