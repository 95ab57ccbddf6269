package history

import (
	"cmp"
	"math"
	"slices"
)

// withoutStartup returns the pairs without the values that a program logs before it trains, which
// would misplace the seam. The seams count them: the history's stay, and the attempt's are not new.
func withoutStartup(pairs []Pair, start Start) ([]Pair, []Seam) {
	pairs = slices.Clone(pairs)
	seams := make([]Seam, len(pairs))
	seamOf := map[*Pair]*Seam{}
	for i := range pairs {
		seamOf[&pairs[i]] = &seams[i]
	}
	for _, log := range byLog(pairs) {
		dropPreludes(log, start, seamOf)
		opening := openingOf(log, start)
		for _, p := range log {
			p.settleUnplaced(opening, seamOf[p])
			if p.mentionsSavedEpoch(start) {
				p.dropAfter(1, seamOf[p])
			}
			if p.endsInUnsavedBar(start) {
				p.Before.Len--
			}
		}
		if opening.trained {
			continue
		}
		for _, p := range reevaluated(log, start) {
			p.dropAfter(1, seamOf[p])
		}
	}
	return pairs, seams
}

// endsInUnsavedBar reports whether the history's last point is from the middle of an epoch that the
// attempt trains again. A progress bar leaves such a point only where it was interrupted.
func (p *Pair) endsInUnsavedBar(start Start) bool {
	if !p.Printed || !p.complete() {
		return false
	}
	last := p.Before.last()
	next := p.After.At(0)
	isWithinEpoch := last.Step != math.Trunc(last.Step) && last.Epoch >= next.Epoch
	mayBeSaved := last.Wall <= start.Saved+resolution
	if p.Role.Evaluates() { // only the hooks show that it does not measure the saved weights
		saved := start.extent()
		mayBeSaved = !saved.exact || last.Wall <= saved.until+resolution
	}
	return isWithinEpoch && !mayBeSaved
}

// mentionsSavedEpoch reports whether the attempt went on from its first epoch too soon to have
// trained it.
func (p *Pair) mentionsSavedEpoch(start Start) bool {
	if !p.Named || p.Before.Len == 0 || p.After.Len < 2 {
		return false
	}
	first, second := p.After.At(0), p.After.At(1)
	took := max(resolution, second.Wall-first.Wall)
	usual := cmp.Or(start.shortestInterval(p.Before).Wall, start.Saved-p.Before.last().Wall)
	if p.Before.Len > 1 { // every start may print such a line
		usual = min(usual, p.Before.At(1).Wall-p.Before.At(0).Wall)
	}
	mayBeFaster := took > resolution
	loadedNone := !start.Offered || start.Known == StartedOver
	mayStartOver := first.Step <= p.Before.At(0).Step && (mayBeFaster || loadedNone)
	return usual > skipSpeedup*took && first.Step < second.Step && !mayStartOver
}

// maxWitnesses is the number of a log's densest results that may show whether it has trained.
const maxWitnesses = 8

// reevaluated returns the series of a log that begin by measuring the loaded weights at their step
// again. The history's value is the undisturbed one, and its time identifies the saved file.
func reevaluated(log []*Pair, start Start) (found []*Pair) {
	results := slices.DeleteFunc(slices.Clone(log), func(p *Pair) bool {
		return !p.Result || p.Before.Len == 0 || p.RowsBefore != "" || p.RowsAfter != ""
	})
	slices.SortStableFunc(results, func(a, b *Pair) int { return int(b.Before.Len - a.Before.Len) })
	witnesses := results[:min(len(results), maxWitnesses)]
	for _, p := range results {
		step, repeats := p.repeatedStep()
		if !repeats {
			continue
		}
		knowsOrder := p.Printed && start.firstStep() > 0
		hasTrained := knowsOrder && p.After.At(0).Wall > start.firstStep()+2*resolution
		if !hasTrained && slices.ContainsFunc(witnesses, func(w *Pair) bool { return w.startsAfter(p, step, start) }) {
			found = append(found, p)
		}
	}
	if len(found) == 0 {
		return nil
	}
	step := found[0].After.At(0).Step
	for _, p := range log { // the rest of that row, such as its epoch
		if !p.Result && p.complete() && p.RowsAfter == "" && p.After.At(0).Step == step {
			found = append(found, p)
		}
	}
	return found
}

// repeatedStep returns the step at which the history has the attempt's first position.
func (p *Pair) repeatedStep() (step float64, found bool) {
	if p.After.Len == 0 {
		return 0, false
	}
	first := p.After.At(0)
	n := p.Before.before(first)
	if n == p.Before.Len {
		return 0, false
	}
	// Without a batch before it, a value printed for epoch 0 has step 0 instead of 1.
	old := p.Before.At(n)
	endsSameEpoch := first.Step == first.Epoch && old.Epoch == first.Epoch && old.Step == first.Step+1
	return old.Step, old.Step == first.Step || endsSameEpoch
}

// startsAfter reports whether p, a series of the training, shows that the attempt had not trained
// when it logged its first score, at a step.
func (p *Pair) startsAfter(score *Pair, step float64, start Start) bool {
	if p == score || p.Before.Len < score.Before.Len {
		return false
	}
	first := score.After.At(0)
	isSame := first.Value == score.Before.At(score.Before.before(first)).Value
	isDenser := p.Before.Len >= 2*score.Before.Len
	saved := p.Before.upTo(start.Saved)
	if p.After.Len == 0 {
		latest := max(0, p.Before.until(start.Saved)-1) // saved may include the next batch
		return (isSame || isDenser) && saved > 0 && p.Before.At(latest).Step <= step
	}
	next := p.After.At(0)
	kept := p.Before.before(next)
	if sharesCounter := kept > 0 && p.Before.At(kept-1).Step <= step; !sharesCounter {
		return false
	}
	if next.Step != step || next.Epoch > first.Epoch {
		return next.Step >= step
	}
	// The first batch may have the step of the evaluation, but so has an epoch that is repeated.
	beginsEarlier := p.Before.At(0).Step < score.Before.At(0).Step
	countsEpochs := math.Abs(next.Step-next.Epoch) <= 1
	countsBatches := (beginsEarlier && isSame) || (isDenser && !countsEpochs)
	cameFirst := next.Wall < first.Wall
	isSaved := start.extent().count(score) > score.Before.beforeStep(step)
	return countsBatches && !cameFirst && isSaved && saved >= kept
}
