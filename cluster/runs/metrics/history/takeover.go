package history

import (
	"math"
	"slices"
)

// Start is what is known about the start of an attempt, apart from its values.
type Start struct {
	// Saved is when the save was written that the attempt has loaded, or could have loaded.
	Saved float64
	// Offered is set if there was such a save, even if its time is unknown.
	Offered bool
	// Known is Undecided unless the hooks have seen, or the state records, what the attempt did.
	Known Continuation
	// Superseded is set if another attempt follows, so that this one has no final test.
	Superseded bool
	// Began holds the start times of the earlier attempts and of this one, in order.
	Began []float64
	// FirstSteps maps those times to the first optimizer steps that the hooks have seen.
	FirstSteps map[float64]float64
	// Rests are those of the earlier attempts.
	Rests []Rest
}

// began returns when the attempt started.
func (s Start) began() float64 { return s.beganBy(math.Inf(1)) }

// firstStep returns when the attempt began to change its weights, or 0 if that was not seen.
func (s Start) firstStep() float64 { return s.FirstSteps[s.began()] }

// Continuation is how an attempt relates to the work of earlier ones.
type Continuation int

// The values of Continuation.
const (
	Undecided   Continuation = iota
	Continued                // it goes on from a save
	StartedOver              // it trains from the beginning
)

// Decide returns whether an attempt has continued the history. It is Undecided until the attempt
// has logged something that shows it.
func Decide(pairs []Pair, start Start) Continuation {
	pairs, _ = withoutStartup(pairs, start)
	provesProgress := func(p Pair) bool { return goesOn(p) && !slices.ContainsFunc(pairs, p.endsBothSchedules) }
	switch {
	case start.Known == Continued:
		return Continued
	case slices.ContainsFunc(pairs, provesProgress): // even if the hooks have missed the load
		return Continued
	case start.Known == StartedOver:
		return StartedOver
	}
	var logged, countsAgain, retraces bool
	var near, far int64 // votes, by the number of values that they rest on
	for _, log := range byLog(pairs) {
		same := repeatsStart(log, start)
		for _, p := range log {
			if !p.complete() || p.isLoggedAtLoads(start) {
				continue
			}
			if isUnsaved := start.Saved > 0 && start.extent().count(p) == 0; isUnsaved && p.RowsBefore != "" {
				continue // a continued attempt measures it again too
			}
			if start.Offered && (same || p.Named) && p.replays(same) {
				return Continued
			}
			if repeats := same && p.Result; !repeats && !p.begins() {
				continue
			}
			// One row cannot show whether it was trained again or rewritten from the save.
			isFirstRow := same && p.After.Len == 1 && p.After.At(0).Step == p.Before.At(0).Step
			if start.Offered && isFirstRow && p.Before.Len > 1 && p.Before.upTo(start.Saved) == 1 {
				continue
			}
			logged = true
			countsAgain = countsAgain || same || !math.IsNaN(p.After.last().Epoch)
			repeatsOnlyValue := p.Before.Len == 1 && p.After.Len == 1 && p.Before.At(0).Value == p.After.At(0).Value
			switch share := p.resemblance(start); {
			case p.Result && (same || repeatsOnlyValue), share < 0.5:
				far += p.Before.Len
				retraces = retraces || repeatsOnlyValue || p.retraces(start)
			case share >= 0.5:
				near += p.Before.Len
			}
		}
	}
	looksAnew := far > near && (countsAgain || retraces) // a score that has only fallen proves nothing
	switch {
	case !logged:
		return Undecided
	case !start.Offered, looksAnew, near == 0 && countsAgain:
		return StartedOver
	}
	return Continued
}

// isLoggedAtLoads reports whether only later attempts have logged a series, once each and without
// a position. Its repetition shows no start from the beginning.
func (p *Pair) isLoggedAtLoads(start Start) bool {
	earlierLoads := int64(len(start.Began) - 2)
	isOnceEach := p.RowsBefore != "" && p.Before.Len <= earlierLoads && p.After.Len == 1
	return isOnceEach && p.Before.At(0).Wall >= start.Began[1]
}

// goesOn reports whether the attempt begins at a later position than the history does.
func goesOn(p Pair) bool {
	if isComparable := p.RowsBefore == "" || p.RowsAfter != ""; !isComparable || !p.complete() {
		return false
	}
	if p.Named { // the first may be a mere mention, as in "resuming from epoch 5"
		p.Before = p.Before.From(mentions(p.Before))
	}
	next := p.After.At(p.startup())
	return p.stepsContinue(next) || p.epochsContinue(next) || p.skippedEpochs() > 0
}

// endsBothSchedules reports whether p is a final score, after a training that has begun again. Its
// later position then shows only that the new schedule is longer.
func (p *Pair) endsBothSchedules(training Pair) bool {
	if !training.Result || training.Before.Len < 2 || training.After.Len < 2 {
		return false
	}
	isOnlyAtEnd := func(score, of Curve) bool {
		at := score.At(0).Step
		return at == score.last().Step && at >= of.last().Step
	}
	beginsAgain := training.RowsAfter == "" && training.After.At(0).Step <= training.Before.At(0).Step
	return beginsAgain && isOnlyAtEnd(p.Before, training.Before) && isOnlyAtEnd(p.After, training.After)
}

func mentions(epochs Curve) int64 {
	if epochs.Len > 1 && epochs.At(0).Step > epochs.At(1).Step {
		return 1
	}
	return 0
}

// begins reports whether the attempt has logged enough of a series to show a start from the
// beginning. A single value may just be an evaluation of the loaded model, or a constant.
func (p *Pair) begins() bool {
	first := p.After.At(0)
	isPlaced := p.RowsAfter == "" || p.RowsBefore != ""
	isAtBeginning := first.Step == p.Before.At(0).Step || (p.Role == TrainingLoss && p.RowsAfter != "")
	showsStart := p.After.last().Step > first.Step || (p.Result && isAtBeginning)
	return isPlaced && !p.trained && showsStart
}

// replays reports whether the attempt has gone through the history much faster than training did.
// Unless the values are the same, that takes some seconds of evidence, since times are coarse.
func (p *Pair) replays(same bool) bool {
	last := min(p.Before.Len, p.After.Len) - 1
	took := p.Before.At(last).Wall - p.Before.At(0).Wall
	isFast := skipSpeedup*(p.After.At(last).Wall-p.After.At(0).Wall) < took
	return isFast && (same || (took > skipSpeedup && last >= 2))
}

// compared is the number of values by which the level of a curve is judged.
const compared = 4

// resemblance places the attempt's first results between those at the beginning of the history (0)
// and those at the save (1). It returns NaN if these do not differ by more than their noise.
func (p *Pair) resemblance(start Start) float64 {
	if !p.Result {
		return math.NaN()
	}
	saved := p.Before.upTo(start.Saved)
	if saved == 1 && p.Before.Len == 1 && p.After.Len > 1 { // only the attempt shows how fast it changes
		first := p.After.At(0).Value
		return math.Abs(first-p.Before.At(0).Value) / math.Abs(p.After.At(1).Value-first)
	}
	n := max(1, min(compared, p.After.Len, saved/2))
	// The values that the attempt repeats are the best ones to compare with, if there are any.
	end := min(p.Before.Len, saved+n)
	began, _ := level(p.Before, 0, n)
	was, _ := level(p.Before, end-n, end)
	_, noise := level(p.Before, max(0, end-2*compared), end)
	is, _ := level(p.After, 0, n)
	if !(math.Abs(was-began) > 3*noise) {
		return math.NaN()
	}
	return (is - began) / (was - began)
}

// retraces reports whether the attempt's first results follow those of the history one by one, and
// much more closely than they stay at the save.
func (p *Pair) retraces(start Start) bool {
	const margin = 4
	n := min(compared, p.Before.Len, p.After.Len)
	if n == 1 { // only a loss falls so reliably that one value shows it
		longer := p.Before
		if longer.Len == 1 {
			longer = p.After
		}
		fall := longer.At(0).Value - longer.At(min(1, longer.Len-1)).Value
		return p.Role == TrainingLoss && margin*math.Abs(p.After.At(0).Value-p.Before.At(0).Value) < fall
	}
	atSave := p.Before.At(max(n, p.Before.upTo(start.Saved)) - 1).Value
	var fromBeginning, fromSave float64
	for i := range n {
		value := p.After.At(i).Value
		fromBeginning += math.Abs(value - p.Before.At(i).Value)
		fromSave += math.Abs(value - atSave)
	}
	return margin*fromBeginning < fromSave
}

// level returns the mean of a range of values, and their noise around the trend.
func level(c Curve, from, to int64) (mean, noise float64) {
	var values []float64
	for i := from; i < to; i++ {
		if v := c.At(i).Value; !math.IsNaN(v) && !math.IsInf(v, 0) {
			values = append(values, v)
			mean += v
		}
	}
	mean /= float64(len(values))
	if len(values) < 3 {
		return mean, 0
	}
	steps := float64(len(values) - 1)
	trend := (values[len(values)-1] - values[0]) / steps
	for i := range values[1:] {
		off := values[i+1] - values[i] - trend
		noise += off * off
	}
	return mean, math.Sqrt(noise / steps / 2)
}
