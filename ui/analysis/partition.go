package analysis

import (
	"encoding/binary"
	"slices"

	"github.com/deveronica/cvlab/ui/api"
)

// all returns the indexes of all trials.
func (t *Table) all() []int {
	all := make([]int, len(t.trials))
	for i := range all {
		all[i] = i
	}
	return all
}

// partition groups the indexes of trials that have the same values in columns, in the order of each
// group's first trial.
func partition(members []int, columns ...*column) [][]int {
	index := map[string]int{}
	var groups [][]int
	var id []byte
	for _, i := range members {
		id = id[:0]
		for _, c := range columns {
			id = binary.AppendVarint(id, int64(c.at[i]))
		}
		at, known := index[string(id)]
		if !known {
			at = len(groups)
			groups = append(groups, nil)
			index[string(id)] = at
		}
		groups[at] = append(groups[at], i)
	}
	return groups
}

// GroupBy returns the indexes of the trials that have the same values for keys. The groups are
// sorted by those values.
func (t *Table) GroupBy(keys []string) [][]int {
	var columns []*column
	for _, key := range keys {
		if i := slices.IndexFunc(t.columns, func(c *column) bool { return c.key == key }); i >= 0 {
			columns = append(columns, t.columns[i])
		}
	}
	groups := partition(t.all(), columns...)
	slices.SortFunc(groups, func(a, b []int) int {
		for _, c := range columns {
			if d := c.at[a[0]] - c.at[b[0]]; d != 0 {
				return d
			}
		}
		return 0
	})
	return groups
}

// Varying returns the keys whose values differ within at least one of the groups of trials, as
// seeds and other settings. It ignores labels.
func (t *Table) Varying(groups [][]int) (seeds, settings []string) {
	for _, c := range t.columns {
		varies := c.varies(groups)
		switch {
		case varies && c.role == roleSeed:
			seeds = append(seeds, c.key)
		case varies && c.role == roleSetting:
			settings = append(settings, c.key)
		}
	}
	return seeds, settings
}

// varies reports whether the values differ within at least one of the groups of trials.
func (c *column) varies(groups [][]int) bool {
	return slices.ContainsFunc(groups, func(members []int) bool {
		return slices.ContainsFunc(members, func(i int) bool { return c.at[i] != c.at[members[0]] })
	})
}

// SpreadOf returns the mean and the sample standard deviation of values.
func SpreadOf(values []float64) api.Spread {
	trials, members := make([]Trial, len(values)), make([]int, len(values))
	for i, v := range values {
		trials[i] = Trial{Outcome: Completed, Value: v}
		members[i] = i
	}
	return spreadOf(trials, members)
}
