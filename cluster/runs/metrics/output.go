package metrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
)

// This file decides whether the output of a Run is read, and with which knowledge of its past.

// maxExtraOutput is the size up to which the output is read although the files have metrics.
const maxExtraOutput = 16 << 20

// ReadFor makes Update read the output as a later attempt does, and even if the files have metrics,
// because its epochs and values show how the attempts join.
func (r *Run) ReadFor(later *Run) { r.laterOccasional.Store(new(later.isOccasional())) }

// isContinued reports whether ReadFor was called.
func (r *Run) isContinued() bool { return r.laterOccasional.Load() != nil }

// isOccasional reports whether the run names too few epochs for those lines to be positions. The
// latest attempt decides for all.
func (r *Run) isOccasional() bool {
	if later := r.laterOccasional.Load(); later != nil {
		return *later
	}
	return r.occasional.Load()
}

// judgeEpochs updates r.occasional from what has been read.
func (r *Run) judgeEpochs() {
	switch s := r.sources[outputFile]; {
	case s == nil:
		r.occasional.Store(r.past != nil && r.past.Strides.Occasional())
	case s.Offset < s.Size: // a part of the output must not overrule the whole
		r.occasional.Store(s.Earlier.Occasional)
	default:
		r.occasional.Store(s.Strides.Occasional())
	}
}

// IsPrinted reports whether a series was read from the output.
func (s *Series) IsPrinted() bool { return s.File == outputFile }

// HasOutput reports whether any output has been read.
func (r *Run) HasOutput() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.sources[outputFile] != nil
}

// EpochsLeft returns how many epochs the output has announced but not begun, if it names their
// number.
func (r *Run) EpochsLeft() (left float64, known bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, k := range cmp.Or(r.sources[outputFile], &source{}).Keys {
		if k.Name == epochsKey && k.All.Max > 0 {
			return k.All.Max - k.All.To - max(0, 1-k.All.From), true
		}
	}
	return 0, false
}

// needsOutput reports whether series may come from the output.
func (r *Run) needsOutput() bool { return !r.measured() || len(r.ruled) > 0 }

// skipsOutput reports whether an output is too long to be read only for a history.
func (r *Run) skipsOutput(size int64) bool { return !r.needsOutput() && size > maxExtraOutput }

// lookAtOutput reads what is new in the output. It starts again if that shows a line to be misread.
func (r *Run) lookAtOutput(ctx context.Context, now time.Time, complete bool) (bool, error) {
	const maxCorrections = 3 // one may lead to the next
	changed, err := r.look(ctx, outputFile, now, complete)
	for range maxCorrections {
		if s := r.sources[outputFile]; err == nil && s != nil && r.outputIsOutdated(s.Size) {
			_, err = r.look(ctx, outputFile, now, complete)
		}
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
	known := printed.Earlier{LacksScores: r.selection.FollowsTraining}
	if p := r.past; p != nil && (len(p.Entries) > 0 || (r.start.Offered && !p.Partial)) {
		known = printed.Earlier{FromZero: p.FromZero, Forms: p.Forms, Placed: p.Placed}
		// Attempts that have neither saved nor printed a position may not have got that far.
		known.MayResume = len(p.Forms) > 0 || r.start.Offered || old.Earlier.MayResume
		if p.Placed && r.start.Offered && r.start.Known != history.StartedOver {
			known.Series = p.printedSeries()
			known.LacksScores = !slices.ContainsFunc(known.Series, isEvaluation)
		}
	}
	if r.past != nil {
		known.Strides = r.past.Strides
	}
	r.judgeEpochs()
	known.Occasional = r.isOccasional()
	if old.Earlier.MayResume == known.MayResume {
		known.Forms = union(known.Forms, old.Earlier.Forms, old.Mistaken)
	}
	// An attempt that another one continues may have been interrupted before it trained.
	mayTrain := r.isContinued() || (r.past != nil && slices.ContainsFunc(r.past.printedSeries(), IsTrainingLoss))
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

// IsTrainingLoss reports whether a series is a loss on data that is not held out.
func IsTrainingLoss(key string) bool { return roleOf(key) == history.TrainingLoss }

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
