// Package printed reads the output of a run: the values in its lines, by guessing or by a project's
// rules, and its progress.
package printed

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// MaxSeries is the maximum number of series taken from the output, apart from evaluations.
const MaxSeries = 50

// summaryPrefix marks a value without a position whose name the batches also have.
const summaryPrefix = "summary/"

// printedReader extracts named numbers from the output of a run that writes no metrics file. A line
// that has no epoch or step of its own belongs to the preceding one that does:
//
//	step 250: train loss 2.11, val loss 2.24
//	Epoch 3/10
//	val Loss: 0.41 Acc: 0.9
type printedReader struct {
	lineBuffer
	position
	drawn []byte // latest complete version of the line that is not blank
	norm  formats.Normalizer

	frame   int             // lines within which the source code of a traceback's frame may follow
	section string          // split named by a heading, such as "Validation:"
	running map[string]bool // names printed with a position of their own
	begun   bool            // an evaluation is under way, although no line had a position
	partial bool            // the latest batch of an evaluation was not its last
	ownLine []byte          // the latest line with a position; a label that it has is a logger's

	forms     forms
	strides   formats.Strides
	announced bool // forms has rejected a line
	continues bool // a line has belonged to a series of the earlier attempts

	onEpoch func(formats.Point)
	marked  float64 // the latest epoch that onEpoch has received

	words      lexicon
	table      printedTable
	evaluation evaluation
}

func newPrintedReader() *printedReader {
	return &printedReader{norm: formats.Normalizer{Printed: true}, epoch: math.NaN(), step: math.NaN(), marked: math.NaN(), running: map[string]bool{}, words: lexicon{}}
}

// Options configure a reader.
type Options struct {
	Rules   []*Rule
	Earlier Earlier
	// OnEpoch, if not nil, receives each new epoch as a step, with the number of epochs as its
	// value.
	OnEpoch func(formats.Point)
}

// NewReader returns a reader for an output.
func NewReader(o Options) formats.Reader {
	r := newPrintedReader()
	r.fromZero = o.Earlier.FromZero
	r.onEpoch = o.OnEpoch
	r.forms.earlier = o.Earlier
	r.strides = o.Earlier.Strides
	r.begun = len(o.Earlier.Series) > 0 || o.Earlier.LacksScores
	for _, key := range o.Earlier.Series {
		if name, isSummary := strings.CutPrefix(key, summaryPrefix); isSummary {
			r.running[name] = true
		}
	}
	if len(o.Rules) > 0 {
		return newRuledReader(o.Rules, r)
	}
	return r
}

// Feed consumes the next bytes of the output.
func (r *printedReader) Feed(data []byte, sink formats.Sink) {
	r.split(data, maxRest, func() { r.endVersion(sink) }, func() { r.finish(sink) })
}

// endVersion keeps the current version of a line, unless it is blank.
func (r *printedReader) endVersion(sink formats.Sink) {
	if len(bytes.TrimSpace(r.rest)) == 0 {
		return
	}
	if overwritesLine(r.rest, r.drawn) {
		r.joinedLines(r.drawn, sink)
	}
	r.drawn = append(r.drawn[:0], withoutNextBar(r.rest, r.words)...)
}

// finish parses the final version of a line.
func (r *printedReader) finish(sink formats.Sink) {
	r.endVersion(sink)
	r.joinedLines(r.drawn, sink)
	r.drawn = r.drawn[:0]
}

// joinedLines parses a line, or each of those that have run together in it.
func (r *printedReader) joinedLines(line []byte, sink formats.Sink) {
	line, message, hasMessage := cutMessage(line)
	if parts := splitJoined(line); parts != nil {
		for _, part := range parts {
			r.line(part, sink)
		}
	} else {
		r.line(line, sink)
	}
	if hasMessage {
		r.line(message, sink)
	}
}

// Flush parses any data after the last newline. The output must be complete.
func (r *printedReader) Flush(sink formats.Sink) { r.finish(sink) }

// Told implements reader.
func (r *printedReader) Told() formats.Findings {
	t := formats.Findings{Rows: r.norm.Rows, Dropped: r.norm.Keys.Dropped, FromZero: r.fromZero}
	t.Forms, t.Mistaken = r.forms.found()
	t.Placed = r.placed || r.announced
	t.Strides = r.strides
	t.OnlyEvaluates = t.Rows > 0 && r.forms.onlyEvaluates()
	return t
}

// unstyled removes escape sequences and backspaces. It copies only text that has some.
func unstyled(text []byte) []byte {
	text = outlog.WithoutEscapes(text)
	if bytes.IndexByte(text, '\b') < 0 {
		return text
	}
	return bytes.ReplaceAll(text, []byte("\b"), nil)
}

func (r *printedReader) line(text []byte, sink formats.Sink) {
	text = unstyled(text)
	isNote := bytes.HasPrefix(text, []byte("cvlab: ")) // it may name a file such as val_acc=0.9.ckpt
	if len(bytes.TrimSpace(text)) == 0 || r.inFrame(text) || isNote {
		return
	}
	r.indented = r.indented && (text[0] == ' ' || text[0] == '\t')
	if r.tabulated(text, sink) {
		return
	}
	precedesTraining := !r.placed && !r.begun && !mayBegin(text)
	if precedesTraining || bytes.Contains(text, []byte("Namespace(")) {
		return
	}
	l := scanLine(text, r.words)
	if len(l.values) == 0 {
		if l.mentions && r.table.head(text, r.words) && r.table.classes {
			r.evaluation.restart()
		}
		if l.tag == "" && !containsEpoch(text) {
			return
		}
	}
	if l.bestAt >= 0 && bestPosition().Match(text[l.bestAt:]) {
		text = text[:max(l.bestAt, l.tagEnd)]
	}
	hasResult := l.hasResult()
	at := r.end
	own := false
	batch, evaluates := r.stepOfEvaluation(text, &l)
	if !evaluates {
		at, own = r.place(text, &l)
	}
	if own {
		r.ownLine = append(r.ownLine[:0], text[:min(len(text), maxSign)]...)
	}
	if own || (!r.placed && l.has(r.endsSection)) {
		r.section = ""
	}
	if !r.isUnderWay() {
		r.continues = r.continuesHistory(&l)
	}
	r.followSection(text, &l)
	if !evaluates {
		batch, evaluates = r.batchOfEvaluation(text, &l)
	}
	// The values of single validation batches are not results. After the last, averages are.
	if evaluates {
		r.evaluation.restart()
		r.section = l.tag
		r.begun = true
		r.partial = batch.done < batch.all
	} else if !own && formats.HeldOut(r.section) && r.partial {
		// The report of a batch may take several lines. An asterisk marks the summary.
		evaluates = l.has(func(v printedValue) bool { return v.running }) && !bytes.Contains(text, []byte("* "))
	}
	if evaluates {
		if r.partial {
			return
		}
		for i := range l.values {
			l.values[i].value = l.values[i].average
		}
	}
	if hasResult {
		r.forms.results++
	}
	if !own && !r.indented {
		l.values = r.results(&l)
	}
	r.record(&l, at, own, sink)
}

// inFrame reports whether a line is the location or the source code of a frame in a traceback. A
// line of stdout may come between the two if it has passed through a pipe, and is not indented.
func (r *printedReader) inFrame(text []byte) bool {
	code := bytes.TrimLeft(text, " \t")
	isIndented := len(code) < len(text)
	switch {
	case bytes.HasPrefix(code, []byte(`File "`)):
		r.frame = 2
		return true
	case r.frame > 0 && isIndented:
		r.frame = 0
		return true
	}
	r.frame = max(0, r.frame-1)
	return false
}

// followSection applies the latest heading's split to a line without one. A line that has a split
// but no values becomes the new heading.
func (r *printedReader) followSection(text []byte, l *printedLine) {
	if l.tag == "" && !l.has(func(v printedValue) bool { return formats.SplitIn(v.name) != "" }) {
		l.tag = r.section
		l.tagEnd = 0
		return
	}
	r.section = ""
	// Before the first position, "test:" is a key of a config, but "Evaluating" is a heading.
	isActivity := len(l.values) == 0 && formats.HeldOut(l.tag) && bytes.HasSuffix(bytes.TrimRight(text[:l.tagEnd], "."), []byte("ting"))
	if len(l.values) == 0 && (r.isUnderWay() || r.announced || isActivity) {
		r.section = l.tag
		r.begun = true
	}
}

// stepOfEvaluation returns the counter of a line such as "step 10/88" below the heading of an
// evaluation, if it does not count up to the same number as the training's steps.
func (r *printedReader) stepOfEvaluation(text []byte, l *printedLine) (counted, bool) {
	if !formats.HeldOut(r.section) || l.tag != "" || containsEpoch(text) {
		return counted{}, false
	}
	c, is := pair(inEpoch(), text)
	training, known := pair(inEpoch(), r.ownLine)
	return c, is && known && c.all != training.all && stepped().Match(text)
}

// batchOfEvaluation returns the counter of a line that reports one batch of an evaluation.
func (r *printedReader) batchOfEvaluation(text []byte, l *printedLine) (counted, bool) {
	if !formats.HeldOut(l.tag) && !l.has(func(v printedValue) bool { return v.running && formats.HeldOut(formats.SplitIn(v.name)) }) {
		return counted{}, false
	}
	c, is := pair(batchCount(), text[l.tagEnd:])
	return c, is && c != (counted{done: r.epoch, all: r.epochs}) && !stepped().Match(text)
}

// tabulated reads a line that is a row of a table or of COCO's summary, and reports whether it is.
func (r *printedReader) tabulated(text []byte, sink formats.Sink) bool {
	l, is := r.table.coco(text)
	var counter []byte
	if !is {
		l, counter, is = r.table.row(text)
	}
	if !is {
		return false
	}
	at := r.end
	own := false
	if counter != nil {
		if at, own = r.place(counter, &l); !own {
			return false
		}
		r.section = ""
	}
	r.forms.results++
	if l.tag == "" || strings.HasPrefix(r.section, "test") {
		l.tag = r.section
	}
	r.record(&l, at, own, sink)
	return true
}

// mayBegin reports whether a line may have a position or a split. It is much faster than scanLine,
// and many programs print nothing of the kind.
func mayBegin(text []byte) bool {
	text = bytes.ToLower(text)
	return slices.ContainsFunc([]string{"epoch", "step", "iter", "updates", "train", "val", "test", "][", "map", "mae", "에", "검증", "테스트"}, func(word string) bool { return bytes.Contains(text, []byte(word)) })
}

// results returns the values of a line without a position, if it reports results.
func (r *printedReader) results(l *printedLine) []printedValue {
	evaluates := func(v printedValue) bool {
		return formats.SplitIn(formats.Qualified(l.tag, "/", v.name)) != "" && v.result
	}
	if !r.isUnderWay() && !r.announced { // settings are printed first
		if !l.has(evaluates) {
			return nil
		}
		return slices.DeleteFunc(l.values, func(v printedValue) bool { return !v.result })
	}
	if l.has(func(v printedValue) bool {
		return evaluates(v) || (v.decimal && (v.result || l.isHeldOut(v)))
	}) {
		return l.values
	}
	return nil
}

// record passes the values of a line to the normalizer. at is their position in epochs.
func (r *printedReader) record(l *printedLine, at float64, own bool, sink formats.Sink) {
	n := &r.norm
	if len(l.values) > 0 {
		r.evaluation.enter(l, [3]float64{at, r.step, r.epoch}, r.isUnderWay())
	}
	for _, v := range l.values {
		isOnOtherLine := !own && v.label != "" && !bytes.Contains(r.ownLine, []byte(v.label))
		if v.label != "" && ((own && !v.weak) || isOnOtherLine) {
			v.name = v.label + "/" + v.name
		}
		v.name = r.evaluation.qualify(l, v)
		key := n.Key(l.tag, v.name)
		if !own && r.running[key] && formats.SplitIn(key) == "" { // it may be the validation's
			v.name, key = summaryPrefix+key, summaryPrefix+key
		}
		if !own && r.isUnderWay() && v.score() {
			suffix, keep := r.repeated(key, v)
			if !keep {
				continue
			}
			v.name += suffix
			key += suffix
		}
		if !n.Keys.Known[key] && len(n.Keys.Known) >= v.limit() {
			n.Keys.Dropped++
			continue
		}
		if !n.Keys.Known[key] && !r.strides.Begun() && formats.HeldOut(formats.SplitIn(key)) {
			r.strides.Evaluated = true
		}
		if own {
			r.running[key] = true
		}
		n.Data = append(n.Data, formats.Datum{Label: n.Label(v.name), Value: v.value})
	}
	if len(n.Data) == 0 {
		return
	}
	if r.forms.losses < trainingLosses && l.hasTrainingLoss() {
		r.forms.losses++
		r.strides.AddLoss()
	}
	n.Split = l.tag
	if !math.IsNaN(r.step) {
		n.Number(n.Label("step"), r.step)
	} else if r.placed {
		n.Number(n.Label("global_step"), at)
	}
	n.Number(n.Label("epoch"), r.epoch)
	n.Emit(sink)
}
