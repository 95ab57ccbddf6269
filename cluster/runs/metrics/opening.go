package metrics

import (
	"cmp"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
)

// This file places the values that a run prints before it names any position, such as a first
// evaluation, or the batches of an epoch that is named when it is over. The reader can only number
// their rows, which would put them among later epochs.

// placeOpening moves the values that precede the output's first position to just before it. It
// modifies the entries. The caller holds mu.
func (r *Run) placeOpening(all []*entry) {
	first, attempt, found := r.firstPosition(all)
	leading := func(e *entry) int64 {
		// The rows of a later attempt are its final test, and a rule numbers its own.
		if found && e.File == outputFile && e.rows != "" && !r.isRuled(e) && e.spans[0].Attempt <= attempt {
			return int64(e.All.N)
		}
		return e.unplaced
	}
	var goesOn, spansEpochs bool
	for _, e := range all {
		if e.File == outputFile {
			goesOn = goesOn || (e.rows == "" && e.All.To > first.Step)
			spansEpochs = spansEpochs || (leading(e) > history.MaxStartup && roleOf(e.Key) == history.HeldOut)
		}
	}
	for _, e := range all {
		n := leading(e)
		total := int64(e.All.N)
		isPrinted := found && e.File == outputFile
		if n == 0 {
			continue
		}
		// A program without positions may mention one at its end, as when it stops early.
		isOpening := first.Epoch <= 1 || n <= history.MaxStartup || (goesOn && !spansEpochs)
		var seam history.Seam
		if isPrinted && isOpening {
			seam = history.Seam{Placed: n, At: positionBefore(first)}
		}
		s := e.Series
		s.parts = nil
		s.unplaced = 0
		if r.extendBy(&s, e.parts, 0, n, seam) != nil || r.extendBy(&s, e.parts, n, total, history.Seam{}) != nil {
			continue // drawing the series reports the error
		}
		s.unplaced = e.unplaced
		s.erratic = s.erratic || seam.Placed == 0 || math.IsNaN(first.Epoch)
		s.Stepped = s.Stepped || seam.Placed == 0
		e.Series = s
	}
}

// firstPosition returns the earliest position in the output, and the attempt that printed it.
func (r *Run) firstPosition(all []*entry) (first history.Point, attempt int, found bool) {
	hasRows := func(e *entry) bool { return e.File == outputFile && (e.unplaced > 0 || e.rows != "") }
	if !slices.ContainsFunc(all, hasRows) {
		return first, 0, false
	}
	read := curveReader{run: r}
	for _, e := range all {
		if e.File != outputFile || e.Key == epochsKey || e.rows != "" || e.unplaced >= int64(e.All.N) {
			continue
		}
		p := read.curve(&e.Series, clock.estimate).At(e.unplaced)
		if !found || cmp.Or(cmp.Compare(p.Wall, first.Wall), cmp.Compare(p.Step, first.Step)) < 0 {
			first = p
			attempt = e.spans[0].Attempt
			found = true
		}
	}
	return first, attempt, found && read.err == nil
}

// positionBefore returns the end of the epoch that precedes a point, or else step 0.
func positionBefore(p history.Point) history.Point {
	if countsSteps := math.IsNaN(p.Epoch) || math.Abs(p.Step-p.Epoch) > 1; countsSteps {
		return history.Point{Step: min(0, p.Step), Epoch: p.Epoch - 1}
	}
	return history.Point{Step: math.Ceil(p.Step) - 1, Epoch: math.Ceil(p.Epoch) - 1}
}
