package metrics

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// clock records when a file without timestamps was seen at which step. Steps between two sightings
// are taken to have come evenly.
type clock []sighted

// sighted is the last step of a file and the time at which it was written.
type sighted struct {
	Step float64 `json:"s"`
	At   float64 `json:"t"` // Unix time in seconds
	// Last is when the file was last written at that step, if that was later.
	Last float64 `json:"l,omitempty"`
	// Guessed is set if the file was not seen then, as at the start of an attempt.
	Guessed bool `json:"g,omitempty"`
}

func (s sighted) end() float64 { return max(s.At, s.Last) }

// maxSighted bounds a clock. Beyond it, every second sighting is dropped.
const maxSighted = 2000

// with returns the clock with further sightings, without changing it. Steps that were seen again
// after the run went back belong to the later time.
func (c clock) with(more ...sighted) clock {
	all := slices.Concat(c, more)
	slices.SortStableFunc(all, func(a, b sighted) int { return cmp.Compare(a.At, b.At) })
	list := all[:0]
	for _, s := range all {
		for len(list) > 0 && list[len(list)-1].Step > s.Step {
			list = list[:len(list)-1]
		}
		if n := len(list); n == 0 || list[n-1].Step < s.Step {
			list = append(list, s)
		} else if s.end() > list[n-1].end() {
			list[n-1].Last = s.end()
		}
	}
	for len(list) > maxSighted {
		last, kept := list[len(list)-1], list[:0]
		for i := 0; i < len(list)-1; i += 2 {
			kept = append(kept, list[i])
		}
		list = append(kept, last)
	}
	return list
}

// after returns the index of the first sighting that includes a step.
func (c clock) after(step float64) int {
	return sort.Search(len(c), func(i int) bool { return c[i].Step >= step })
}

// at returns when the run was at a step, or NaN if nobody saw it coming.
func (c clock) at(step float64) float64 {
	i := c.after(step)
	if len(c) < 2 || i == len(c) || c[i].Guessed {
		return math.NaN()
	}
	lacksEarlierTime := i == 0 || c[i-1].Guessed
	if c[i].Step != step && lacksEarlierTime {
		return math.NaN()
	}
	if c[i].Step == step {
		return c[i].At
	}
	return c.estimate(step)
}

// estimate returns when a step was complete. Unlike at, it also relies on guessed sightings.
func (c clock) estimate(step float64) float64 {
	i := c.after(step)
	switch {
	case i == len(c):
		return math.NaN()
	case i == 0, c[i].Step == step:
		return c[i].end()
	}
	a, b := c[i-1], c[i]
	return b.At - (b.Step-step)/(b.Step-a.Step)*(b.At-min(a.end(), b.At))
}

// opened is like latest for a value that is the first of its step.
func (c clock) opened(step float64) float64 {
	if i := c.after(step); i < len(c) {
		return c[i].At
	}
	return math.NaN()
}

// reached is like estimate for steps that count batches. Such a step is complete when it first
// appears, although the next batch may be logged with the same number.
func (c clock) reached(step float64) float64 {
	if i := c.after(step); i < len(c) && c[i].Step == step {
		return c[i].At
	}
	return c.estimate(step)
}

// latest returns a time at which a step had certainly been written, or NaN.
func (c clock) latest(step float64) float64 {
	if i := c.after(step); i < len(c) {
		return c[i].end()
	}
	return math.NaN()
}
