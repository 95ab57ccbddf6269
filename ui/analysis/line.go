package analysis

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// line is the axis of a numeric setting: its scale and the values that are valid on it.
type line struct {
	tried                   []float64 // ascending, at least two
	log, integer, powersOf2 bool
}

func newLine(tried []float64) line {
	l := line{tried: tried, log: logarithmic(tried), integer: whole(tried)}
	l.powersOf2 = l.integer && tried[len(tried)-1] >= 8 && !slices.ContainsFunc(tried, func(v float64) bool {
		fraction, _ := math.Frexp(v)
		return fraction != 0.5
	})
	l.log = l.log || l.powersOf2
	return l
}

// logarithmic reports whether ascending values are spaced more evenly on a logarithmic axis. A zero
// means "off" and is ignored.
func logarithmic(values []float64) bool {
	if len(values) > 0 && values[0] == 0 {
		values = values[1:]
	}
	if len(values) < 2 || values[0] <= 0 || values[len(values)-1] < 3.9*values[0] {
		return false
	}
	if len(values) == 2 {
		return true
	}
	return unevenness(values, math.Log) < unevenness(values, func(v float64) float64 { return v })
}

// unevenness returns the largest deviation of ascending values from even spacing on a scale, as a
// fraction of their range.
func unevenness(values []float64, scale func(float64) float64) (worst float64) {
	first, last := scale(values[0]), scale(values[len(values)-1])
	for i, v := range values {
		worst = max(worst, math.Abs((scale(v)-first)/(last-first)-float64(i)/float64(len(values)-1)))
	}
	return worst
}

// regular reports whether the values look hand-picked: none has more than three significant digits,
// and most have two.
func (l line) regular() bool {
	long := 0
	for _, v := range l.tried {
		if significant(v, 3) != v {
			return false
		}
		if significant(v, 2) != v {
			long++
		}
	}
	return 2*long <= len(l.tried)
}

// between returns the value at a fraction of the way from a to b. Fractions outside 0 to 1
// extrapolate.
func (l line) between(a, b, share float64) float64 {
	if l.log && a > 0 && b > 0 {
		return math.Pow(a, 1-share) * math.Pow(b, share)
	}
	return a + share*(b-a)
}

// nearGridPoint returns values between the best point of a grid and its neighbors, or beyond it on
// a side that has no neighbor.
func (l line) nearGridPoint(at int, alone bool) (values []float64, edge string) {
	best := l.tried[at]
	shares := []float64{0.5}
	if alone {
		shares = []float64{1.0 / 3, 2.0 / 3}
	}
	for _, side := range []int{-1, 1} {
		if n := at + side; n >= 0 && n < len(l.tried) {
			inner := shares
			if (at == 0 || at == len(l.tried)-1) && best != 0 {
				inner = []float64{0.5}
			}
			for _, share := range inner {
				values = append(values, l.towards(best, l.tried[n], share))
			}
		} else if beyond := l.beyond(best, l.tried[at-side]); len(beyond) > 0 {
			values = append(values, beyond...)
			edge = edgeName(side)
		}
	}
	values = slices.DeleteFunc(l.tidied(values, best), func(v float64) bool { return v != best && slices.Contains(l.tried, v) })
	return values, edge
}

// towards is like between, but on a logarithmic axis it treats zero as a hundredth of the other
// value.
func (l line) towards(a, b, share float64) float64 {
	switch {
	case l.log && a == 0:
		a = b / 100
	case l.log && b == 0:
		b = a / 100
	}
	return l.between(a, b, share)
}

// inRegion returns evenly spaced values from low to high, and values beyond the tried range if the
// best is in the outer twentieth of that range.
func (l line) inRegion(best, low, high float64, alone bool) (values []float64, edge string) {
	first, last := l.tried[0], l.tried[len(l.tried)-1]
	var beyond []float64
	switch {
	case best <= l.between(first, last, 0.05):
		beyond = l.beyond(first, l.between(first, last, 0.15))
		edge = edgeName(-1)
	case best >= l.between(first, last, 0.95):
		beyond = l.beyond(last, l.between(first, last, 0.85))
		edge = edgeName(1)
	}
	switch {
	case len(beyond) > 0 && beyond[0] < best:
		values = append(beyond, l.between(best, high, 0.5))
	case len(beyond) > 0:
		values = append(beyond, l.between(best, low, 0.5))
	case alone:
		values = []float64{low, l.between(best, low, 0.5), l.between(best, high, 0.5), high}
		edge = ""
	default:
		values = []float64{l.between(best, low, 0.5), l.between(best, high, 0.5)}
		edge = ""
	}
	return l.tidied(values, l.tidy(best, 2)), edge
}

// beyond returns up to two steps past the last value, each as large as the step from inner to last.
// It does not cross 0, or 1 if the setting looks like a probability or a momentum.
func (l line) beyond(last, inner float64) (values []float64) {
	fraction := l.tried[0] >= 0 && l.tried[len(l.tried)-1] <= 1 && !l.log
	stopsAtZero := last == 0 && l.tried[0] == 0
	stopsAtOne := last == 1 && (fraction || (l.integer && inner > 1))
	if stopsAtZero || stopsAtOne {
		return nil
	}
	before := last
	for step := 2.0; step <= 3; step++ {
		v := l.between(inner, last, step)
		switch {
		case l.tried[0] >= 0 && v <= 1e-9*last:
			v = before / 2
		case fraction && v >= 1-1e-9:
			v = (before + 1) / 2
		}
		if !(math.Abs(v) < 1e100) {
			break
		}
		if l.integer && l.tried[0] > 0 {
			v = max(v, 1)
		}
		values = append(values, v)
		before = v
	}
	return values
}

func edgeName(side int) string {
	if side < 0 {
		return "low"
	}
	return "high"
}

// tidied rounds values to the fewest digits that keep them distinct, and returns them sorted
// together with the best value, without near-duplicates.
func (l line) tidied(values []float64, best float64) (out []float64) {
	for digits := 2; digits <= 6; digits++ {
		out = []float64{best}
		moved := false
		for _, v := range values {
			short := l.tidy(v, digits)
			out = append(out, short)
			isTooCoarse := math.Abs(short-v) > math.Abs(v-best)/4 && math.Abs(v-best) > math.Abs(best)/1000
			moved = moved || isTooCoarse || (v < 1 && short == 1)
		}
		if !moved {
			break
		}
	}
	slices.SortStableFunc(out, func(a, b float64) int { return cmp.Compare(math.Abs(a-best), math.Abs(b-best)) })
	var kept []float64
	for _, v := range out {
		if !slices.ContainsFunc(kept, func(other float64) bool { return l.near(min(v, other), max(v, other)) }) {
			kept = append(kept, v)
		}
	}
	slices.Sort(kept)
	return kept
}

// near reports whether a <= b are too close to be worth a run each: within a tenth of their size
// or, as for a momentum, of their distance from 1. Integers must also be close for the tried range.
func (l line) near(a, b float64) bool {
	size := max(math.Abs(a), math.Abs(b))
	if l.integer {
		size = min(size, l.tried[len(l.tried)-1]-l.tried[0])
	} else if a > 0 && b <= 1 {
		size = min(size, 1-a)
	}
	return a == b || b-a < size/10
}

func (l line) tidy(v float64, digits int) float64 {
	switch {
	case l.powersOf2:
		return math.Exp2(math.Round(math.Log2(v)))
	case l.integer:
		return math.Round(significant(v, max(digits, 3)))
	}
	return significant(v, digits)
}

func significant(v float64, digits int) float64 {
	// Parses any output of FormatFloat.
	short, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', digits-1, 64), 64)
	return short
}
