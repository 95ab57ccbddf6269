package history

import (
	"math"
	"slices"
)

// Skipped returns the first missing step at each place where an evenly spaced curve has lost values
// to an interruption. A program that saves before it evaluates, or before it flushes its log, does
// not make up for them. starts holds the index of the first point of each later attempt.
func Skipped(c Curve, starts []int64) (steps []float64) {
	intervals := c.Len - 1 - int64(len(starts)) // within the attempts
	if len(starts) == 0 || intervals < 2 {
		return nil
	}
	intervalTo := func(i int64) float64 { return c.At(i).Step - c.At(i-1).Step }
	covered := c.last().Step - c.At(0).Step
	for _, i := range starts {
		covered -= intervalTo(i)
	}
	for _, i := range starts {
		// A first or final evaluation may be closer to its neighbor than the others are.
		var spacing float64
		for j := max(1, i-sampled); j < min(c.Len, i+sampled); j++ {
			if !slices.Contains(starts, j) {
				spacing = max(spacing, intervalTo(j))
			}
		}
		jumpsElsewhere := covered > spacing*float64(intervals)
		if spacing < 1 || jumpsElsewhere {
			continue
		}
		if n := intervalTo(i) / spacing; n >= 2 && n == math.Trunc(n) {
			steps = append(steps, c.At(i-1).Step+spacing)
		}
	}
	return steps
}

// Jumps returns the points that follow an unusually long interval, for an evenly spaced curve that
// does not show where its attempts began. It returns nil if the interruptions cannot explain them.
func Jumps(c Curve, interruptions int) (starts []int64) {
	if c.Len < 2 {
		return nil
	}
	intervals := make([]float64, c.Len-1)
	for i := range c.Len - 1 {
		intervals[i] = c.At(i+1).Step - c.At(i).Step
	}
	usual := slices.Sorted(slices.Values(intervals))[len(intervals)/2]
	for i := range c.Len - 1 {
		if intervals[i] >= 2*usual {
			starts = append(starts, i+1)
		}
	}
	if len(starts) > interruptions {
		return nil
	}
	return starts
}

// SkippedLast returns the step of the evaluation that should have ended a series, if the save has
// that much further training and the attempt has not added any value.
func (s Seam) SkippedLast(p Pair, all []Pair, start Start) (step float64, found bool) {
	if s.Keep < p.Before.Len || s.Skip < p.After.Len || p.Before.Len-p.UnplacedBefore < 2 {
		return 0, false
	}
	last := p.Before.last()
	usual := start.shortestInterval(p.Before)
	// After a longer silence, the program has probably gone on to another stage.
	intervals := start.silenceSince(last.Wall) / usual.Wall
	if isDue := trainingShare < intervals && intervals < 1+trainingShare; !isDue || usual.Step != p.Before.gap() {
		return 0, false
	}
	// The training may also have ended before the next evaluation was due.
	fallsShort := func(o Pair) bool {
		isProgress := o.Named || (o.Role == TrainingLoss && o.Log == p.Log)
		perInterval := o.Before.between(p.Before, 0)
		done := start.extent().count(&o) - o.Before.until(last.Wall)
		return isProgress && perInterval > 1 && done < perInterval-perInterval/10
	}
	return last.Step + p.Before.gap(), !slices.ContainsFunc(all, fallsShort)
}

// jitter is the time, in seconds, below which missing values are not suspected.
const jitter = 10

// LacksBeginning reports whether the history has nothing of a series' file, although it had worked
// long enough for a value. All of the file was then probably still in a buffer.
func (s Seam) LacksBeginning(p Pair, all []Pair, start Start) bool {
	p.After = p.After.From(s.Skip)
	hasLog := func(o Pair) bool { return o.Before.Len > 0 && o.Log == p.Log }
	if p.Before.Len > 0 || p.After.Len < 2 || slices.ContainsFunc(all, hasLog) {
		return false
	}
	// A table that is written at the end may have the whole history.
	beginsEarly := p.RowsAfter == "" && p.After.At(0).Step <= p.After.gap()
	if beginsEarly && slices.ContainsFunc(all, goesOn) {
		return false
	}
	const margin = 1.5 // for the program's startup
	began := start.beganBy(start.Saved)
	return began > 0 && start.Saved-began > max(jitter, margin*start.meanInterval(p.After))
}

// HidesGap reports whether a series without a lasting counter ends a whole interval before the
// save. Its last values were then probably still in a buffer, and its steps cannot show that.
func (s Seam) HidesGap(p Pair, all []Pair, start Start) bool {
	if s.Skip > 0 || s.Keep == 0 || s.Keep < p.Before.Len {
		return false
	}
	last := p.Before.last().Wall
	interval := last - p.Before.At(max(0, s.Keep-2)).Wall
	if interval == 0 { // one value is left, or the last ones were written together
		interval = max(start.meanInterval(p.Before), start.meanInterval(p.After))
	}
	isRenumbered := p.RowsBefore != "" || s.Steps != 0
	silence := start.silenceSince(last)
	wasFlushed := func(o Pair) bool {
		return o.Log == p.Log && o.Before.Len > 0 && o.Before.last().Wall > start.Saved-resolution
	}
	return isRenumbered && interval > 0 && silence > max(jitter, 0.95*interval) && !slices.ContainsFunc(all, wasFlushed)
}

// meanInterval returns the time per value in the last attempt of a curve.
func (s Start) meanInterval(c Curve) float64 {
	if c.Len == 0 {
		return 0
	}
	began := s.beganBy(c.last().Wall)
	earlier := c.count(func(p Point) bool { return p.Wall >= began })
	return (c.last().Wall - began) / float64(c.Len-earlier)
}
