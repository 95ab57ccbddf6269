package metrics

import (
	"math"
	"slices"
	"sort"
)

// clock says when a run was at which step, for files that tell no time themselves, as cvlab-kit's: each look at the file notes
// its last step and when it was written. In between, steps are taken to have come evenly.
type clock []sighted

// sighted is one look.
type sighted struct {
	Step float64 `json:"s"`
	At   float64 `json:"t"` // seconds since 1970
}

// maxSighted bounds a clock; beyond, every second look is forgotten.
const maxSighted = 2000

// see notes a look. Steps that are seen again, by a run that went back, belong to the later time.
func (c *clock) see(step, at float64) {
	list := *c
	if n := len(list); n > 0 && list[n-1].Step == step {
		return // it was written again without anything new
	}
	for len(list) > 0 && list[len(list)-1].Step > step {
		list = list[:len(list)-1]
	}
	if len(list) >= maxSighted {
		kept := list[:0:0]
		for i := 0; i < len(list); i += 2 {
			kept = append(kept, list[i])
		}
		list = kept
	}
	*c = append(slices.Clip(list), sighted{step, at})
}

// at gives when the run was at a step; NaN for steps that nobody saw coming.
func (c clock) at(step float64) float64 {
	i := sort.Search(len(c), func(i int) bool { return c[i].Step >= step })
	switch {
	case len(c) < 2 || i == len(c):
		return math.NaN()
	case c[i].Step == step:
		return c[i].At
	case i == 0:
		return math.NaN()
	}
	a, b := c[i-1], c[i]
	return a.At + (step-a.Step)/(b.Step-a.Step)*(b.At-a.At)
}

// step gives where the run was at a time, between the first look and the last.
func (c clock) step(at float64) float64 {
	i := sort.Search(len(c), func(i int) bool { return c[i].At > at })
	switch i {
	case 0:
		return c[0].Step
	case len(c):
		return c[i-1].Step
	}
	a, b := c[i-1], c[i]
	return a.Step + (at-a.At)/(b.At-a.At)*(b.Step-a.Step)
}
