package metrics

import (
	"bytes"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// outputFile is the file name that represents a run's output.
const outputFile = "output"

const (
	// maxPrinted is the number of output bytes scanned for metrics.
	maxPrinted = 512 << 20
	// maxPrintedKeys is the maximum number of series taken from the output.
	maxPrintedKeys = 50
)

// printedReader extracts named numbers from output lines that mention an epoch or a step:
//
//	Epoch 3/10 - loss: 0.41 - acc: 0.9
//	step 250: train loss 2.11, val loss 2.24
//
// Indented lines below an epoch's heading belong to that epoch:
//
//	Epoch [1/100] ━━━━━━━━ 100%
//	  train_loss: 2.305
//
// It is used for runs that write no metrics file.
type printedReader struct {
	rest    []byte // current version of the line
	drawn   []byte // previous version, if a progress bar redraws it
	skips   bool   // too long: skip until the next CR or LF
	epoch   int    // from a Keras-style epoch line; -1 for none
	heading *Point // position of the epoch heading above the current indented lines, or nil
	known   map[string]bool
	rows    int
	dropped int
}

func newPrintedReader() *printedReader { return &printedReader{epoch: -1, known: map[string]bool{}} }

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
			r.end(sink)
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

// end parses the final version of a line.
func (r *printedReader) end(sink Sink) {
	line := r.rest
	if len(bytes.TrimSpace(line)) == 0 {
		line = r.drawn
	}
	r.line(line, sink)
	r.drawn = r.drawn[:0]
}

// Flush parses any data after the last newline. The output must be complete.
func (r *printedReader) Flush(sink Sink) { r.end(sink) }

// Told implements reader.
func (r *printedReader) Told() told { return told{Rows: r.rows, Dropped: r.dropped} }

// Patterns for named numbers and for steps.
var (
	named = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\b(train|training|val|valid|validation|test|eval|best)[ _-]+)?([\p{L}_][\p{L}\d_./@-]*)['"]?\s*[=:]\s*(?:tensor\()?([-+]?(?:\d+\.?\d*(?:e[-+]?\d+)?|nan\b|inf\b))(.?)`)
	})
	// Names that need no = or : before the number: loss 0.41, Acc@1 57.1
	worded = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\b(train|training|val|valid|validation|test|eval|best)[ _-]+)?\b([a-z_]*(?:loss|acc|accuracy|acc@\d|f1|auc|iou|map|psnr|mse|mae|lr))\s+([-+]?(?:\d+\.?\d*(?:e[-+]?\d+)?|nan\b|inf\b))(.?)`)
	})
	// Epoch [1/100], Epoch 3: but not the setting "epoch: 3"
	epochHeading = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\bepoch|에폭|에포크)(?:\s*\[?\s*\d|\s*:\s*\[?\s*\d+\s*[/\]])`)
	})
	// A line that starts with a named number, which excludes source code in tracebacks.
	leadingValue = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^[\s*•-]+[\p{L}_][\p{L}\d_./@ -]*?(?:\s*:\s*|=)[-+]?(?:\d|nan\b|inf\b)`)
	})
	stepped = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b(?:global[_ ]?step|step|iter|iteration)s?['"]?\s*[:=#]?\s*\[?\s*(\d{1,12})`)
	})
)

func (r *printedReader) line(line []byte, sink Sink) {
	if !containsEpoch(line) && r.epoch < 0 && r.heading == nil && !bytes.Contains(line, []byte("tep")) && !bytes.Contains(line, []byte("ter")) {
		return
	}
	line = escapes().ReplaceAll(line, nil)
	if len(bytes.TrimSpace(line)) == 0 {
		return
	}
	indented := line[0] == ' ' || line[0] == '\t'
	p, ok := r.place(line)
	switch {
	case ok && epochHeading().Match(line):
		r.heading = &Point{Step: p.Step, Wall: p.Wall, Epoch: p.Epoch}
	case !indented:
		r.heading = nil
	case r.heading != nil && leadingValue().Match(line) && !ok:
		p, ok = *r.heading, true
	}
	if !ok {
		return
	}
	found := map[string]bool{}
	for _, form := range []*regexp.Regexp{named(), worded()} {
		for _, m := range form.FindAllSubmatch(line, -1) {
			name, number := string(m[2]), m[3]
			// 10:00:00, 3/10, 5s.
			if next := string(m[4]); strings.ContainsAny(next, ":/_") || next != "" && next != "e" && letter(next[0]) {
				continue
			}
			if part := strings.ToLower(string(m[1])); part == "best" {
				continue
			} else if part != "" {
				name = part + "_" + name
			}
			v, is := value(number, false)
			if !is || found[name] || isCount(plainName(name)) || plainName(name) == "epoch" || worth(name) == worthless && !bytes.ContainsAny(number, ".eEnN") {
				continue
			}
			if !r.known[name] && len(r.known) >= maxPrintedKeys {
				r.dropped++
				continue
			}
			r.known[name], found[name] = true, true
			p.Value = v
			sink(name, p)
		}
	}
	if len(found) > 0 {
		r.rows++
	}
}

func letter(c byte) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }

// place returns the epoch or step of a line. Within an epoch, the result is fractional.
func (r *printedReader) place(line []byte) (Point, bool) {
	p := Point{Wall: noTime(), Epoch: math.NaN()}
	s, is := readSign(line)
	switch {
	case is && s.epoch >= 0:
		p.Step = float64(s.epoch)
		if s.bar.all > 0 {
			if p.Step += s.bar.part(); !s.fromZero {
				p.Step--
			}
		}
		r.epoch = -1
		if !slices.Contains(line, '=') && !bytes.Contains(line, []byte(": ")) && len(bytes.TrimSpace(line)) < 20 {
			r.epoch = s.epoch
		}
		return p, true
	case r.epoch >= 0:
		if c, is := pair(lead(), line); is {
			p.Step = float64(r.epoch-1) + c.part()
			return p, true
		}
	}
	if m := stepped().FindSubmatch(line); m != nil {
		p.Step = float64(number(m[1]))
		return p, true
	}
	return p, false
}

// lead matches the start of a Keras line that belongs to the preceding epoch line: 50/50 [===],
// 50/50 - 1s - loss: 0.4
var lead = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\s*(\d{1,12})/(\d{1,12})\s*(?:\[|-|[━╸╺─])`)
})
