package history

import (
	"math"
	"time"
)

// Course summarizes the positions that one attempt has reported on one scale, such as its epochs.
// The zero value has none.
type Course struct {
	lowest [2]float64 // the two lowest distinct positions; the second is +Inf until there is one
	last   float64
	// reached is the highest position that was a step forward. A position that is merely mentioned
	// first, as in "resuming from epoch 5" or a printed config, is not.
	reached float64
	seen    bool
	total   float64 // 0 if unknown
	bar     bool    // the positions are samples of a progress bar
	repeats bool    // the bar has started again, so it does not measure the whole run
}

// sampled is the number of points at each end of a curve from which its course is taken.
const sampled = 16

// CourseOf returns the course of the epochs that an output names; see Pair.Named.
func CourseOf(epochs Curve) Course {
	c := courseBy(epochs, func(p Point) float64 { return p.Step })
	for i := range min(epochs.Len, sampled) {
		c.total = max(c.total, epochs.At(i).Value)
	}
	return c
}

func courseBy(curve Curve, position func(Point) float64) (c Course) {
	for i := int64(0); i < curve.Len; i++ {
		if i == sampled {
			i = max(i, curve.Len-sampled)
		}
		if at := position(curve.At(i)); !math.IsNaN(at) {
			c.add(at)
		}
	}
	return c
}

// Last returns the latest position.
func (c Course) Last() float64 { return c.last }

// End returns how far the attempt got.
func (c Course) End() float64 {
	if c.reached > 0 {
		return c.reached
	}
	return c.last
}

// Total returns the length that the program has stated, or 0.
func (c Course) Total() int { return int(c.total) }

// Start returns the lowest position.
func (c Course) Start() float64 { return c.lowest[0] }

func (c *Course) add(at float64) {
	switch {
	case !c.seen:
		c.seen = true
		c.lowest = [2]float64{at, math.Inf(1)}
	case at < c.lowest[0]:
		c.lowest = [2]float64{at, c.lowest[0]}
	case at > c.lowest[0]:
		c.lowest[1] = min(c.lowest[1], at)
		if at > c.last {
			c.reached = max(c.reached, at)
		}
	}
	c.last = at
}

// AddBar follows the longest progress bar, given a sample of one that is at done out of all.
func (c *Course) AddBar(done, all float64) {
	switch {
	case all < c.total:
		return
	case all > c.total: // a bar of similar length is that of another epoch
		*c = Course{bar: true, total: all, repeats: c.total >= all/2}
	case done < c.last:
		c.repeats = true
	}
	if done > 0 { // tqdm shows 0 before it skips to the checkpoint
		c.add(done)
	}
}

// Past describes the attempts that precede one, on one scale.
type Past struct {
	// First is the course of the attempt that started from scratch, which ran for Took.
	First Course
	Took  time.Duration
	// Last is the course of the attempt that is being continued.
	Last Course
}

const (
	// skipSpeedup is how much faster than the first attempt a program must count for that to be a
	// replay of its history rather than training.
	skipSpeedup = 5
	// enoughRepeated is how much repeated work proves a restart before half of it is repeated. It
	// is less than the default slice, so that the verdict precedes the next pause.
	enoughRepeated = 20 * time.Minute
)

// offset returns what a program that counts only its remaining work has left out of c.
func (p Past) offset(c Course) float64 {
	if c.total > 0 && c.total < p.First.total && (c.bar || c.Start() <= max(1, p.First.Start())) {
		return p.First.total - c.total
	}
	return 0
}

// End returns how far the earlier attempts got.
func (p Past) End() float64 { return p.Last.End() + p.offset(p.Last) }

// Skipped returns what the attempt that continues p has left out of c, if it counts only its
// remaining work. ok is false if c measures something other than a part of the same run.
func (p Past) Skipped(c Course) (offset float64, ok bool) {
	offset = p.offset(c)
	end := p.End()
	perEpoch := p.First.repeats || p.Last.repeats || c.repeats || p.First.End() >= p.First.total
	isOtherBar := c.bar && (perEpoch || c.total > p.First.total)
	if !p.First.seen || !p.Last.seen || !c.seen || isOtherBar {
		return 0, false
	}
	if offset > end+end/10+1 {
		return 0, false
	}
	return offset, true
}

// atBeginning reports whether an attempt has shown the position at which the first one began.
func (p Past) atBeginning(c Course) bool {
	return c.seen && p.offset(c) == 0 && c.Start() <= max(p.First.Start(), p.slack())
}

// slack returns how far the first samples of two bars may differ.
func (p Past) slack() float64 {
	if p.First.bar {
		return p.End() / 5
	}
	return 0
}

// judge compares the course of an attempt that has run for elapsed with its past. It waits until
// the attempt has passed the earlier ones, or has repeated much of their work. A program may repeat
// the epoch that it saved last, or count quickly through the work that it skips.
func (p Past) judge(c Course, elapsed time.Duration) Continuation {
	offset, ok := p.Skipped(c)
	if !ok {
		return Undecided
	}
	origin := p.First.lowest[0]
	second := p.First.lowest[1]
	end := p.End()
	at := c.reached + offset
	passed := c.reached > 0 && at > end
	halfway := (origin + end) / 2
	switch {
	case !p.atBeginning(c):
	case !(end >= second+(second-origin)): // too early to tell a restart from a repeated epoch
		return Undecided
	case c.lowest[1] > max(second, p.slack()): // one early position may be that of the best epoch
		passed = passed && c.lowest[1] > halfway
	default:
		repeated := time.Duration(float64(p.Took) * min(1e3, (min(at, end)-origin)/(p.First.End()-origin)))
		if elapsed >= repeated/skipSpeedup {
			if c.reached > 0 && (at >= halfway || repeated >= enoughRepeated) {
				return StartedOver
			}
			return Undecided
		}
	}
	if passed {
		return Continued
	}
	return Undecided
}
