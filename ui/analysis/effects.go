package analysis

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"

	"github.com/deveronica/cvlab/ui/api"
)

// The verdicts of api.Effect.
const (
	matters = "matters"
	little  = "little"
	unclear = "unclear"
	unknown = "unknown"
)

const (
	// maxFactors bounds the work for a project whose configs differ in hundreds of keys.
	maxFactors = 12
	// maxLevels is the largest number of distinct values that counts as a grid. More values are
	// grouped into at most maxBins ranges.
	maxLevels = 12
	maxBins   = 6
	// smallShare is the share of variance below which a setting matters little.
	smallShare = 0.05
	// leastShown is the largest share that is displayed as 0%. A setting does not matter for
	// certain while its interval includes that.
	leastShown = 0.0055
)

// factor is the model's representation of a setting.
type factor struct {
	*column
	with []string
	// level holds the level of each ranked trial, from 0 to levels-1. ofValue holds the level of
	// each column value, or -1 for none; its index is shifted by one to include absent.
	level, ofValue []int
	levels         int
	binned         bool
	// differs is set if Welch's test finds a difference between two levels.
	differs bool
}

// effects estimates how much each setting matters, and the share of variance that none of them
// explains.
func (t *Table) effects(r *api.Ranking) ([]api.Effect, *float64) {
	var ranked []int
	for i := range t.trials {
		if t.trials[i].ranked() {
			ranked = append(ranked, i)
		}
	}
	factors := t.factors(ranked)
	for _, f := range factors {
		f.differs = t.exceedsSeeds(f, ranked)
	}
	shares, unexplained := estimate(t.ranks(ranked, r), factors)
	out := make([]api.Effect, len(factors))
	for i, f := range factors {
		out[i] = api.Effect{Key: f.key, With: api.NonNil(f.with), Verdict: unknown, Log: logarithmic(f.numbers()), Levels: t.levelsOf(f)}
		if shares != nil {
			s := shares[i]
			out[i].Share = rounded(s.share)
			out[i].Low = rounded(s.low)
			out[i].High = rounded(s.high)
			out[i].Verdict = f.verdict(s)
		}
	}
	// A large share that may be noise does not outrank a smaller one that is not.
	place := map[string]int{matters: -1}
	slices.SortStableFunc(out, func(a, b api.Effect) int {
		return cmp.Or(place[a.Verdict]-place[b.Verdict], cmp.Compare(b.Share, a.Share))
	})
	if shares == nil {
		return out, nil
	}
	return out, new(rounded(unexplained))
}

// rounded rounds a share to three decimals. This also hides the low bits that differ between
// processors with and without fused multiply-add.
func rounded(share float64) float64 { return math.Round(share*1000) / 1000 }

func (f *factor) verdict(s interval) string {
	switch {
	case s.high < smallShare || (s.significant && s.share < smallShare && s.high < 2*smallShare):
		return little
	case s.significant && s.low > leastShown, f.differs && s.share > leastShown:
		return matters
	}
	return unclear
}

// ranks replaces the values with their ranks, so that a single loss of 10,000 does not dominate.
// Ties get their mean rank.
func (t *Table) ranks(ranked []int, r *api.Ranking) []float64 {
	compare := func(a, b int) int {
		x := t.trials[ranked[a]].Value
		y := t.trials[ranked[b]].Value
		if t.trials[ranked[a]].Outcome == Diverged {
			x = math.NaN()
		}
		if t.trials[ranked[b]].Outcome == Diverged {
			y = math.NaN()
		}
		switch {
		case Better(r, x, y):
			return 1
		case Better(r, y, x):
			return -1
		}
		return 0
	}
	order := make([]int, len(ranked))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, compare)
	out := make([]float64, len(order))
	for from, to := 0, 0; from < len(order); from = to {
		for to < len(order) && compare(order[from], order[to]) == 0 {
			to++
		}
		for _, i := range order[from:to] {
			out[i] = float64(from+to-1) / 2
		}
	}
	return out
}

// factors returns the settings that differ among the ranked trials. Settings that partition the
// trials in the same way form one factor.
func (t *Table) factors(ranked []int) []*factor {
	var out []*factor
	for _, c := range t.withRole(roleSetting) {
		f := factorOf(c, ranked)
		if f.levels < 2 {
			continue
		}
		if i := slices.IndexFunc(out, f.splitsLike); i >= 0 {
			out[i].with = append(out[i].with, c.key)
		} else {
			out = append(out, f)
		}
	}
	if len(out) > maxFactors {
		slices.SortStableFunc(out, func(a, b *factor) int { return cmp.Compare(a.commonest(), b.commonest()) })
		out = out[:maxFactors]
	}
	return out
}

func factorOf(c *column, ranked []int) *factor {
	counts := make([]int, len(c.values)+1)
	distinct := 0
	for _, i := range ranked {
		counts[c.at[i]+1]++
		if counts[c.at[i]+1] == 1 && c.at[i] != absent {
			distinct++
		}
	}
	f := &factor{column: c, ofValue: slices.Repeat([]int{-1}, len(counts)), level: make([]int, len(ranked))}
	present := len(ranked) - counts[0]
	// Randomly sampled numbers rarely repeat, and a level with one trial explains only that trial.
	f.binned = c.numbers() != nil && (distinct > maxLevels || (distinct > 5 && 2*distinct > present))
	bins := min(max(present/6, 2), maxBins)
	seen := 0
	lastBin := -1
	for v, n := range counts {
		if n == 0 {
			continue
		}
		if f.binned && v > 0 {
			bin := seen * bins / present
			seen += n
			if bin != lastBin {
				f.levels++
			}
			lastBin = bin
		} else {
			f.levels++
		}
		f.ofValue[v] = f.levels - 1
	}
	for k, i := range ranked {
		f.level[k] = f.ofValue[c.at[i]+1]
	}
	return f
}

func (f *factor) splitsLike(other *factor) bool {
	if f.levels != other.levels {
		return false
	}
	matching := slices.Repeat([]int{-1}, f.levels)
	for k, level := range f.level {
		if matching[level] >= 0 && matching[level] != other.level[k] {
			return false
		}
		matching[level] = other.level[k]
	}
	return true
}

func (f *factor) counts() []float64 {
	counts := make([]float64, f.levels)
	for _, level := range f.level {
		counts[level]++
	}
	return counts
}

// commonest returns the number of trials at the most frequent level.
func (f *factor) commonest() float64 { return slices.Max(f.counts()) }

// levelsOf summarizes the trials by their level of a factor.
func (t *Table) levelsOf(f *factor) []api.EffectLevel {
	members := make([][]int, f.levels)
	for i := range t.trials {
		if level := f.ofValue[f.at[i]+1]; level >= 0 {
			members[level] = append(members[level], i)
		}
	}
	out := make([]api.EffectLevel, f.levels)
	for v, level := range f.ofValue {
		switch {
		case level < 0:
		case out[level].Value != nil:
			out[level].To = &f.values[v-1].number
		case v == 0:
			out[level] = api.EffectLevel{Value: json.RawMessage("null"), Spread: spreadOf(t.trials, members[level])}
		default:
			out[level] = api.EffectLevel{Value: f.values[v-1].json, Spread: spreadOf(t.trials, members[level])}
		}
	}
	return out
}
