package search

import (
	"math"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
)

// Values are drawn and modeled in the unit interval [0, 1]. This file maps between that interval
// and a range.

// ends returns the interval that the unit interval maps to. Half a step is added on each side, so
// that the endpoints are as likely as their neighbors.
func ends(r *fsm.Range) (low, high float64) {
	low = r.Min
	high = r.Max
	if r.Step > 0 {
		low = r.Min - r.Step/2
		high = valueAt(r, r.Size()-1) + r.Step/2
	}
	if r.Log {
		return math.Log(max(low, r.Min/2)), math.Log(high)
	}
	return low, high
}

// toUnit maps a number in a range to the unit interval.
func toUnit(r *fsm.Range, x float64) float64 {
	low, high := ends(r)
	if r.Log {
		x = math.Log(x)
	}
	if high <= low { // the bounds differ only in their last digits
		return 0.5
	}
	return min(1, max(0, (x-low)/(high-low)))
}

// fromUnit maps a point in the unit interval to a value in the range. A fraction is rounded to the
// digits that matter, since it appears in names and tables.
func fromUnit(r *fsm.Range, u float64) float64 {
	if len(r.Choices) > 0 {
		return min(math.Floor(u*r.Size()), r.Size()-1)
	}
	low, high := ends(r)
	x := low + u*(high-low)
	resolution := (high - low) / 300
	if r.Log {
		x = math.Exp(x)
		resolution *= x
	}
	if r.Step > 0 {
		return valueAt(r, min(max(0, indexOf(r, x)), r.Size()-1))
	}
	digits := math.Floor(math.Log10(math.Abs(x))) - math.Floor(math.Log10(resolution)) + 1
	if digits < 17 { // false for NaN
		x = rounded(x, int(max(1, digits)))
	}
	return min(max(r.Min, x), r.Max)
}

// indexOf returns the index of the step nearest to a value, or the index of a choice.
func indexOf(r *fsm.Range, x float64) float64 {
	if len(r.Choices) > 0 {
		return x
	}
	return math.Round((x - r.Min) / r.Step)
}

// valueAt is the inverse of indexOf.
func valueAt(r *fsm.Range, index float64) float64 {
	if len(r.Choices) > 0 {
		return index
	}
	x := r.Min + index*r.Step
	if !r.Integer {
		// Without rounding, three steps of 0.1 yield 0.30000000000000004, and three from -0.3 do
		// not yield 0.
		decimals := 14 - int(math.Floor(math.Log10(max(math.Abs(r.Min), math.Abs(r.Max)))))
		// FormatFloat's output always parses.
		x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'f', max(0, decimals), 64), 64)
	}
	if x == 0 {
		return min(max(r.Min, 0), r.Max) // avoid -0
	}
	return min(max(r.Min, x), r.Max)
}

func rounded(x float64, digits int) float64 {
	// FormatFloat's output always parses.
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', digits, 64), 64)
	return x
}
