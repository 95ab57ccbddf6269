package history

import (
	"cmp"
	"math"
	"slices"
)

// This file handles the values that an attempt prints before its first position. They either
// measure the loaded weights, or belong to an epoch that the program names only when it is over.
// The text is the same in both cases, so times decide.

// MaxStartup is how often a program evaluates before it trains.
const MaxStartup = 2

// placed returns the parts of the curves that have positions.
func (p *Pair) placed() (before, after Curve) {
	if p.RowsBefore == "" {
		before = p.Before.From(p.UnplacedBefore)
	}
	if p.RowsAfter == "" {
		after = p.After.From(p.UnplacedAfter)
	}
	return before, after
}

// opensWithBatches reports whether the attempt has too many unplaced values for evaluations.
func (p *Pair) opensWithBatches() bool {
	_, after := p.placed()
	return p.Before.Len > 0 && p.After.Len-after.Len > MaxStartup
}

// opening describes the start of a log in an attempt.
type opening struct {
	// at is the last position that an undisturbed run would have printed by then.
	at Point
	// trained is set if the attempt has trained before its last unplaced value.
	trained bool
	// hadPositions is set if the history has printed any.
	hadPositions bool
}

func openingOf(log []*Pair, start Start) opening {
	marks := positionsOf(log)
	before, after := marks.placed()
	o := opening{hadPositions: before.Len > 0}
	if !o.hadPositions {
		return o
	}
	lastValue := math.Inf(-1)
	hasLoss := false
	for _, p := range log {
		if _, rest := p.placed(); rest.Len < p.After.Len {
			lastValue = max(lastValue, p.After.At(p.After.Len-rest.Len-1).Wall)
			hasLoss = hasLoss || p.Role == TrainingLoss
		}
	}
	o.trained = start.firstStep() > 0 && lastValue > start.firstStep()+resolution
	hasBatches := slices.ContainsFunc(log, (*Pair).opensWithBatches)
	if after.Len == 0 {
		o.at = before.At(max(0, before.upTo(start.Saved)-1))
		o.trained = o.trained || hasBatches || hasLoss
		return o
	}
	next := after.At(0)
	passed := before.beforeStep(next.Step)
	if passed == 0 {
		return opening{hadPositions: true}
	}
	old, own := start.shortestInterval(before), start.shortestInterval(after)
	sinceStart := Point{Step: next.Step - before.At(passed-1).Step, Wall: next.Wall - start.beganBy(next.Wall)}
	old, own = cmp.Or(old, own, sinceStart), cmp.Or(own, old, sinceStart)
	o.at = before.At(passed - 1)
	savedAt := o.at.Step + old.Step*max(0, start.Saved-o.at.Wall)/old.Wall
	measuredAt := next.Step - own.Step*(next.Wall-lastValue)/own.Wall
	margin := own.Step / 2
	if hasBatches { // the save may lie within that epoch
		margin = own.Step / 10
	}
	o.trained = lastValue <= next.Wall && (o.trained || measuredAt-savedAt > margin)
	if !marks.Named {
		return o
	}
	o.at.Epoch = max(o.at.Epoch, next.Epoch-own.Step) // the interruption may have cost that line
	o.at.Step = stepOfEpoch(log, o.at.Epoch)
	return o
}

// positionsOf returns the epochs that a log names, or else the series with the most positions.
func positionsOf(log []*Pair) *Pair {
	densest := log[0]
	most := int64(0)
	for _, p := range log {
		if p.Named {
			return p
		}
		if before, after := p.placed(); before.Len+after.Len > most {
			densest = p
			most = before.Len + after.Len
		}
	}
	return densest
}

// stepOfEpoch returns the history's last step in an epoch.
func stepOfEpoch(log []*Pair, epoch float64) float64 {
	step := epoch
	for _, p := range log {
		before, _ := p.placed()
		if n := before.count(func(q Point) bool { return q.Epoch > epoch }); n > 0 {
			step = max(step, before.At(n-1).Step)
		}
	}
	return step
}

// beganBy returns the start of the attempt that was running at a time.
func (s Start) beganBy(wall float64) (began float64) {
	for _, t := range s.Began {
		if t <= wall {
			began = max(began, t)
		}
	}
	return began
}

// shortestInterval returns the steps and the time between two of the last points, or zero.
func (s Start) shortestInterval(c Curve) (shortest Point) {
	for i := max(1, c.Len-sampled); i < c.Len; i++ {
		d := Point{Step: c.At(i).Step - c.At(i-1).Step, Wall: c.At(i).Wall - c.At(i-1).Wall}
		isShorter := shortest.Wall == 0 || d.Wall < shortest.Wall
		isInterrupted := s.beganBy(c.At(i).Wall) > c.At(i-1).Wall
		if d.Step > 0 && d.Wall > 0 && isShorter && !isInterrupted {
			shortest = d
		}
	}
	return shortest
}

// settleUnplaced assigns a position to the attempt's unplaced values if they are new, and otherwise
// removes them. It also removes those of the history.
func (p *Pair) settleUnplaced(o opening, seam *Seam) {
	before, after := p.placed()
	old := p.Before.Len - before.Len
	own := p.After.Len - after.Len
	isFirstOfSeries := p.Before.Len == 0 && o.trained
	hadUnplaced := own > 0 || seam.Skip > 0
	isBetweenPositions := p.UnplacedBefore > 0 || p.UnplacedAfter > 0 || (before.Len+after.Len > 0 && hadUnplaced)
	if !o.hadPositions && own > 0 { // they continue the history's rows
		if after.Len > 0 && p.RowsBefore != "" {
			seam.Rows = seam.Skip + own
			p.RowsAfter = p.RowsBefore
			p.UnplacedAfter = 0
		}
		return
	}
	if !isBetweenPositions && !isFirstOfSeries && !p.Named {
		return
	}
	p.trained = o.trained
	p.Before = before
	p.RowsBefore, p.RowsAfter = "", ""
	p.UnplacedBefore, p.UnplacedAfter = 0, 0
	seam.Keep += old
	if !o.trained {
		p.dropAfter(own, seam)
	} else if own > 0 {
		p.After = p.After.withPosition(own, o.at)
		seam.Placed = seam.Skip + own
		seam.At = o.at
	}
}

// withPosition returns the curve with its first n points at a position.
func (c Curve) withPosition(n int64, at Point) Curve {
	return Curve{c.Len, func(i int64) Point {
		p := c.At(i)
		if i < n {
			p.Step = at.Step
			p.Epoch = at.Epoch
		}
		return p
	}}
}
