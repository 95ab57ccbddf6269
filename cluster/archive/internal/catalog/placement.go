package catalog

import (
	"slices"
	"strings"
	"unique"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
)

// placement is where the content of an experiment was at its last survey. It is kept in memory, so
// that a report on all experiments needs neither disk nor network.
type placement struct {
	groups []group
	noRoom bool
	// changes counts the events that may have moved content. current is set if there was none since
	// the survey began.
	changes uint32
	current bool
}

// group is a compact plan.Group.
type group struct {
	holders unique.Handle[string] // separated by spaces
	bytes   int64
	files   int
}

// outdate marks the placement of an experiment for another survey. The caller holds mu.
func (c *Catalog) outdate(experiment uint64) {
	p := c.placed[experiment]
	p.changes++
	p.current = false
	c.placed[experiment] = p
}

// Outdate records that other machines' copies of some experiments may have changed.
func (c *Catalog) Outdate(experiments ...uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, experiment := range experiments {
		if c.index[experiment] != nil {
			c.outdate(experiment)
		}
	}
}

// Surveying is called before an experiment is surveyed, and returns a function that records the
// result. noRoom means that some content lacks its second copy for want of room.
func (c *Catalog) Surveying(experiment uint64) (record func(groups []plan.Group, noRoom bool)) {
	c.indexed()
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.placed[experiment].changes
	return func(groups []plan.Group, noRoom bool) {
		p := placement{noRoom: noRoom}
		for _, g := range groups {
			p.groups = append(p.groups, group{unique.Make(strings.Join(g.Holders, " ")), g.Bytes, g.Files})
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		p.changes = c.placed[experiment].changes
		p.current = p.changes == before && !c.Locks.vouching(experiment)
		if c.index[experiment] != nil {
			c.placed[experiment] = p
		}
	}
}

// Exposed is the part of an experiment that only one machine has. Without Files, that machine has
// files that are not listed, or the only list.
type Exposed struct {
	Experiment uint64 `json:"e"`
	Bytes      int64  `json:"b,omitempty"`
	Files      int    `json:"f,omitempty"`
	NoRoom     bool   `json:"n,omitempty"`
}

// OnlyOn returns, in no particular order, what would be lost with a machine if only the machines in
// safe remained.
func (c *Catalog) OnlyOn(node string, safe map[string]bool) (only []Exposed) {
	verdicts := map[unique.Handle[string]]bool{}
	lost := func(g group) bool {
		verdict, known := verdicts[g.holders]
		if !known {
			holders := strings.Fields(g.holders.Value())
			verdict = slices.Contains(holders, node) && !slices.ContainsFunc(holders, func(h string) bool { return h != node && safe[h] })
			verdicts[g.holders] = verdict
		}
		return verdict
	}
	c.indexed()
	c.mu.Lock()
	defer c.mu.Unlock()
	for experiment, p := range c.placed {
		var x Exposed
		for _, g := range p.groups {
			if lost(g) {
				x = Exposed{experiment, x.Bytes + g.bytes, x.Files + g.files, p.noRoom}
			}
		}
		if x.Experiment != 0 {
			only = append(only, x)
		}
	}
	return only
}

// Unchecked returns the experiments whose placement may have changed since their last survey.
func (c *Catalog) Unchecked() (experiments []uint64) {
	c.indexed()
	c.mu.Lock()
	defer c.mu.Unlock()
	for experiment, p := range c.placed {
		if !p.current && experiment != 0 {
			experiments = append(experiments, experiment)
		}
	}
	return experiments
}
