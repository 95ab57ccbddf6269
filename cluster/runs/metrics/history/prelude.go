package history

import (
	"cmp"
	"math"
	"slices"
)

// This file finds the scores that a process logs before it trains, if they have no position that
// shows it. The hooks' record of the first step decides. Without it, such a score is recognized by
// coming before the training losses, or much sooner than the time, that usually precede one.

// launch is the beginning of a score's series in one process.
type launch struct {
	cadence
	role           Role
	scores, losses Curve
	unplaced       int64
	began          float64
	firstStep      float64 // 0 if unknown, and +Inf if there was none
	saved          float64 // the latest score of the save, or NaN
	due            float64 // see cadence.dueAfter
}

// launchesOf returns the beginning of a score in the history and in the attempt.
func launchesOf(p, loss *Pair, log []*Pair, start Start) (first, own launch) {
	before, after := p.placed()
	first = launch{cadence: cadenceOf(p, loss, log, start), role: p.Role, saved: math.NaN(), due: 1}
	own = first
	first.scores = p.Before
	first.losses = loss.Before
	first.unplaced = p.Before.Len - before.Len
	if p.Before.Len > 0 {
		first.began = start.beganBy(p.Before.At(0).Wall)
		first.firstStep = start.FirstSteps[first.began]
	}

	own.scores = p.After
	own.losses = loss.After
	own.unplaced = p.After.Len - after.Len
	own.began = start.began()
	own.firstStep = start.firstStep()
	hasHooks := slices.ContainsFunc(start.Began, func(t float64) bool { return start.FirstSteps[t] > 0 })
	if isIdle := loss.After.Len == 0 && p.After.Len <= MaxStartup; isIdle && hasHooks {
		own.firstStep = cmp.Or(own.firstStep, math.Inf(1))
	}
	if n := start.extent().count(p); n > 0 {
		latest := p.Before.At(n - 1)
		own.saved = latest.Value
		own.due = own.dueAfter(latest.Wall, loss.Before, start)
	}
	return first, own
}

// precedesTraining reports whether the process had not trained when it logged its i-th score.
func (l *launch) precedesTraining(i int64) bool {
	at := l.scores.At(i).Wall
	mayBeBatch := l.role != HeldOut && l.losses.until(at) > 0 // which is logged before its step
	switch {
	case math.IsNaN(at), l.firstStep > 0 && at > l.firstStep+2*resolution:
		return false
	case at <= l.firstStep && !mayBeBatch:
		return true
	case l.hasLosses:
		return l.losses.until(at+l.slack) == 0 || l.accompaniesFirstBatch(i)
	}
	return at-l.began < cmp.Or(l.due*l.seconds, l.seconds, l.atLeast)/2
}

// accompaniesFirstBatch reports whether a score was followed at once by the first of several losses
// that precede the next score. The schedule may change, so their number alone is not enough.
func (l *launch) accompaniesFirstBatch(i int64) bool {
	score := l.scores.At(i)
	dueLosses := math.Round(l.due * float64(l.cadence.losses))
	switch {
	case l.losses.At(0).Wall < score.Wall, dueLosses < 2:
		return false
	case score.Value == l.saved:
		return true
	case dueLosses < 3, l.losses.Len < 2, l.losses.until(score.Wall+l.slack) > 1:
		return false
	}
	return i+1 == l.scores.Len || l.losses.At(1).Wall+l.slack < l.scores.At(i+1).Wall
}

// prelude is what a process logs before it trains. One series reveals it for all of them.
type prelude struct {
	until  float64
	scores int64   // of one series, at most
	rows   []Point // those that were removed
}

// extend includes the scores of a launch that precede the training.
func (x *prelude) extend(l *launch) {
	for i := range min(l.unplaced, MaxStartup) {
		if l.precedesTraining(i) {
			x.until = max(x.until, l.scores.At(i).Wall)
			x.scores = max(x.scores, i+1)
		}
	}
}

func (x *prelude) count(l *launch) int64 { return min(x.scores, l.unplaced, l.scores.until(x.until)) }

// note records the rows of a curve's first n points.
func (x *prelude) note(c Curve, n int64) {
	for i := range n {
		x.rows = append(x.rows, c.At(i))
	}
}

// begins reports whether the first point of a curve is in a noted row.
func (x *prelude) begins(c Curve) bool {
	return c.Len > 0 && slices.ContainsFunc(x.rows, func(row Point) bool {
		return c.At(0).Step == row.Step && c.At(0).Wall == row.Wall
	})
}

// dropPreludes removes the preludes from a log, and counts them in the seams: the history's stays.
func dropPreludes(log []*Pair, start Start, seamOf map[*Pair]*Seam) {
	type score struct {
		*Pair
		first, own launch
	}
	if isRewritten(log, start) {
		return
	}
	var scores []*score
	var old, own prelude
	loss := trainingOf(log)
	for _, p := range log {
		if _, after := p.placed(); p.Role.Evaluates() && after.Len < p.After.Len {
			s := &score{Pair: p}
			s.first, s.own = launchesOf(p, loss, log, start)
			old.extend(&s.first)
			own.extend(&s.own)
			scores = append(scores, s)
		}
	}
	hasTrained := start.firstStep() > 0 || loss.After.Len > 0 ||
		slices.ContainsFunc(scores, func(s *score) bool { return s.After.Len > own.count(&s.own) })
	wasEvaluated := slices.ContainsFunc(scores, func(s *score) bool { return s.Before.Len > 0 && s.own.due > 0 })
	for _, s := range scores {
		n := own.count(&s.own)
		kept := old.count(&s.first)
		if n == 0 {
			continue
		}
		countedRows := s.first.unplaced == s.Before.Len
		countsRows := countedRows && s.own.unplaced == s.After.Len
		fillsGap := countsRows && !wasEvaluated && start.extent().count(s.Pair) > kept
		mayBeFinalTest := !hasTrained && !start.Superseded && s.After.At(n-1).Value != s.own.saved
		if fillsGap || mayBeFinalTest {
			n--
		}
		own.note(s.After, n)
		s.dropAfter(n, seamOf[s.Pair])
		if n > 0 && countedRows { // so that both beginnings can be compared
			old.note(s.Before, kept)
			s.dropBefore(kept, seamOf[s.Pair])
		}
	}
	for _, p := range log { // the rest of those rows, such as their epoch
		if p.Role == Other && p.RowsAfter != "" && own.begins(p.After) {
			p.dropAfter(1, seamOf[p])
		}
		if p.Role == Other && p.RowsBefore != "" && old.begins(p.Before) {
			p.dropBefore(1, seamOf[p])
		}
	}
}

// isRewritten reports whether a file may begin with a copy of the history. A single equal score
// does not show that, since it may be that of the loaded weights.
func isRewritten(log []*Pair, start Start) bool {
	repeatsMore := func(p *Pair) bool {
		i := int64(1)
		if p.Role == TrainingLoss {
			i = 0
		}
		return p.Result && i < min(p.Before.Len, p.After.Len) && p.Before.At(i).Value == p.After.At(i).Value
	}
	return !log[0].Printed && repeatsStart(log, start) && slices.ContainsFunc(log, repeatsMore)
}

// dropBefore removes the first values of the history.
func (p *Pair) dropBefore(n int64, seam *Seam) {
	seam.Keep += n
	p.Before = p.Before.From(n)
	p.UnplacedBefore = max(0, p.UnplacedBefore-n)
	if p.Before.Len == 0 {
		p.RowsBefore = ""
	}
}

// dropAfter removes the first values of the attempt.
func (p *Pair) dropAfter(n int64, seam *Seam) {
	seam.Skip += n
	p.After = p.After.From(n)
	p.UnplacedAfter = max(0, p.UnplacedAfter-n)
	if p.After.Len == 0 {
		p.RowsAfter = ""
	}
}
