package printed

import (
	"bytes"
	"cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
)

// Progress is how far a run has come.
type Progress struct {
	Epoch  int `json:"epoch"`  // that is under way or was the last, from 1
	Epochs int `json:"epochs"` // 0 if nobody says
	// Fraction is of the whole run, 0 to 1; 0 where only the epoch is known.
	Fraction float64 `json:"fraction"`
	// Speed is measured by the run's machine; see Pace.
	Speed Speed `json:"-"`
}

// Tracker follows the output of one attempt. What it has read once stays known: the line that names
// the epoch may lie far behind hundreds of bars. The zero value has read nothing.
type Tracker struct {
	rest  []byte // the last line, which may go on
	holes bool   // some of the output was not read

	epoch, epochs int // from 1
	inner         float64
	zero, one     bool // whether epochs are seen to be counted from 0, or from 1
	exact         bool // lines tell parts of epochs, so bars need not
	fraction      float64
	planned       int // the number of epochs that the program announced
	remark        int // the only epoch so far, if its line may just refer to it

	bar    counted // that stands for the whole run, while nothing names an epoch
	inside bool    // bars begin anew in each epoch, so they say nothing of the whole

	bars     history.Scale
	numbered bool // zero and one are known from an earlier attempt
}

// maxRest is how much of a line without an end is kept.
const maxRest = 8 << 10

// Read takes the next piece of output. skipped says that some of it before this piece was not read;
// epochs is what the config says, 0 if it does not.
func (t *Tracker) Read(text []byte, skipped bool, epochs int) {
	if skipped {
		t.holes = true
		t.rest = nil
	}
	text = append(t.rest, text...)
	for len(text) > 0 {
		end := bytes.IndexAny(text, "\r\n")
		if end < 0 {
			break
		}
		t.line(text[:end], epochs)
		text = text[end+1:]
	}
	t.line(bytes.TrimRight(text, "0123456789"), epochs) // a bar has no end; a number may go on
	t.rest = bytes.Clone(text[max(0, len(text)-maxRest):])
}

// Now gives how far the run is; ok is false when it has not said so.
func (t *Tracker) Now() (p Progress, ok bool) {
	if t.epoch == 0 && (t.bar.all == 0 || t.inside) {
		return Progress{}, false
	}
	return t.rebased(Progress{Epoch: t.epoch, Epochs: t.epochs, Fraction: t.fraction}), true
}

// Planned returns the number of epochs that the output has announced, or 0.
func (t *Tracker) Planned() int { return t.planned }

func (t *Tracker) line(line []byte, epochs int) {
	s, ok := readSign(line)
	if !ok || (!s.planned && bytes.Contains(line, []byte("Namespace("))) { // epoch=10 is a setting there
		return
	}
	if !s.planned && (s.whole || s.epoch < 0) {
		t.bars.Now.AddBar(s.bar.done, s.bar.all)
	}
	epochs = cmp.Or(t.planned, epochs)
	switch {
	case s.planned:
		t.planned = s.epochs
	case s.whole: // a bar over epochs, or over all steps
		t.whole(s.bar)
	case s.epoch >= 0:
		t.dropRemark(s, line)
		t.named(s, epochs)
	case t.exact:
	case t.epoch > 0:
		t.within(s.bar)
	case s.bar.all == float64(epochs):
		t.overEpochs(s.bar)
	default:
		t.alone(s.bar)
	}
}

// dropRemark forgets a first epoch such as that of a pretrained model, once the training names a
// lower one.
func (t *Tracker) dropRemark(s sign, line []byte) {
	if s.epoch < t.remark {
		t.epoch, t.fraction = 0, 0
	}
	if s.epoch != t.remark { // each rank may print it
		t.remark = 0
	}
	m := mention{counter: float64(s.epoch), isEpoch: true, isBare: s.epochs == 0 && s.bar.all == 0}
	if t.epoch == 0 && m.isRemark(line) {
		t.remark = s.epoch
	}
}

// named takes a line that names an epoch.
func (t *Tracker) named(s sign, epochs int) {
	if t.epoch == 0 && !t.numbered { // the first one tells
		t.zero = s.epoch == 0 || s.certain
		t.one = s.epoch == 1 && !t.holes
	}
	epoch := s.epoch
	mayCountFromZero := s.fromZero && !t.one && (epochs == 0 || s.epoch < epochs)
	if t.zero || mayCountFromZero {
		epoch++
	}
	all := s.epochs
	if all == 0 {
		all = max(t.epochs, epochs)
	}
	if all > 0 && epoch > all {
		if !t.zero || epoch > all+1 {
			return // it is about something else
		}
		all = epoch // from 0 to the last one
	}
	if t.epoch == 0 && s.epochs == 0 && epoch > 1 && epoch == all && s.bar.all == 0 {
		return // a setting called "epoch"
	}
	if epoch < t.epoch {
		return // the best one, or the one that is resumed from
	}
	if epoch > t.epoch {
		if t.epoch == 0 && t.bar.part() == 1 { // that bar counted something else, such as images
			t.fraction = 0
		}
		t.epoch = epoch
		t.inner = 0
	}
	t.exact = t.exact || s.exact
	t.epochs = all
	t.within(s.bar)
}

// within takes how far the epoch is.
func (t *Tracker) within(bar counted) {
	t.inner = max(t.inner, bar.part())
	if t.epochs > 0 {
		t.grow((float64(t.epoch-1) + t.inner) / float64(t.epochs))
	} else {
		t.fraction = 0
	}
}

func (t *Tracker) overEpochs(bar counted) {
	t.epochs = int(bar.all)
	t.epoch = max(t.epoch, min(int(bar.done)+1, t.epochs))
	t.grow(bar.part())
}

// whole takes a bar that counts epochs, or all steps of the run.
func (t *Tracker) whole(bar counted) {
	if bar.epochs {
		t.overEpochs(bar)
		return
	}
	t.bar = bar
	t.grow(bar.part())
}

// alone takes a bar of which nobody says what it counts: the longest one stands for the run, unless
// it begins anew.
func (t *Tracker) alone(bar counted) {
	switch {
	case t.inside || bar.all < t.bar.all:
	case bar.all == t.bar.all && bar.done < t.bar.done:
		t.inside = true
		t.fraction = 0
	default:
		t.bar = bar
		t.grow(bar.part())
	}
}

// grow keeps the fraction from going back.
func (t *Tracker) grow(fraction float64) { t.fraction = min(1, max(t.fraction, fraction)) }

// Bars returns how far the longest progress bar has come, here and in the earlier attempts.
func (t *Tracker) Bars() history.Scale { return t.bars }

// Continuing returns a Tracker for an attempt that continues others. first has read the output of
// the attempt that started from scratch, which alone shows how the program counts, and last that
// of the attempt that is being continued.
func Continuing(first, last *Tracker) Tracker {
	return Tracker{
		zero: first.zero, one: first.one, numbered: first.epoch > 0, planned: first.planned, inside: first.inside,
		bars: history.Scale{Past: history.Past{First: first.bars.Now, Last: last.bars.Now}},
	}
}

// rebased converts the progress of a bar that counts only the remaining work.
func (t *Tracker) rebased(p Progress) Progress {
	bar := t.bars.Now
	switch offset, _ := t.bars.Skipped(bar); {
	case offset == 0:
	case p.Epoch == 0:
		p.Fraction = (offset + bar.Last()) / (offset + float64(bar.Total()))
	case p.Epochs == bar.Total():
		return p.After(offset)
	}
	return p
}

// After returns the progress of a run that has done some epochs before those that p counts.
func (p Progress) After(done float64) Progress {
	if p.Epoch > 0 {
		p.Epoch += int(done)
	}
	if rest := float64(p.Epochs); rest > 0 {
		p.Epochs = int(done + rest)
		p.Fraction = (done + p.Fraction*rest) / (done + rest)
	}
	return p
}
