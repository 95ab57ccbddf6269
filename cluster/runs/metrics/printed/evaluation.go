package printed

import (
	"math"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// evaluation holds what the lines since the latest loss have reported at one position. The scores
// of an evaluation often take several lines, of which only the first names the split.
type evaluation struct {
	at     [3]uint64          // the position, as bits because its parts may be NaN
	split  string             // of the latest result, if it was held out
	trains bool               // the current line also has results of the training
	values map[string][]score // of each score
}

// score is one printed value of an evaluation.
type score struct {
	value     float64
	places    int  // as in printedValue
	isAverage bool // over the batches so far
}

// isRepeatedBy reports whether a later score is the same number. A summary often repeats the last
// batch's average with another number of digits.
func (s score) isRepeatedBy(later score) bool {
	if s.value == later.value {
		return true
	}
	isReformatted := s.isAverage && s.places != later.places && min(s.places, later.places) > 0
	roundingError := (math.Pow10(-s.places) + math.Pow10(-later.places)) / 2
	return isReformatted && math.Abs(s.value-later.value) <= roundingError
}

// enter takes the next line that has values. A loss or a new position starts a new evaluation.
func (e *evaluation) enter(l *printedLine, position [3]float64, placed bool) {
	var at [3]uint64
	for i, part := range position {
		at[i] = math.Float64bits(part)
	}
	if at != e.at || !placed || l.has(printedValue.isLoss) {
		e.at = at
		e.restart()
	}
	e.trains = false
	for _, v := range l.values {
		if !v.result {
			continue
		}
		if split := formats.SplitIn(formats.Qualified(l.tag, "/", v.name)); formats.HeldOut(split) {
			e.split = split
		} else if v.loss || split != "" {
			e.split = ""
			e.trains = true
		}
	}
}

// restart begins another evaluation.
func (e *evaluation) restart() {
	e.split = ""
	clear(e.values)
}

// qualify returns the name of a value, with the evaluation's split if it is a score without one.
func (e *evaluation) qualify(l *printedLine, v printedValue) string {
	if e.split == "" || e.trains || !v.score() || l.tag != "" {
		return v.name
	}
	if l.has(func(o printedValue) bool { return o.score() && formats.SplitIn(o.name) != "" }) {
		return v.name // "acc 0.9 val_acc 0.8"
	}
	return formats.Qualified(e.split, "/", v.name)
}

// repeated returns the suffix that separates a score from earlier ones of the same name in this
// evaluation, such as those of other test sets. It drops a mere repetition, and scores after the
// third, which are those of single classes or images.
func (e *evaluation) repeated(key string, v printedValue) (suffix string, keep bool) {
	const most = 3
	next := score{value: v.value, places: v.places, isAverage: v.running}
	earlier := e.values[key]
	isRepetition := slices.ContainsFunc(earlier, func(s score) bool { return s.isRepeatedBy(next) })
	if len(earlier) >= most || isRepetition {
		return "", false
	}
	if e.values == nil {
		e.values = map[string][]score{}
	}
	if len(e.values) < formats.MaxKeys {
		e.values[key] = append(earlier, next)
	}
	if len(earlier) > 0 {
		suffix = "." + strconv.Itoa(len(earlier))
	}
	return suffix, true
}
