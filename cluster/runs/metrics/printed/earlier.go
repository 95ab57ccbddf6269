package printed

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// Before its first position, an output has settings, so only lines that name a split are read. A
// later attempt may print a whole epoch there, which an undisturbed run has between two positions.
// It is therefore read in that way from the first line that belongs to a series of the history.

// Earlier is what earlier attempts, or an earlier reading, have shown about an output.
type Earlier struct {
	// MayResume is set if earlier attempts have trained, so that Forms should be complete.
	MayResume bool `json:"may_resume,omitempty"`
	// FromZero says that the output counts epochs from 0, which only a run's first attempt shows.
	FromZero bool `json:"from_zero,omitempty"`
	// Forms, OnlyEvaluates and Placed are as in formats.Findings.
	Forms         []string `json:"forms,omitempty"`
	OnlyEvaluates bool     `json:"only_evaluates,omitempty"`
	Placed        bool     `json:"placed,omitempty"`
	// Series holds the sorted names of the series that the attempt continues, if Placed is set.
	Series []string `json:"series,omitempty"`
	// LacksScores is set if none of them is an evaluation, so that the first one is still to come.
	LacksScores bool `json:"lacks_scores,omitempty"`
	// Strides is that of the earlier attempts, which the reader continues.
	Strides formats.Strides `json:"strides,omitzero"`
	// Occasional is set if lines that name an epoch are no positions.
	Occasional bool `json:"occasional,omitempty"`
}

// Equal compares all fields except FromZero, which the reader can also find out by itself.
func (e *Earlier) Equal(o *Earlier) bool {
	return e.MayResume == o.MayResume &&
		e.OnlyEvaluates == o.OnlyEvaluates &&
		e.Placed == o.Placed &&
		e.LacksScores == o.LacksScores &&
		e.Strides == o.Strides &&
		e.Occasional == o.Occasional &&
		slices.Equal(e.Forms, o.Forms) &&
		slices.Equal(e.Series, o.Series)
}

func (e *Earlier) hasSeries(key string) bool {
	_, found := slices.BinarySearch(e.Series, key)
	return found
}

// isUnderWay reports whether the output is past its settings.
func (r *printedReader) isUnderWay() bool { return r.placed || r.continues }

// continuesHistory reports whether a line has a result of an earlier attempt, or its heading.
func (r *printedReader) continuesHistory(l *printedLine) bool {
	earlier := &r.forms.earlier
	if len(l.values) == 0 {
		isBelow := func(key string) bool { return strings.HasPrefix(key, l.tag+"/") }
		return l.tag != "" && (earlier.LacksScores || slices.ContainsFunc(earlier.Series, isBelow))
	}
	return l.has(func(v printedValue) bool {
		key := r.norm.Key(l.tag, v.name)
		isKnown := earlier.hasSeries(key) || earlier.hasSeries(summaryPrefix+key)
		mayBeFirstScore := earlier.LacksScores && !v.special
		return v.result && v.decimal && (isKnown || mayBeFirstScore)
	})
}

// endsSection reports whether a value before the first position is a loss of the training, although
// it follows a heading.
func (r *printedReader) endsSection(v printedValue) bool {
	return v.isLoss() && !r.forms.earlier.hasSeries(r.section+"/"+v.name)
}

// repeated is like evaluation.repeated. Before the attempt's first position, one of the scores may
// be that of the loaded model, so they are told apart only as far as in the history.
func (r *printedReader) repeated(key string, v printedValue) (suffix string, keep bool) {
	suffix, keep = r.evaluation.repeated(key, v)
	switch earlier := &r.forms.earlier; {
	case r.placed, earlier.hasSeries(key + ".2"):
		return suffix, keep
	case earlier.hasSeries(key + suffix):
		return suffix, true
	}
	return "", true
}
