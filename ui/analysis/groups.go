package analysis

import (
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
			if x := t.trials[i]; x.Outcome == Completed && (g.best == absent || Better(r, x.runValue(), t.trials[g.best].runValue())) {
				g.best = i
				g.Best = x.ID
			}
		}
		if g.best != absent {
			g.Spread = spreadOf(t.trials, members)
			all = append(all, g)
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
	if doubt(a.Outcomes) != doubt(b.Outcomes) {
		return false
	}
	if a.Outcomes.Completed < 2 || b.Outcomes.Completed < 2 {
		return a.Mean == b.Mean
	}
	return welch([2]api.Spread{a, b}) >= significance
}
