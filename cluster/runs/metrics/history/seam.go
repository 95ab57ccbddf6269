package history

import (
	"cmp"
	"math"
	"slices"
)

// Seam says how a series of the history goes on in the next attempt.
type Seam struct {
	// Keep is the number of the history's points that the attempt builds on. It abandons the rest.
	Keep int64
	// Skip is the number of the attempt's first points that are not new.
	Skip int64
	// Steps and Epochs are added to the attempt's positions, if its program counts them again.
	Steps, Epochs float64
	// Placed is the number of the attempt's first points that had no position, and get that of At.
	Placed int64
	At     Point
	// Rows is the number of the attempt's first points that continue the history's rows, if it
	// goes on to name positions. Only they are shifted.
	Rows int64
}

// Rewinds reports whether a seam abandons values from before an observed save, because the program
// counts on from an earlier position than it had saved. Repeating just the saved epoch is common.
func (s Seam) Rewinds(p Pair, start Start) bool {
	_, isObserved := restAt(start.Rests, start.Saved)
	isRewritten := s.Skip == s.Keep
	if !isObserved || isRewritten || s.Keep+1 >= p.Before.Len {
		return false
	}
	first, second := p.Before.At(s.Keep), p.Before.At(s.Keep+1)
	return second.Wall < start.Saved && second.Step > first.Step && second.Epoch != first.Epoch
}

// joint is a series whose seam is being determined.
type joint struct {
	*Pair
	Seam
	next     Point // the attempt's first new point, if it has one
	restarts bool  // its steps do not continue those of the history
	done     bool
}

func (j *joint) hasNew() bool { return j.After.Len > j.Skip }

// Join returns the seam of each series, for an attempt that continues the history.
func Join(all []Pair, start Start) []Seam {
	pairs, startup := withoutStartup(all, start)
	for i, seam := range startup {
		if seam.Rows > 0 { // the rest has positions
			pairs[i].After.Len = seam.Rows - seam.Skip
		}
	}
	joints := map[*Pair]*joint{}
	for _, log := range byLog(pairs) {
		for _, j := range newJoints(log, start) {
			joints[j.Pair] = j
		}
	}
	saved := start.savedUntil(joints)
	covered := map[*Pair]extent{}
	whole := slices.Clone(pairs) // with all of the history
	for i := range whole {
		whole[i].Before = all[i].Before
	}
	wholeLogs := byLog(whole)
	for k, log := range byLog(pairs) {
		list := make([]*joint, len(log))
		saved := saved.within(wholeLogs[k])
		for i, p := range log {
			list[i] = joints[p]
			covered[p] = saved
		}
		joinLog(list, saved)
		placeFinals(list, start)
	}
	seams := make([]Seam, len(pairs))
	for i := range pairs {
		seam := joints[&pairs[i]].Seam
		if pairs[i].trained {
			shared := covered[&pairs[i]].atOpening(&all[i], startup[i], start)
			seam.Keep = max(seam.Keep, shared)
		}
		seam.Keep += startup[i].Keep
		seam.Skip += startup[i].Skip
		seam.Placed = startup[i].Placed
		seam.At = startup[i].At
		seam.Rows = startup[i].Rows
		seams[i] = seam
	}
	closeRows(all, pairs, seams, startup)
	if start.Superseded {
		replaceOnlyEpoch(all, seams)
	}
	return seams
}

// replaceOnlyEpoch handles an attempt that has named the history's only epoch again, and added no
// value. It has probably started over, and counting on would misplace the next attempt.
func replaceOnlyEpoch(pairs []Pair, seams []Seam) {
	for i, p := range pairs {
		if p.Result && p.After.Len > seams[i].Skip {
			return
		}
	}
	for i, p := range pairs {
		if p.Named && p.Before.Len == 1 && p.After.Len == 1 && seams[i].Steps > 0 {
			seams[i] = Seam{}
		}
	}
}

// newJoints finds the first new point of each series of a log, and whether its steps continue.
func newJoints(log []*Pair, start Start) []*joint {
	rewritten := repeatsStart(log, start)
	list := make([]*joint, len(log))
	for i, p := range log {
		j := &joint{Pair: p, Keep: p.Before.Len}
		list[i] = j
		switch {
		case !p.complete():
			continue
		case rewritten:
			// The history's points are preferred, because they have the true times.
			saved := min(p.Before.upTo(start.Saved), p.After.Len)
			for j.Skip < saved && same(p.Before.At(j.Skip), p.After.At(j.Skip)) {
				j.Skip++
			}
			j.Keep = j.Skip
			j.done = true
			continue
		case p.RowsAfter != "" && p.RowsBefore == "": // printed before any position
			j.Skip = p.After.Len
			continue
		}
		j.Skip = p.startup()
		j.next = p.After.At(j.Skip)
		wasPlaced := p.trained && j.next.Step >= p.Before.At(0).Step // by settleUnplaced
		j.restarts = !wasPlaced && !p.stepsContinue(j.next)
		if !j.restarts {
			j.Keep = j.beforeNext(0, 0)
			if j.keepsUnsavedBatch(start) {
				j.Keep--
			}
			// Steps may count from the start of each epoch.
			j.restarts = (p.epochsContinue(j.next) && j.Keep < j.beforeEpoch()) || j.continuesShifted(start)
		}
	}
	return list
}

func same(a, b Point) bool {
	return a.Step == b.Step && (a.Value == b.Value || (math.IsNaN(a.Value) && math.IsNaN(b.Value)))
}

// keepsUnsavedBatch reports whether the last kept point was trained after the save, and only has a
// step that the attempt does not print. That happens if a program prints by the clock.
func (j *joint) keepsUnsavedBatch(start Start) bool {
	if j.Keep == 0 || !j.Printed || j.Named || j.trained || j.Role == HeldOut {
		return false
	}
	last := j.Before.At(j.Keep - 1)
	saved := start.extent()
	isTrainedAgain := saved.exact || (last.Epoch == j.next.Epoch && !j.Role.Evaluates())
	return isTrainedAgain && last.Wall > saved.until+2*resolution
}

// continuesShifted reports whether the attempt continues the count that an earlier one started
// again, rather than that of the whole history.
func (j *joint) continuesShifted(start Start) bool {
	saved := j.Before.upTo(start.Saved)
	shifted := j.Before.beforeStep(j.next.Step + j.Shift)
	return j.Shift > 0 && saved-j.Keep > max(saved-shifted, shifted-saved)
}

// beforeNext returns the number of the history's points before the first new one, once that has
// been shifted.
func (j *joint) beforeNext(steps, epochs float64) int64 {
	return j.Before.before(Point{Step: j.next.Step + steps, Epoch: j.next.Epoch + epochs})
}

// keptWith returns the number of the history's points that stay if lead abandons its own from a
// step.
func (j *joint) keptWith(lead *joint, step float64) int64 {
	if j.RowsBefore == "" && lead.Keep < lead.Before.Len && lead.Before.At(lead.Keep).Step == step {
		return j.Before.notAfter(lead.Before.At(lead.Keep))
	}
	return j.Before.beforeStep(step)
}

// beforeEpoch returns the number of the history's points before the epoch of the first new one.
func (j *joint) beforeEpoch() int64 {
	return j.Before.count(func(p Point) bool { return p.Epoch >= j.next.Epoch })
}

// joinLog determines the seams of one log. Each series follows the densest result that shares its
// counter, since that shows best where the attempt began.
func joinLog(log []*joint, saved extent) {
	slices.SortStableFunc(log, func(a, b *joint) int { return cmp.Compare(b.weight(), a.weight()) })
	continues := func(j *joint) bool { return j.complete() && j.hasNew() && !j.restarts }
	goesOn := slices.ContainsFunc(log, continues)
	stepsGoOn := slices.ContainsFunc(log, func(j *joint) bool { return continues(j) && !j.Named })
	loss := trainingOf(pairsOf(log))
	for _, j := range log {
		lacksLoss := !j.Result && loss.Before.Len > 0 && loss.After.Len == 0
		// A shifted lead counts from 0 in each process.
		isFirstBatch := j == log[0] && j.Result && j.Before.Len > 2 && j.After.Len == 1 && j.Shift > 0 && !stepsGoOn
		mayRepeat := goesOn || lacksLoss || j.precedesTraining(log)
		if mayRepeat && !isFirstBatch && j.isRepeatedOnce(saved, log[0]) {
			j.Skip = 1
			j.restarts = false
			j.Keep = saved.count(j.Pair)
			j.done = true
		}
	}
	cutRewritten(log)
	for _, lead := range log {
		if lead.done || !lead.complete() || !lead.hasNew() {
			continue
		}
		axis := []*joint{lead}
		lead.done = true
		for _, j := range log {
			if !j.done && j.follows(lead, stepsGoOn) {
				j.done = true
				axis = append(axis, j)
			}
		}
		if lead.restarts {
			countOn(axis, saved, firstStride(log))
			continue
		}
		for i := 1; i < len(axis) && lead.Keep < lead.Before.Len; i++ {
			j := axis[i]
			// An abandoned attempt may have measured its loaded weights at this very step.
			unsaved := j.Before.count(func(p Point) bool { return p.Step >= lead.next.Step && p.Wall > saved.nextAttempt })
			j.Keep = min(j.Keep, j.keptWith(lead, lead.next.Step), unsaved)
		}
	}
}

// precedesTraining reports whether the attempt has yet to log one of the densest series of a log.
func (j *joint) precedesTraining(log []*joint) bool {
	return slices.ContainsFunc(log[:min(len(log), 2)], func(o *joint) bool {
		n := o.Before.Len
		isAsDense := n == j.Before.Len && n > 0 && j.RowsAfter == ""
		return o.After.Len == 0 && n == log[0].Before.Len && (n > j.Before.Len || isAsDense)
	})
}

// cutRewritten ends the series that a rewritten table lacks at the row where its lead ends.
func cutRewritten(log []*joint) {
	lead := log[0]
	if !lead.done || lead.RowsBefore == "" || lead.Keep == lead.Before.Len {
		return
	}
	for _, j := range log {
		if j.After.Len == 0 && j.RowsBefore == lead.RowsBefore {
			j.Keep = j.Before.beforeStep(lead.Before.At(lead.Keep).Step)
		}
	}
}

func (j *joint) weight() int64 {
	if j.Result && j.Before.Len > 0 {
		return math.MaxUint32 + j.Before.Len
	}
	return j.Before.Len
}

// isRepeatedOnce reports whether the attempt has logged a value again that every start logs, such
// as the number of parameters at step 0.
func (j *joint) isRepeatedOnce(saved extent, lead *joint) bool {
	if !j.restarts || j.Skip > 0 || j.next.Step > 0 || j.epochsContinue(j.next) || saved.count(j.Pair) == 0 {
		return false
	}
	if isSingle := j.Before.Len == 1 || j.After.Len == 1; isSingle {
		return true
	}
	return j.Result && lead.hasNew() && !lead.restarts && j.After.At(1).Step >= lead.next.Step
}

// follows reports whether the steps of a series count the same thing as those of lead. goesOn is
// set if the log has steps that continue.
func (j *joint) follows(lead *joint, goesOn bool) bool {
	switch {
	case j.Before.Len == 0:
		return lead.restarts && j.RowsAfter == lead.RowsAfter && (!goesOn || j.RowsAfter != "")
	case j.hasNew() && j.restarts != lead.restarts, j.RowsBefore != lead.RowsBefore:
		return false
	}
	behind := lead.Before.last().Step - j.Before.last().Step
	return j.RowsBefore != "" || (behind <= j.Before.gap() && -behind <= max(1, lead.Before.gap()))
}

// countOn joins series whose counter the attempt has started again. The first one is their lead.
func countOn(axis []*joint, saved extent, fallback float64) {
	lead := axis[0]
	lead.Keep = lead.saved(saved)
	if lead.Keep == 0 {
		for _, j := range axis {
			j.Seam = Seam{Skip: j.Skip, Steps: renumbered(j.Pair, pairsOf(axis))}
		}
		return
	}
	kept := Curve{lead.Keep, lead.Before.At}
	last := kept.last()
	// end is the first abandoned step, and next is where the lead's new points belong.
	end := math.Inf(1)
	next := Point{Step: last.Step + cmp.Or(lead.stride(kept), fallback), Epoch: last.Epoch + 1}
	if lead.Keep < lead.Before.Len {
		next = lead.Before.At(lead.Keep)
		end = next.Step
	}
	steps := next.Step - lead.next.Step
	epochs := next.Epoch - lead.next.Epoch
	if lead.RowsAfter != "" {
		end, steps = countRows(axis, saved)
	}
	if math.IsNaN(epochs) || lead.epochsContinue(lead.next) {
		epochs = 0
	}
	for _, j := range axis[1:] {
		j.Keep = j.keptWith(lead, end)
		j.Steps = steps
		j.Epochs = epochs
		if j.complete() && j.hasNew() && j.RowsAfter == "" && j.next.Step+steps == end {
			j.Keep = min(j.Keep, j.beforeNext(steps, epochs))
		}
	}
	lead.Keep = lead.Before.beforeStep(end)
	lead.Steps = steps
	lead.Epochs = epochs
}

func pairsOf(list []*joint) (pairs []*Pair) {
	for _, j := range list {
		pairs = append(pairs, j.Pair)
	}
	return pairs
}

// Abandon returns the seam of each series, for an attempt that starts over.
func Abandon(pairs []Pair) []Seam {
	seams := make([]Seam, len(pairs))
	for _, log := range byLog(pairs) {
		for i := range pairs {
			if pairs[i].Log == log[0].Log {
				seams[i].Steps = renumbered(&pairs[i], log)
			}
		}
	}
	return seams
}

// saved returns the number of the history's points that the save covers. Epochs say that better
// than times do, except within the epoch in which the attempt begins.
func (j *joint) saved(e extent) int64 {
	next := j.next
	next.Epoch += e.skipped
	if !j.epochsContinue(next) {
		return e.count(j.Pair)
	}
	whole := j.Before.count(func(p Point) bool { return p.Epoch >= next.Epoch })
	begun := j.Before.count(func(p Point) bool { return p.Epoch > next.Epoch })
	if inEpoch := e.count(j.Pair); e.exact && inEpoch < begun {
		return max(whole, inEpoch)
	}
	return whole
}

// stride returns how many steps lie between the kept points and the next one, or 0 if unknown.
func (j *joint) stride(kept Curve) float64 {
	first := kept.At(0)
	last := kept.last()
	switch n := kept.count(func(p Point) bool { return p.Epoch >= last.Epoch }); {
	case n > 0 && n < kept.Len: // as between the last two epochs
		return kept.At(n).Step - kept.At(n-1).Step
	case first.Step > 0 && (n == 0 || first.Step == last.Step): // as before the first one
		return first.Step
	case first.Step < last.Step:
		return kept.gap()
	case j.After.Len > j.Skip+1:
		return j.After.At(j.Skip+1).Step - j.next.Step
	}
	return 0
}

// firstStride returns the steps of an epoch, for a log that has only one value of each result.
func firstStride(log []*joint) float64 {
	stride := 1.0
	for _, j := range log {
		hasOneValue := j.Before.Len == 1 && log[0].Before.Len == 1
		if j.Result && (j.restarts || !j.hasNew()) && hasOneValue {
			stride = max(stride, j.Before.last().Step)
		}
		if isNew := j.Before.Len == 0 && j.After.Len == 1; isNew && j.Result && j.RowsAfter == "" {
			stride = max(stride, j.After.At(0).Step)
		}
	}
	return stride
}

// placeFinals handles new series that have no position in a log that has positions. If the attempt
// has trained, they were printed while it started. Otherwise they are the final test.
func placeFinals(log []*joint, start Start) {
	lead := log[0]
	if lead.Before.Len == 0 || lead.RowsBefore != "" {
		return
	}
	trained := slices.ContainsFunc(log, func(j *joint) bool { return j.After.Len > 0 && j.RowsAfter == "" })
	for _, j := range log {
		switch {
		case j.Before.Len > 0 || j.RowsAfter == "":
		case trained, start.Superseded:
			j.Skip = j.After.Len
		default:
			j.Steps = lead.Before.last().Step - j.After.At(0).Step
		}
	}
}
