package printed

import (
	"bytes"
	"math"
	"regexp"
	"sync"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// position is how far a training has come, according to its output.
type position struct {
	placed   bool    // a line had an epoch or step
	epoch    float64 // NaN if unknown
	epochs   float64
	end      float64 // step at the end of the epoch, in epochs
	step     float64 // latest step in this epoch; NaN if the program counts only epochs
	ahead    bool    // the epoch was announced before its steps
	fromZero bool
	batches  float64 // per epoch, according to Keras
	indented bool    // all lines since the epoch's heading were indented
	latest   sign    // of the latest line, if that named an epoch
}

// Patterns for the position of a line.
var (
	// Epoch [1/100], Epoch 3, Epoch: 3, but not the setting "epoch: 3"
	epochHeading = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^Epoch: ?\d|(?i:\bepoch|에폭|에포크)(?:\s*\[?\s*\d|\s*:\s*\[?\s*\d+\s*[/\]])`)
	})
	stepped = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:(?:^|[^\w/])(?:global[_ ]?step|step|iter|iteration)s?(?:\(train\))?|num_updates)['"]?\s*[:=#]?\s*[\['"]?\s*([1-9]\d{0,2}(?:,\d{3}){1,3}|\d{1,12})(?:$|[^.\dms]|\.\D)`)
	})
	// Best: 29.3 @epoch 2, where the epoch is not that of the line
	bestPosition = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:@ ?|\bat |\bin |best[ _])(?:epoch|iter|step)`)
	})
	// [50/1500] at the start of a line, in a program that names no epochs
	leadingCount = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*\[\s*(\d{1,12})/(\d{1,12})\]`) })
	// 50/50 [===] and 50/50 - 1s from Keras
	lead = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*(\d{1,12})/(\d{1,12})\s*(?:\[|-|[━╸╺─])`)
	})
	// [====>...] Loss: 0.5 | Acc: 90% (90/100) 50/50, where the count follows the bar
	afterBar = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*\[[=>.]{4}.*? (\d{1,12})/(\d{1,12})(?: |$)`) })
	// [ 50/196], batch 3/20, | 200/ 2983 batches, and the count of a tqdm bar; the last in the line
	batchCount = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^.*(?:[\[|]|\bbatch:?)\s*(\d{1,12})\s*/\s*(\d{1,12})\s*(?:[\](\[,|:]|batches|[a-z]|$)`)
	})
)

// place is like follow, but it ignores lines that only mention an epoch.
func (r *printedReader) place(text []byte, l *printedLine) (at float64, own bool) {
	next := r.position
	at, own = next.follow(text, l, r.section)
	m := mention{
		counter:  next.step,
		isEpoch:  next.latest.epoch >= 0,
		isBare:   next.latest.epochs == 0 && next.latest.bar.all == 0 && !formats.HeldOut(l.tag) && !l.has(printedValue.isLoss),
		goesBack: next.epoch < r.epoch,
		results:  r.forms.results,
	}
	if m.isEpoch {
		m.counter = next.epoch
	}
	isPosition := own && r.forms.admit(text, m)
	if isPosition && m.isEpoch && m.isBare && !l.hasResult() {
		r.strides.AddEpoch(m.counter)
		isPosition = !r.forms.earlier.Occasional
	} else if isPosition {
		r.strides.Reliable = true
	}
	if own && !isPosition {
		l.values = r.results(l)
		// A line that only later attempts print must not make them read more than the first.
		r.announced = !r.forms.earlier.MayResume || r.forms.earlier.Placed
		r.begun = true
		return r.end, false
	}
	r.position = next
	if m.isEpoch && r.onEpoch != nil && r.epoch != r.marked {
		r.marked = r.epoch
		r.onEpoch(formats.Point{Step: r.epoch, Epoch: r.epoch, Wall: formats.NoTime(), Value: float64(r.latest.epochs)})
	}
	return at, own
}

// follow updates the position from a line. It returns the line's position in epochs, which
// is fractional within an epoch, and reports whether the line has a position of its own.
func (p *position) follow(text []byte, l *printedLine, section string) (at float64, own bool) {
	p.latest = sign{epoch: -1}
	s, is := readSign(text)
	is = is && s.epoch >= 0 && !s.planned
	if is {
		heading := epochHeading().Match(text) || (p.placed && bytes.HasPrefix(bytes.TrimSpace(text), []byte(`"epoch":`)))
		if !heading && len(l.values) == 0 {
			return p.end, false
		}
		if epoch := float64(s.epoch); s.exact {
			p.epoch = epoch - 1 + s.bar.part()
			p.end = p.epoch
			p.step = math.NaN()
		} else if epoch != p.epoch {
			p.epoch = epoch
			p.end = epoch
			p.step = math.NaN()
			p.batches = 0
			p.ahead = !l.hasResult()
		}
		p.placed = true
		p.indented = heading
		p.epochs = max(p.epochs, float64(s.epochs))
		p.latest = s
		if s.exact {
			return p.end, true
		}
	}
	c := s.bar
	if !is || c.all == 0 {
		if len(l.values) == 0 {
			return p.end, is
		}
		if m := stepped().FindSubmatch(text); m != nil && (is || !p.placed || l.has(func(v printedValue) bool { return v.decimal })) {
			p.placed = true
			p.step = float64(number(bytes.ReplaceAll(m[1], []byte(","), nil)))
			if !is && !p.ahead {
				p.epoch = math.NaN()
			}
			return p.end, true
		}
		if c, is := pair(leadingCount(), text); is && p.epochs == 0 && math.IsNaN(p.epoch) && l.has(printedValue.isLoss) {
			p.placed = true
			p.step = c.done
			return p.end, true
		}
		var keras bool
		if c, keras = pair(lead(), text); !keras {
			c, keras = pair(afterBar(), text)
		}
		if !keras {
			c, _ = pair(batchCount(), text)
		} else if p.batches == 0 {
			p.batches = c.all
		} else if c.all != p.batches { // an evaluation, such as model.evaluate
			return p.end, false
		}
		repeatsEpoch := is && c == (counted{done: p.epoch, all: p.epochs})
		evaluates := !is && formats.HeldOut(l.tag+section)
		if c.all == 0 || math.IsNaN(p.epoch) || repeatsEpoch || evaluates {
			return p.end, is
		}
	}
	p.fromZero = p.fromZero || s.fromZero || p.epoch == 0
	p.end = p.epoch
	p.step = math.NaN()
	if p.fromZero {
		p.end++
	}
	return p.end - 1 + c.part(), true
}
