package analysis

import (
	"slices"

	"gonum.org/v1/gonum/mathext"

	"github.com/deveronica/cvlab/ui/api"
)

// significance is the p-value below which a difference is not attributed to seeds.
const significance = 0.05

// welch returns the two-sided p-value of Welch's t-test for the sum of the differences within pairs
// of samples. Each sample needs at least two completed trials.
func welch(pairs ...[2]api.Spread) float64 {
	var difference, variance, uncertainty float64
	for _, pair := range pairs {
		difference += float64(pair[0].Mean - pair[1].Mean)
		for _, s := range pair {
			n := float64(s.Outcomes.Completed)
			ofMean := float64(s.Deviation*s.Deviation) / n
			variance += ofMean
			uncertainty += ofMean * ofMean / (n - 1)
		}
	}
	if variance == 0 && difference != 0 {
		return 0
	}
	freedom := variance * variance / uncertainty
	x := freedom / (freedom + difference*difference/variance)
	if x < 1 {
		// These are both tails of Student's distribution. Package distuv would import all of
		// gonum's linear algebra for them.
		return mathext.RegIncBeta(freedom/2, 0.5, x)
	}
	return 1 // the means are equal, or x is NaN after an overflow
}

// exceedsSeeds reports whether some two levels of a factor differ by more than seeds explain. It
// compares trials whose other settings are equal, so that their effects do not count as noise.
func (t *Table) exceedsSeeds(f *factor, ranked []int) bool {
	if f.binned || f.levels > maxLevels {
		return false
	}
	// A setting that implies the factor's value cannot stay equal while the factor varies.
	others := slices.DeleteFunc(t.withRole(roleSetting), func(c *column) bool {
		return !f.varies(partition(ranked, c))
	})
	comparisons := map[[2]int][][2]api.Spread{} // by pair of values
	for _, alike := range partition(ranked, others...) {
		samples := map[int]api.Spread{}
		for _, members := range partition(alike, f.column) {
			// The survivors of early stopping are no random sample.
			if s := t.sample(members); s.Outcomes.Completed > 1 && s.Outcomes.Stopped == 0 {
				samples[f.at[members[0]]] = s
			}
		}
		for a, first := range samples {
			for b, second := range samples {
				if values := [2]int{a, b}; a < b {
					comparisons[values] = append(comparisons[values], [2]api.Spread{first, second})
				}
			}
		}
	}
	for _, pairs := range comparisons {
		if welch(pairs...) < significance/float64(len(comparisons)) { // Bonferroni's correction
			return true
		}
	}
	return false
}

// sample summarizes trials without the reruns that reproduced a seed's result, which would
// understate the noise.
func (t *Table) sample(members []int) api.Spread {
	var distinct []int
	for _, reruns := range partition(members, t.withRole(roleSeed)...) {
		distinct = append(distinct, slices.CompactFunc(reruns, func(a, b int) bool {
			return t.trials[a].Value == t.trials[b].Value
		})...)
	}
	return spreadOf(t.trials, distinct)
}
