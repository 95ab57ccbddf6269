package analysis

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/ui/api"
)

const (
	// maxSeeds is the maximum number of seeds that the next sweep reuses. newSeeds is the number
	// added when noise hides the differences.
	maxSeeds = 5
	newSeeds = 5
	// smallSweep is the number of experiments that may be suggested after a sweep of any size.
	smallSweep = 16
	// minCompared is the minimum number of results needed for a suggestion.
	minCompared = 3
)

// next suggests a sweep around the best group. It returns nil if the trials do not justify one.
func (t *Table) next(groups []*group, effects []api.Effect) *api.NextSweep {
	ranked := 0
	for i := range t.trials {
		if t.trials[i].ranked() {
			ranked++
		}
	}
	if len(groups) == 0 || len(effects) == 0 || ranked < minCompared {
		return nil
	}
	// While results are still coming in, too few of them are no reason for another sweep.
	if slices.ContainsFunc(t.trials, func(x Trial) bool { return x.Outcome == Open }) && !slices.ContainsFunc(effects, func(e api.Effect) bool { return e.Verdict != unknown }) {
		return nil
	}
	best := groups[0]
	columns := t.worthVarying(best, groups, effects)
	if len(columns) == 0 {
		return t.repeat(best, effects)
	}
	next := t.refine(columns, best, groups)
	// A follow-up should not cost more than the sweep that it follows.
	if next.Count > max(len(t.trials), smallSweep) {
		return t.refine(columns[:1], best, groups)
	}
	return next
}

// refine varies some settings around the best group, reusing its seeds.
func (t *Table) refine(columns []*column, best *group, groups []*group) *api.NextSweep {
	next := &api.NextSweep{Kind: "refine", Experiment: best.Best, Count: 1}
	for _, c := range columns {
		key := t.around(c, best, groups, len(columns) == 1)
		if key.Edge != "" {
			next.Kind = "extend"
		}
		texts := make([]string, len(key.Values))
		for i, v := range key.Values {
			texts[i] = written(v, whole(c.numbers()))
		}
		next.Keys = append(next.Keys, key)
		addList(next, c.key, texts)
	}
	for _, c := range t.withRole(roleSeed) {
		var seeds []string
		for _, i := range best.members {
			if at := c.at[i]; at != absent && !slices.Contains(seeds, string(c.values[at].json)) {
				seeds = append(seeds, string(c.values[at].json))
			}
		}
		if len(seeds) > 1 && t.settable(c, best) {
			addList(next, c.key, seeds[:min(len(seeds), maxSeeds)])
		}
	}
	return next
}

func addList(next *api.NextSweep, key string, values []string) {
	next.Set = append(next.Set, key+"=["+strings.Join(values, ", ")+"]")
	next.Count *= len(values)
}

// settable reports whether a rerun of the group's best trial can change a setting.
func (t *Table) settable(c *column, g *group) bool {
	return c.at[g.best] != absent && !slices.Contains(t.trials[g.best].Options, c.key)
}

// worthVarying returns at most two numeric settings: those that matter, or else those with too
// little data. A setting with an unclear effect is only returned alone, and only if more seeds
// would not be more informative.
func (t *Table) worthVarying(best *group, groups []*group, effects []api.Effect) (columns []*column) {
	for _, wanted := range []string{matters, unknown, unclear} {
		for _, e := range effects {
			c := t.columns[slices.IndexFunc(t.columns, func(c *column) bool { return c.key == e.Key })]
			if e.Verdict == wanted && len(c.numbers()) > 1 && t.settable(c, best) && len(t.around(c, best, groups, false).Values) > 1 {
				columns = append(columns, c)
			}
		}
		switch {
		case len(columns) == 0:
		case wanted != unclear:
			return columns[:min(len(columns), 2)]
		case t.repeat(best, effects) == nil:
			return columns[:1]
		}
	}
	return nil
}

// repeat suggests new seeds for the best group when no setting is known to matter.
func (t *Table) repeat(best *group, effects []api.Effect) *api.NextSweep {
	if slices.ContainsFunc(effects, func(e api.Effect) bool { return e.Verdict == matters }) {
		return nil
	}
	for _, c := range t.withRole(roleSeed) {
		// New folds cannot be made up, unlike seeds.
		if used := c.numbers(); len(used) > 0 && whole(used) && t.settable(c, best) && !strings.Contains(strings.ToLower(c.key), "fold") {
			next := &api.NextSweep{Kind: "repeat", Experiment: best.Best, Keys: []api.NextKey{}, Count: 1}
			seeds := make([]string, newSeeds)
			for i := range seeds {
				seeds[i] = written(used[len(used)-1]+float64(i+1), true)
			}
			addList(next, c.key, seeds)
			return next
		}
	}
	return nil
}

// around returns the values to try near the best one. A setting that is varied alone gets more
// values.
func (t *Table) around(c *column, best *group, groups []*group, alone bool) api.NextKey {
	tried := c.numbers()
	at := c.at[best.best]
	line := newLine(tried)
	key := api.NextKey{Key: c.key, Around: tried[at]}
	if len(tried) <= maxLevels && (len(tried) <= 5 || 2*len(tried) <= len(t.trials) || line.regular()) {
		key.Values, key.Edge = line.nearGridPoint(at, alone)
		return key
	}
	// Randomly sampled values have no meaningful neighbors, so the best fifth of the results
	// defines the good region.
	low, high := tried[max(at-1, 0)], tried[min(at+1, len(tried)-1)]
	for _, g := range groups[:min(len(groups), max(3, len(groups)/5))] {
		if i := c.at[g.best]; i != absent {
			low = min(low, tried[i])
			high = max(high, tried[i])
		}
	}
	key.Around = line.tidy(key.Around, 2)
	key.Values, key.Edge = line.inRegion(tried[at], low, high, alone)
	return key
}

func whole(numbers []float64) bool {
	return !slices.ContainsFunc(numbers, func(v float64) bool { return v != math.Trunc(v) })
}

// written formats a number without an exponent, because PyYAML parses 1e-05 as a string. A float
// keeps its decimal point.
func written(v float64, integer bool) string {
	text := strconv.FormatFloat(v, 'f', -1, 64)
	if !integer && !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}
