package trainings

import (
	"bytes"
	"context"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// This file notices the values that an interruption has lost, usually in a buffer.

// unfinishedLine returns the last line of an execution, if an interruption has left it without an
// end.
func (r *Reader) unfinishedLine(ctx context.Context, x *execution) []byte {
	if !r.status.wasStopped() || !x.hasValues || x.isMeasured || x.selection.Output.To != metrics.NoEnd {
		return nil
	}
	const searched = 1 << 10
	tail, _ := r.tail(ctx, x.selection.Output, searched)
	return tail[bytes.LastIndexByte(tail, '\n')+1:]
}

// pendingLine matches the lines that a program leaves unfinished while it works, such as progress
// bars and "Validating...".
var pendingLine = pattern(`[\r\x08\x1b]|(?:\D\.|[^\w.=]|==)$`)

// lacksValues reports whether a training has resumed from a later point than its logs had reached.
func (s *Set) lacksValues(t *Training) bool {
	logged := filter(t.executions, func(x *execution) bool { return x.hasValues })
	if t.Run == nil || len(logged) == 0 {
		return false
	}
	h, _ := t.Run.History() // Metrics reports the error
	if h.HasGap {
		return true
	}
	for i, x := range slices.Backward(logged) {
		if x.trains && x.hasPositions() && !x.beginsLate() {
			return false
		}
		if i > 0 && (x.leavesGapAfter(logged[i-1]) || logged[i-1].mayHaveLostBest(h)) {
			return true
		}
	}
	return s.lacksBeginning(logged[0])
}

// leavesGapAfter reports whether values are missing between two executions of a training. It finds
// the gaps of curves that are too short for their history to show them.
func (x *execution) leavesGapAfter(earlier *execution) bool {
	before := earlier.firstPass()
	after := x.firstPass()
	if earlier.wasBuffered {
		return !x.hasPositions() || after.First > before.Last
	}
	stride := max(strideOf(before), strideOf(after))
	if before.Advances+after.Advances == 0 {
		stride = max(stride, before.First)
	}
	// Steps may be printed by time, and so at any distance.
	inEpochs := func(s metrics.Series) bool { return !s.Stepped }
	printsEpochs := slices.ContainsFunc(x.scores(), inEpochs) && slices.ContainsFunc(earlier.scores(), inEpochs)
	return x.trains && printsEpochs && after.First-before.Last >= 2*stride
}

// mayHaveLostBest reports whether a history has abandoned the best score of an execution by its
// time alone. Behind a buffer, a score appears long after the save that includes it.
func (x *execution) mayHaveLostBest(h metrics.History) bool {
	mayBeDelayed := x.Began == 0 || len(x.Filters) > 0
	if !mayBeDelayed || x.hasPositions() || h.Continuation == history.StartedOver {
		return false
	}
	return slices.ContainsFunc(x.scores(), func(own metrics.Series) bool {
		return slices.ContainsFunc(h.Series, func(kept metrics.Series) bool {
			isBetter := own.All.Max > kept.All.Max
			if metricname.GuessGoal(own.Key) == metricname.Min {
				isBetter = own.All.Min < kept.All.Min
			}
			return kept.Key == own.Key && isBetter
		})
	})
}

// lacksBeginning reports whether an earlier attempt has worked on the training whose first values
// are those of x.
func (s *Set) lacksBeginning(x *execution) bool {
	i := slices.IndexFunc(s.attempts, func(a *Attempt) bool { return a.reader == x.reader })
	if i < 1 || !x.trains {
		return false
	}
	var earlier []*execution
	for _, a := range s.attempts[:i] {
		earlier = append(earlier, filter(a.executions, func(o *execution) bool { return o.Program == x.Program })...)
	}
	isIntact := func(o *execution) bool {
		_, hasOtherAuthors := compareAuthors(o, x)
		return o.hasValues && !o.wasBuffered && o.identity() == x.identity() && !hasOtherAuthors
	}
	hasLostValues := func(o *execution) bool { return o.activity() > silent && (!o.hasValues || o.lacksEnd) }
	switch {
	case x.activity() > silent && !slices.ContainsFunc(earlier, hasLostValues):
		return false
	case !x.hasPositions():
		hasRun := func(a *Attempt) bool { return a.hasInvoked(x.authors) }
		isSame := func(o *execution) bool { return o.identity() == x.identity() }
		ranBefore := slices.ContainsFunc(s.attempts[:i], hasRun) && (x.Began == 0 || slices.ContainsFunc(earlier, isSame))
		return ranBefore && s.attempts[i].Saved > 0 && !x.isMeasured && !slices.ContainsFunc(earlier, isIntact)
	}
	// A fine-tuning may count on from its pretrained model.
	return !slices.ContainsFunc(s.attempts[0].executions, func(o *execution) bool {
		return o.firstPosition() == x.firstPosition() || (o.beginsLate() && o.firstPass().Advances > 0)
	})
}

func (x *execution) hasPositions() bool { return x.firstPass() != metrics.Pass{} }

// beginsLate reports whether another position would fit before the first one of an execution.
func (x *execution) beginsLate() bool { return x.firstPosition() >= 2*strideOf(x.firstPass()) }

// strideOf returns the mean distance of the positions in a pass, and at least 1. Many programs
// print only some epochs.
func strideOf(p metrics.Pass) float64 {
	return max(1, (p.Last-p.First)/float64(max(1, p.Advances)))
}
