package analysis

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/ui/api"
)

// maxGroups is the maximum length of api.Analysis.Groups.
const maxGroups = 20

// group is a set of trials that differ only in seeds and labels.
type group struct {
	api.SeedGroup
	members []int
	best    int // the index of SeedGroup.Best
}

// groups returns the groups that have a completed trial, best first.
func (t *Table) groups(r *api.Ranking) []*group {
	var all []*group
	for _, members := range partition(t.all(), t.withRole(roleSetting)...) {
		g := &group{members: members, best: absent}
		for _, i := range members {
			if x := t.trials[i]; x.Outcome == Completed && (g.best == absent || Better(r, x.Value, t.trials[g.best].Value)) {
				g.best, g.Best = i, x.ID
			}
		}
		if g.best != absent {
			g.Spread, all = spreadOf(t.trials, members), append(all, g)
		}
	}
	slices.SortStableFunc(all, func(a, b *group) int {
		switch {
		case doubt(a.Outcomes) != doubt(b.Outcomes):
			return doubt(a.Outcomes) - doubt(b.Outcomes)
		case Better(r, float64(a.Mean), float64(b.Mean)):
			return -1
		case Better(r, float64(b.Mean), float64(a.Mean)):
			return 1
		}
		return 0
	})
	return all
}

// doubt returns a penalty that sorts a group after the others when its mean is too optimistic: more
// than one seed in eleven diverged, or most were stopped for falling behind.
func doubt(o api.Outcomes) int {
	switch {
	case 10*o.Diverged > o.Completed:
		return 2
	case o.Stopped > o.Completed:
		return 1
	}
	return 0
}

// tied reports whether the means are equal, or Welch's t-test finds no significant difference. The
// test needs enough results to estimate the variance of each group.
func tied(a, b api.Spread) bool {
	na, nb := float64(a.Outcomes.Completed), float64(b.Outcomes.Completed)
	if doubt(a.Outcomes) != doubt(b.Outcomes) {
		return false
	}
	if na < 2 || nb < 2 {
		return a.Mean == b.Mean
	}
	va, vb := float64(a.Deviation*a.Deviation)/na, float64(b.Deviation*b.Deviation)/nb
	if va+vb == 0 {
		return a.Mean == b.Mean
	}
	freedom := (va + vb) * (va + vb) / (va*va/(na-1) + vb*vb/(nb-1))
	return math.Abs(float64(a.Mean-b.Mean)) < studentT(freedom)*math.Sqrt(va+vb)
}

// studentT returns the two-sided 95% quantile of Student's t-distribution. It slightly
// overestimates between the degrees of freedom in its table.
func studentT(freedom float64) float64 {
	table := [...]float64{12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23}
	if whole := int(freedom + 1e-9); whole <= len(table) {
		return table[max(whole, 1)-1]
	}
	return 1.96 + 2.6/freedom
}
