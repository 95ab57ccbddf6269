package history

import (
	"cmp"
	"math"
	"slices"
)

// This file numbers the rows of a log that has no positions, as if one process had written them.

// countRows returns the first abandoned row of series that share a row counter, and the shift that
// lets the attempt's rows follow without a gap.
func countRows(axis []*joint, saved extent) (end, shift float64) {
	lead := axis[0]
	end = math.Inf(1)
	last := math.Inf(-1)
	first := math.Inf(1)
	for _, j := range axis {
		if j.After.Len > 0 {
			first = min(first, j.After.At(0).Step)
		}
		if j.Before.Len == 0 {
			continue
		}
		last = max(last, j.Before.last().Step)
		j.next.Epoch = lead.next.Epoch
		// What an epoch logs after the lead's rows, such as an evaluation, belongs to those rows.
		precedesLead := j.Before.At(0).Step <= lead.Before.At(0).Step
		n := j.saved(saved)
		kept := lead.Before.At(lead.Keep - 1)
		if n == j.Before.Len || j.Before.At(n).Step <= kept.Step {
			continue
		}
		unsaved := j.Before.At(n)
		opensNext := false // as a score does that is printed above its epoch's loss
		if lead.Keep < lead.Before.Len && unsaved.Wall > saved.until+resolution {
			opensNext = lead.Before.At(lead.Keep).Wall-unsaved.Wall < (unsaved.Wall-kept.Wall)/4
		}
		if precedesLead || opensNext {
			end = min(end, unsaved.Step)
		}
	}
	end = min(end, last+1)
	return end, end - first
}

// renumbered returns the shift that lets rows count from the beginning although they were appended
// to abandoned ones.
func renumbered(p *Pair, log []*Pair) float64 {
	before, after := math.Inf(1), math.Inf(1)
	for _, o := range log {
		if p.RowsAfter != "" && o.RowsBefore == p.RowsAfter {
			before = min(before, o.Before.At(0).Step)
		}
		if p.RowsAfter != "" && (o.RowsAfter == p.RowsAfter || o.UnplacedAfter > 0) {
			after = min(after, o.After.At(0).Step)
		}
	}
	if before < after && !math.IsInf(after, 1) {
		return before - after
	}
	return 0
}

// closeRows renumbers the rows of each counter of which no trained value stays, so that they follow
// what the history logged before it trained. stripped and startup are from withoutStartup.
func closeRows(all, stripped []Pair, seams, startup []Seam) {
	counters := map[[2]string][]int{}
	for i, p := range stripped {
		counter := cmp.Or(all[i].RowsAfter, all[i].RowsBefore)
		if id := [2]string{p.Log, counter}; counter != "" && !p.trained {
			counters[id] = append(counters[id], i)
		}
	}
	keepsTraining := func(i int) bool { return seams[i].Keep > startup[i].Keep }
	hasNewRows := func(i int) bool { return stripped[i].RowsAfter != "" && seams[i].Skip < all[i].After.Len }
	for _, list := range counters {
		if slices.ContainsFunc(list, keepsTraining) {
			continue
		}
		base := math.Inf(1)
		kept := math.Inf(-1)
		first := math.Inf(1)
		for _, i := range list {
			p := all[i]
			seam := seams[i]
			for _, c := range []Curve{p.Before, p.After} {
				if c.Len > 0 {
					base = min(base, c.At(0).Step)
				}
			}
			if seam.Keep > 0 {
				kept = max(kept, p.Before.At(seam.Keep-1).Step)
			}
			if hasNewRows(i) {
				first = min(first, p.After.At(seam.Skip).Step)
			}
		}
		for _, i := range list {
			isPlacedFinal := all[i].Before.Len == 0 && all[i].After.Len == 1 && seams[i].Steps != 0
			if hasNewRows(i) && !isPlacedFinal {
				seams[i].Steps = max(base, kept+1) - first
			}
		}
	}
}

// inOrder returns two series with their rows in place of their times, if they share a row counter.
// Unlike the times of printed lines, rows never tie.
func inOrder(a, b *Pair) (*Pair, *Pair) {
	for _, counter := range []string{a.RowsAfter, b.RowsBefore, b.RowsAfter} {
		if counter == "" || counter != a.RowsBefore {
			return a, b
		}
	}
	byRow := func(c Curve) Curve {
		return Curve{c.Len, func(i int64) Point { return Point{Wall: c.At(i).Step} }}
	}
	return &Pair{Before: byRow(a.Before), After: byRow(a.After)}, &Pair{Before: byRow(b.Before), After: byRow(b.After)}
}
