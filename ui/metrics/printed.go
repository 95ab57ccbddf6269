package metrics

import (
	"bytes"
	"math"
	"regexp"
	"slices"
	"sync"
)

// outputFile is the file name that represents a run's output.
const outputFile = "output"

const (
	// maxPrinted is the number of output bytes scanned for metrics.
	maxPrinted = 512 << 20
	// printedStep is the number of bytes that one update scans of a running attempt's output.
	printedStep = 8 << 20
	// maxPrintedKeys is the maximum number of series taken from the output.
	maxPrintedKeys = 50
)

// printedReader extracts named numbers from the output of a run that writes no metrics file. A line
// that has no epoch or step of its own belongs to the preceding one that does:
//
//	step 250: train loss 2.11, val loss 2.24
//	Epoch 3/10
//	val Loss: 0.41 Acc: 0.9
type printedReader struct {
	rest  []byte // current version of the line
	drawn []byte // previous version, if a progress bar redraws it
	skips bool   // too long: skip until the next CR or LF
	norm  normalizer

	placed   bool    // a line had an epoch or step
	epoch    float64 // NaN if unknown
	epochs   float64
	end      float64 // step at the end of the epoch, in epochs
	step     float64 // latest step in this epoch; NaN if the program counts only epochs
	ahead    bool    // the epoch was announced before its steps
	fromZero bool
	batches  float64         // per epoch, according to Keras
	indented bool            // all lines since the epoch's heading were indented
	source   bool            // the next line is source code in a traceback
	section  string          // split named by a heading, such as "Validation:"
	running  map[string]bool // names printed with a position of their own
}

func newPrintedReader() *printedReader {
	return &printedReader{norm: normalizer{printed: true}, epoch: math.NaN(), step: math.NaN(), running: map[string]bool{}}
}

// Feed consumes the next bytes of the output.
func (r *printedReader) Feed(data []byte, sink Sink) {
	for len(data) > 0 {
		end := bytes.IndexAny(data, "\r\n")
		if end < 0 {
			r.keep(data)
			return
		}
		r.keep(data[:end])
		if data[end] == '\n' {
			r.finish(sink)
		} else if len(bytes.TrimSpace(r.rest)) > 0 {
			r.drawn, r.rest = r.rest, r.drawn[:0]
		}
		r.rest, r.skips = r.rest[:0], false
		data = data[end+1:]
	}
}

func (r *printedReader) keep(data []byte) {
	if r.skips = r.skips || len(r.rest)+len(data) > maxRest; r.skips {
		r.rest = r.rest[:0]
		return
	}
	r.rest = append(r.rest, data...)
}

// finish parses the final version of a line.
func (r *printedReader) finish(sink Sink) {
	line := r.rest
	if len(bytes.TrimSpace(line)) == 0 {
		line = r.drawn
	}
	r.line(line, sink)
	r.drawn = r.drawn[:0]
}

// Flush parses any data after the last newline. The output must be complete.
func (r *printedReader) Flush(sink Sink) { r.finish(sink) }

// Told implements reader.
func (r *printedReader) Told() told { return told{Rows: r.norm.rows, Dropped: r.norm.keys.dropped} }

// Patterns for the position of a line.
var (
	// Epoch [1/100], Epoch 3, Epoch: 3, but not the setting "epoch: 3"
	epochHeading = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^Epoch: \d|(?i:\bepoch|에폭|에포크)(?:\s*\[?\s*\d|\s*:\s*\[?\s*\d+\s*[/\]])`)
	})
	stepped = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:(?:^|[^\w/])(?:global[_ ]?step|step|iter|iteration)s?(?:\(train\))?|num_updates)['"]?\s*[:=#]?\s*[\['"]?\s*(\d{1,12})(?:$|[^.\d]|\.\D)`)
	})
	// 50/50 [===] and 50/50 - 1s from Keras
	lead = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*(\d{1,12})/(\d{1,12})\s*(?:\[|-|[━╸╺─])`)
	})
	// [ 50/196], batch 3/20, | 200/ 2983 batches, and the count of a tqdm bar; the last in the line
	batchCount = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^.*(?:[\[|]|\bbatch:?)\s*(\d{1,12})\s*/\s*(\d{1,12})\s*(?:[\](\[,|:]|batches|[a-z]|$)`)
	})
)

func (r *printedReader) line(text []byte, sink Sink) {
	if bytes.ContainsAny(text, "\x1b\b") {
		text = escapes().ReplaceAll(text, nil)
	}
	trimmed, source := bytes.TrimSpace(text), r.source
	if r.source = bytes.HasPrefix(trimmed, []byte(`File "`)); len(trimmed) == 0 || source || r.source {
		return
	}
	r.indented = r.indented && (text[0] == ' ' || text[0] == '\t')
	if !r.placed && !mayBegin(text) {
		return
	}
	l := scanLine(text)
	if len(l.values) == 0 && l.tag == "" && !containsEpoch(text) {
		return
	}
	at, own := r.place(text, &l)
	if own {
		r.section = ""
	}
	if l.tag == "" && !slices.ContainsFunc(l.values, func(v printedValue) bool { return splitIn(v.name) != "" }) {
		l.tag, l.tagEnd = r.section, 0
	} else if r.section = ""; len(l.values) == 0 && r.placed {
		r.section = l.tag
	}
	// The values of single validation batches are not results. After the last, averages are.
	if c, is := pair(batchCount(), text[l.tagEnd:]); is && heldOut(l.tag) && c != (counted{done: r.epoch, all: r.epochs}) && !stepped().Match(text) {
		if r.section = l.tag; c.done < c.all {
			return
		}
		for i := range l.values {
			l.values[i].value = l.values[i].average
		}
	}
	if !own && !r.indented {
		l.values = r.results(&l)
	}
	r.record(&l, at, own, sink)
}

// mayBegin reports whether a line may have a position or a split. It is much faster than scanLine,
// and many programs print nothing of the kind.
func mayBegin(text []byte) bool {
	text = bytes.ToLower(text)
	return slices.ContainsFunc([]string{"epoch", "step", "iter", "updates", "train", "val", "test", "에", "검증", "테스트"}, func(word string) bool { return bytes.Contains(text, []byte(word)) })
}

// results returns the values of a line without a position, if it reports results.
func (r *printedReader) results(l *printedLine) []printedValue {
	other := func(v printedValue) bool {
		split := splitIn(qualified(l.tag, "/", v.name))
		if !r.placed { // settings are printed first
			return split == "" || !isResult(v.name)
		}
		return (!isResult(v.name) || !v.decimal && split == "") && (!v.decimal || !heldOut(split))
	}
	if kept := slices.DeleteFunc(slices.Clone(l.values), other); !r.placed || len(kept) == 0 {
		return kept
	}
	return l.values
}

// record passes the values of a line to the normalizer. at is their position in epochs.
func (r *printedReader) record(l *printedLine, at float64, own bool, sink Sink) {
	n := &r.norm
	for _, v := range l.values {
		key := n.key(l.tag, v.name)
		if !own && r.running[key] && splitIn(key) == "" { // it may be the validation's
			v.name, key = "summary/"+key, "summary/"+key
		}
		if !n.keys.known[key] && len(n.keys.known) >= maxPrintedKeys {
			n.keys.dropped++
			continue
		}
		if own {
			r.running[key] = true
		}
		n.data = append(n.data, datum{label: n.label(v.name), value: v.value})
	}
	if len(n.data) == 0 {
		return
	}
	if n.split = l.tag; !math.IsNaN(r.step) {
		n.number(n.label("step"), r.step)
	} else if r.placed {
		n.number(n.label("global_step"), at)
	}
	n.number(n.label("epoch"), r.epoch)
	n.emit(sink)
}

// place updates the reader's position from a line. It returns the line's position in epochs, which
// is fractional within an epoch, and reports whether the line has a position of its own.
func (r *printedReader) place(text []byte, l *printedLine) (at float64, own bool) {
	s, is := readSign(text)
	if is = is && s.epoch >= 0 && !s.planned; is {
		heading := epochHeading().Match(text)
		if !heading && len(l.values) == 0 {
			return r.end, false
		}
		if epoch := float64(s.epoch); s.exact {
			r.epoch = epoch - 1 + s.bar.part()
			r.end, r.step = r.epoch, math.NaN()
		} else if epoch != r.epoch {
			r.epoch, r.end, r.step, r.ahead, r.batches = epoch, epoch, math.NaN(), len(l.values) == 0, 0
		}
		r.placed, r.indented, r.epochs = true, heading, max(r.epochs, float64(s.epochs))
		if s.exact {
			return r.end, true
		}
	}
	c := s.bar
	if !is || c.all == 0 {
		if len(l.values) == 0 {
			return r.end, is
		}
		if m := stepped().FindSubmatch(text); m != nil && (is || !r.placed || slices.ContainsFunc(l.values, func(v printedValue) bool { return v.decimal })) {
			if r.placed, r.step = true, float64(number(m[1])); !is && !r.ahead {
				r.epoch = math.NaN()
			}
			return r.end, true
		}
		var keras bool
		if c, keras = pair(lead(), text); !keras {
			c, _ = pair(batchCount(), text)
		} else if r.batches == 0 {
			r.batches = c.all
		} else if c.all != r.batches { // model.evaluate
			return r.end, false
		}
		if c.all == 0 || math.IsNaN(r.epoch) || is && c == (counted{done: r.epoch, all: r.epochs}) || !is && heldOut(l.tag+r.section) {
			return r.end, is
		}
	}
	r.fromZero = r.fromZero || s.fromZero || r.epoch == 0
	if r.end, r.step = r.epoch, math.NaN(); r.fromZero {
		r.end++
	}
	return r.end - 1 + c.part(), true
}
