package history

import "math"

// Skipped returns the first missing step at each place where an evenly spaced curve has lost values
// to an interruption. A program that saves before it evaluates, or before it flushes its log, does
// not make up for them. starts holds the index of the first point of each later attempt.
func Skipped(c Curve, starts []int64) (steps []float64) {
	intervals := c.Len - 1 - int64(len(starts)) // within the attempts
	if len(starts) == 0 || intervals < 2 {
		return nil
	}
	covered := c.last().Step - c.At(0).Step
	for _, i := range starts {
		covered -= c.At(i).Step - c.At(i-1).Step
	}
	spacing := covered / float64(intervals)
	if spacing < 1 || spacing != math.Trunc(spacing) {
		return nil
	}
	for _, i := range starts {
		before := c.At(i - 1).Step
		if n := (c.At(i).Step - before) / spacing; n >= 2 && n == math.Trunc(n) {
			steps = append(steps, before+spacing)
		}
	}
	return steps
}
