package history

import (
	"cmp"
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
	// began is when the attempt of the save began, and nextAttempt when the next one did, or +Inf.
	began, nextAttempt float64
	// nextBatch is the time of a batch that follows the save at once, but is not part of it, or 0.
	nextBatch float64
	// batches is the number of training losses. A series about as long is logged with each batch.
	batches int64
	// skipped is the result of Pair.skippedEpochs.
	skipped float64
}

// count returns the number of the history's points that the save covers.
func (e extent) count(p *Pair) int64 {
	n := e.countByTime(p)
	hasBatches := p.Role != HeldOut && !p.Named && 2*p.Before.Len > e.batches
	if n > 0 && e.nextBatch > 0 && hasBatches && p.Before.At(n-1).Wall == e.nextBatch {
		return n - 1
	}
	return n
}

func (e extent) countByTime(p *Pair) int64 {
	c := p.Before
	if e.exact {
		return c.until(e.until)
	}
	if c.Len == 1 && c.At(0).Wall <= e.resting { // upTo needs an interval
		return 1
	}
	if n := p.After.Len; c.Len == 1 && n > 1 && p.Role.Evaluates() {
		interval := p.After.At(n-1).Wall - p.After.At(n-2).Wall
		return c.until(e.until + interval/4)
	}
	// The time before an attempt's first value includes the interruption, or is unknown.
	if n := c.until(e.until); n < c.Len && p.Role.Evaluates() && e.began > 0 {
		if isFirst := c.Len == 1 || (n > 0 && c.At(n-1).Wall < e.began); isFirst {
			return c.until(e.until + (c.At(n).Wall-e.began)/4)
		}
	}
	n := c.upTo(e.until)
	if n > 0 && n < c.Len && !p.Result && c.At(n).Step == c.At(n-1).Step && c.At(n).Wall < e.resting {
		n++ // the row of an evaluation that followed the save
	}
	return n
}

// tick is the resolution of file times, within which a later line can seem to be the earlier one.
const tick = 0.01

// withoutNextBatch excludes what is printed right after the step that ends an exact extent.
func (e extent) withoutNextBatch(saved float64) extent {
	if e.exact {
		e.until = max(e.until-tick, (saved+e.until)/2)
	}
	return e
}

// atOpening returns how many of the history's placed points stay, for a series whose first values
// in the attempt get a position. Saved values may share that position. Times are coarse, so the
// usual number of values at a position decides about the one that is next to the save.
func (e extent) atOpening(p *Pair, opening Seam, start Start) int64 {
	own := opening.Placed - opening.Skip
	hasBatches := own > 1
	if hasBatches {
		e = e.withoutNextBatch(start.Saved)
	}
	placed := p.Before.From(opening.Keep)
	at := opening.At
	from := placed.beforeStep(at.Step)
	to := placed.throughStep(at.Step)
	saved := min(e.count(p)-opening.Keep, to)
	later := p.After.From(max(opening.Placed, opening.Skip))
	var usual int64
	switch {
	case !hasBatches || later.Len == 0:
		return saved
	case later.last().Step > later.At(0).Step:
		usual = later.throughStep(later.At(0).Step)
	case from > 0:
		usual = from - placed.beforeStep(placed.At(from-1).Step)
	}
	switch exact := from + usual - own; {
	case usual < own || saved < 0:
	case exact == saved-1 && placed.At(exact).Wall > start.Saved-tick:
		return exact
	case exact == saved+1 && exact <= to && placed.At(saved).Wall <= at.Wall+resolution:
		return exact
	}
	return saved
}

// extent returns what the save covers by times alone.
func (s Start) extent() extent {
	e := extent{until: s.Saved, began: s.beganBy(s.Saved), nextAttempt: math.Inf(1)}
	next, _ := slices.BinarySearch(s.Began, s.Saved)
	if next < len(s.Began) && s.Saved > 0 {
		e.nextAttempt = s.Began[next]
	}
	switch rest, found := restAt(s.Rests, s.Saved); {
	case found && rest.Until > 0:
		e.until = rest.Until
		e.exact = true
	case found && next < len(s.Began):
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
		if !j.complete() || !j.hasNew() || j.restarts || j.done || j.trained {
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

// within returns the extent for one log, which includes all that precedes a saved evaluation.
//
// A loss that follows the save at once is that of the saved epoch or of the next batch. It is the
// latter if the attempt logs it again, or if the losses around the interruption would otherwise be
// one more than usual between two evaluations or epochs.
func (e extent) within(log []*Pair) extent {
	if e.exact {
		return e
	}
	byTime := e
	for _, p := range log {
		if n := byTime.count(p); n > 0 && p.Role == HeldOut {
			e.until = max(e.until, p.Before.At(n-1).Wall)
		}
	}
	loss := trainingOf(log)
	n := e.count(loss)
	hasRested := e.resting == e.nextAttempt // the hooks saw no step after the save
	if n == 0 || hasRested || loss.After.Len == 0 || loss.Before.At(n-1).Wall < byTime.until-tick {
		return e
	}
	isOneTooMany := func(marks *Pair) bool {
		if isMark := marks.Named || marks.Role.Evaluates(); !isMark || marks.After.Len == 0 {
			return false
		}
		saved := e.count(marks)
		loss, marks := inOrder(loss, marks)
		var earlier int64
		if saved > 0 {
			earlier = loss.Before.until(marks.Before.At(saved - 1).Wall)
		}
		usual := cmp.Or(loss.Before.between(marks.Before, 0), loss.After.between(marks.After, 0), earlier)
		around := n - earlier + loss.After.until(marks.After.At(0).Wall)
		return usual > 1 && around == usual+1
	}
	doubtful := loss.Before.At(n - 1)
	if doubtful.Value == loss.After.At(0).Value || slices.ContainsFunc(log, isOneTooMany) {
		e.nextBatch = doubtful.Wall
		e.batches = loss.Before.Len
	}
	return e
}
