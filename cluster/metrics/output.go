package metrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/metrics/formats"
	"github.com/deveronica/cvlab/cluster/metrics/history"
	"github.com/deveronica/cvlab/cluster/metrics/printed"
)

// This file decides whether the output of a Run is read, and with which knowledge of its past.

// maxExtraOutput is the size up to which the output is read although the files have metrics.
const maxExtraOutput = 16 << 20

// ReadOutput makes Update read the output even if the files have metrics, because its epochs and
// values show how an attempt joins another. A Run with a past always does.
func (r *Run) ReadOutput() { r.readsOutput.Store(true) }

// needsOutput reports whether series may come from the output.
func (r *Run) needsOutput() bool { return !r.measured() || len(r.ruled) > 0 }

// skipsOutput reports whether an output is too long to be read only for a history.
func (r *Run) skipsOutput(size int64) bool { return !r.needsOutput() && size > maxExtraOutput }

// lookAtOutput reads what is new in the output. It starts again if that shows a line to be misread.
func (r *Run) lookAtOutput(ctx context.Context, now time.Time, complete bool) (bool, error) {
	changed, err := r.look(ctx, outputFile, now, complete)
	if s := r.sources[outputFile]; err == nil && s != nil && r.outputIsOutdated(s.Size) {
		_, err = r.look(ctx, outputFile, now, complete)
	}
	return changed, err
}

// outputIsOutdated reports whether what was read of the output must be dropped.
func (r *Run) outputIsOutdated(size int64) bool {
	old := r.sources[outputFile]
	if old == nil || r.skipsOutput(size) {
		return r.skipsOutput(size)
	}
	known := r.earlierOutput()
	return !known.Equal(&old.Earlier) || (known.FromZero && !old.FromZero)
}

// earlierOutput returns what the past, and the previous reading, have shown about the output.
func (r *Run) earlierOutput() printed.Earlier {
	r.mu.RLock()
	defer r.mu.RUnlock()
	old := cmp.Or(r.sources[outputFile], &source{})
	var known printed.Earlier
	if p := r.past; p != nil && (len(p.Entries) > 0 || (r.start.Offered && !p.Partial)) {
		known = printed.Earlier{FromZero: p.FromZero, Forms: p.Forms, Placed: p.Placed}
		// Attempts that have neither saved nor printed a position may not have got that far.
		known.MayResume = len(p.Forms) > 0 || r.start.Offered || old.Earlier.MayResume
		if p.Placed && r.start.Offered && r.start.Known != history.StartedOver {
			known.Series = p.printedSeries()
			known.LacksScores = !slices.ContainsFunc(known.Series, isEvaluation)
		}
	}
	if old.Earlier.MayResume == known.MayResume {
		known.Forms = union(known.Forms, old.Earlier.Forms, old.Mistaken)
	}
	// An attempt that another one continues may have been interrupted before it trained.
	mayTrain := r.readsOutput.Load() || (r.past != nil && slices.ContainsFunc(r.past.printedSeries(), isTrainingLoss))
	known.OnlyEvaluates = (old.OnlyEvaluates || old.Earlier.OnlyEvaluates) && !mayTrain
	return known
}

// printedSeries returns the sorted names of the series that were read from the output.
func (p *past) printedSeries() (names []string) {
	for i := range p.Entries {
		if e := &p.Entries[i]; e.File == outputFile && e.Name != epochsKey {
			names = append(names, e.Name)
		}
	}
	return union(names)
}

func isTrainingLoss(key string) bool { return roleOf(key) == history.TrainingLoss }

func union(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// readAsOutput makes a new source read printed text.
func (s *source) readAsOutput(rules []*printed.Rule, known printed.Earlier) {
	s.Earlier = known
	s.reader = printed.NewReader(printed.Options{
		Rules:   rules,
		Earlier: known,
		OnEpoch: func(p formats.Point) { s.add(epochsKey, p) },
	})
}
