package history

import (
	"math"
	"slices"
)

// extent is how much of the history the loaded save covers.
type extent struct {
	// until is the time of its last value. If exact is set, no later one belongs to it.
	until float64
	exact bool
	// resting is a time until which the program is known not to have trained on, or 0.
	resting float64
	// skipped is the result of Pair.skippedEpochs.
	skipped float64
}

// count returns the number of a curve's points that the save covers.
func (e extent) count(c Curve) int64 {
	if e.exact {
		return c.count(func(p Point) bool { return p.Wall > e.until })
	}
	if c.Len == 1 && c.At(0).Wall <= e.resting { // upTo needs an interval
		return 1
	}
	return c.upTo(e.until)
}

// withoutNextBatch excludes what is printed right after the step that ends an exact extent. File
// times lag by a tick of the kernel's clock, so that line can seem to precede the step.
func (e extent) withoutNextBatch(saved float64) extent {
	const tick = 0.01
	if e.exact {
		e.until = max(e.until-tick, (saved+e.until)/2)
	}
	return e
}

// extent returns what the save covers by times alone.
func (s Start) extent() extent {
	rest, found := restAt(s.Rests, s.Saved)
	if found && rest.Until > 0 {
		return extent{until: rest.Until, exact: true}
	}
	e := extent{until: s.Saved}
	if next, _ := slices.BinarySearch(s.Began, s.Saved); found && next < len(s.Began) {
		e.resting = s.Began[next]
	}
	return e
}

// savedUntil returns the extent of the save. A value that was logged after the save but before the
// next step measures the saved weights, and the next attempt does not log it again.
func (s Start) savedUntil(joints map[*Pair]*joint) extent {
	e := s.extent()
	latest, abandoned := math.Inf(-1), math.Inf(1)
	for _, j := range joints {
		e.skipped = max(e.skipped, j.skippedEpochs())
		if !j.complete() || !j.hasNew() || j.restarts || j.done {
			continue
		}
		if j.Keep > 0 {
			latest = max(latest, j.Before.At(j.Keep-1).Wall)
		}
		if j.Keep < j.Before.Len {
			abandoned = min(abandoned, j.Before.At(j.Keep).Wall)
		}
	}
	if e.exact {
		return e
	}
	if goesOnAtOnce := abandoned-e.until < (e.until-latest)/4; goesOnAtOnce && !math.IsInf(latest, 0) {
		e.resting = max(e.resting, abandoned)
	}
	// The series that continue show which save was loaded, which need not be the newest.
	isInconsistent := !(latest <= e.until && e.until <= abandoned)
	if isInconsistent && !math.IsInf(latest, 0) && !math.IsNaN(latest) {
		e.until = latest
	}
	return e
}
