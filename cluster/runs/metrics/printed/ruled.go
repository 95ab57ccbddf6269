package printed

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
)

// ruledReader reads a run's output by rules, and lets a printedReader guess at the other lines.
type ruledReader struct {
	scanner *RuleScanner
	guess   *printedReader
	rules   []*Rule
	names   []string // of the metrics of all rules
	sink    formats.Sink

	steps  []formats.StepCount // by rule
	counts map[string]int      // number of values, by metric
	// declared is the position from rules without a metric. Its fields are NaN until one matches.
	declared formats.Point
	// guessedStep is the step of the guessing reader's latest point, and guessedAt was its position
	// then. They differ if it accumulates steps or counts parts of epochs.
	guessedStep, guessedAt float64
}

func newRuledReader(rules []*Rule, guess *printedReader) *ruledReader {
	r := &ruledReader{
		guess: guess, rules: rules, steps: make([]formats.StepCount, len(rules)), counts: map[string]int{},
		declared: formats.Point{Step: math.NaN(), Epoch: math.NaN()}, guessedAt: math.NaN(),
	}
	for _, rule := range rules {
		r.names = fsm.Retag(r.names, rule.Metrics, nil)
	}
	r.scanner = NewRuleScanner(rules, r.line)
	return r
}

// Feed consumes the next bytes of the output.
func (r *ruledReader) Feed(data []byte, sink formats.Sink) {
	r.sink = sink
	r.scanner.Scan(data)
}

// Flush parses any data after the last newline. The output must be complete.
func (r *ruledReader) Flush(sink formats.Sink) {
	r.sink = sink
	r.scanner.EndLine()
	r.guess.Flush(r.guessed)
}

// Told implements reader.
func (r *ruledReader) Told() formats.Findings {
	t := r.guess.Told()
	t.Long = r.scanner.long
	return t
}

// line emits the points of a line. The guessing reader also sees ruled lines, for their position.
func (r *ruledReader) line(text []byte, matches []RuleMatch) {
	ruled := false
	for _, m := range matches {
		if len(r.rules[m.Rule].Metrics) == 0 {
			r.declared = r.locate(m)
		} else {
			ruled = true
		}
	}
	r.guessedStep = math.Ceil(r.guessedStep) // a later line follows the whole epoch
	switch {
	case len(text) > maxRest:
	case ruled:
		r.guess.line(text, r.notePosition)
	default:
		r.guess.line(text, r.guessed)
	}
	var done []string
	for _, m := range slices.Backward(matches) { // of two rules for a metric, the later one counts
		p := r.locate(m)
		for _, name := range r.rules[m.Rule].Metrics {
			if !slices.Contains(done, name) {
				done = append(done, name)
				r.emit(name, p, m.Values[name])
			}
		}
	}
}

// locate returns the position that rules declare for a match. Its fields are NaN if unknown.
func (r *ruledReader) locate(m RuleMatch) formats.Point {
	p := r.declared
	if epoch, has := m.Values[epochName]; has && formats.Finite(epoch) {
		p.Epoch = epoch
	}
	if step, has := m.Values[stepName]; has && formats.Finite(step) {
		p.Step = step
		if formats.Finite(p.Epoch) {
			p.Step = r.steps[m.Rule].Train(step, p.Epoch)
		}
	}
	return p
}

// emit passes on a ruled value. Without a declared position it has the guessed one, or its ordinal.
func (r *ruledReader) emit(name string, p formats.Point, value float64) {
	r.counts[name]++
	p.Value = value
	p.Wall = formats.NoTime()
	switch at := r.guessedPosition(); {
	case formats.Finite(p.Step):
	case formats.Finite(p.Epoch):
		p.Step = p.Epoch
	case !formats.Finite(at):
		p.Step = float64(r.counts[name])
		p.Counter = name
	case at == r.guessedAt:
		p.Step = r.guessedStep
		p.Epoch = r.guess.epoch
	default:
		p.Step = at
		p.Epoch = r.guess.epoch
	}
	r.sink(name, p)
}

// guessedPosition returns the guessing reader's step, or else its epoch, or NaN.
func (r *ruledReader) guessedPosition() float64 {
	if formats.Finite(r.guess.step) {
		return r.guess.step
	}
	return r.guess.epoch
}

func (r *ruledReader) notePosition(_ string, p formats.Point) {
	r.guessedStep = p.Step
	r.guessedAt = r.guessedPosition()
}

// guessed passes on a guessed point at the declared position, unless a rule reads its series.
func (r *ruledReader) guessed(name string, p formats.Point) {
	r.notePosition(name, p)
	if formats.Finite(r.declared.Epoch) {
		p.Epoch = r.declared.Epoch
		if !formats.Finite(r.guessedAt) {
			p.Step = p.Epoch
			p.Counter = ""
		}
	}
	if formats.Finite(r.declared.Step) {
		p.Step = r.declared.Step
		p.Counter = ""
	}
	if !slices.Contains(r.names, name) {
		r.sink(name, p)
	}
}
