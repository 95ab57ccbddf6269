package metrics

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

// Course summarizes the positions that one attempt has reported on one scale, such as its epochs.
// The zero value has none.
type Course struct {
	lowest [2]float64 // the two lowest distinct positions; the second is +Inf until there is one
	last   float64
	// reached is the highest position that was a step forward. A position that is merely mentioned
	// first, as in "resuming from epoch 5" or a printed config, is not.
	reached float64
	seen    bool
	total   float64 // 0 if unknown
	bar     bool    // the positions are samples of a progress bar
	repeats bool    // the bar has started again, so it does not measure the whole run
}

// Span returns the course of count evenly spaced positions.
func Span(from, to float64, count uint64) Course {
	var c Course
	if count == 0 || math.IsNaN(to-from) || math.IsInf(to-from, 0) {
		return c
	}
	c.add(from)
	if count > 1 && to > from {
		c.add(min(to, from+max(1, (to-from)/float64(count-1))))
		c.add(to)
	}
	return c
}

// Known reports whether the course has a position.
func (c Course) Known() bool { return c.seen }

// End returns how far the attempt got.
func (c Course) End() float64 {
	if c.reached > 0 {
		return c.reached
	}
	return c.last
}

// Total returns the length that the program has stated, or 0.
func (c Course) Total() int { return int(c.total) }

// Start returns the lowest position.
func (c Course) Start() float64 { return c.lowest[0] }

func (c *Course) add(at float64) {
	switch {
	case !c.seen:
		c.seen, c.lowest = true, [2]float64{at, math.Inf(1)}
	case at < c.lowest[0]:
		c.lowest = [2]float64{at, c.lowest[0]}
	case at > c.lowest[0]:
		c.lowest[1] = min(c.lowest[1], at)
		if at > c.last {
			c.reached = max(c.reached, at)
		}
	}
	c.last = at
}

// addBar follows the longest progress bar.
func (c *Course) addBar(b counted) {
	switch {
	case b.all < c.total:
		return
	case b.all > c.total: // a bar of similar length is that of another epoch
		*c = Course{bar: true, total: b.all, repeats: c.total >= b.all/2}
	case b.done < c.last:
		c.repeats = true
	}
	if b.done > 0 { // tqdm shows 0 before it skips to the checkpoint
		c.add(b.done)
	}
}

// Courses are the courses in an attempt's output.
type Courses struct{ Epochs, Bar Course }

func (c *Courses) add(s sign) {
	switch {
	case s.planned:
	case s.whole || s.epoch < 0:
		c.Bar.addBar(s.bar)
	case s.exact:
		c.Epochs.add(float64(s.epoch-1) + s.bar.done)
	default:
		c.Epochs.add(float64(s.epoch))
		c.Epochs.total = max(c.Epochs.total, float64(s.epochs))
	}
}

// addQuoted takes the epoch from a log line of transformers 5, which prints numbers as strings.
// Progress does not use it, because the Trainer's bar covers the whole run.
func (c *Courses) addQuoted(line []byte) {
	_, rest, _ := bytes.Cut(line, []byte("'epoch': '"))
	if text, _, closed := bytes.Cut(rest, []byte("'")); closed {
		if epoch, err := strconv.ParseFloat(string(text), 64); err == nil && epoch >= 0 && epoch < math.MaxInt32 {
			c.Epochs.add(epoch)
		}
	}
}

// Continuation is how an attempt relates to the work of earlier ones.
type Continuation int

// The values of Continuation.
const (
	Undecided   Continuation = iota
	Continued                // it has passed the earlier attempts without repeating their work
	StartedOver              // it is repeating their work from the beginning
)

// Past describes the attempts that precede one, on one scale.
type Past struct {
	// First is the course of the attempt that started from scratch, which ran for Took.
	First Course
	Took  time.Duration
	// Last is the course of the attempt that is being continued.
	Last Course
}

const (
	// skipSpeedup is how much faster than the first attempt a program must count for that to be a
	// replay of its history rather than training.
	skipSpeedup = 5
	// enoughRepeated is how much repeated work proves a restart before half of it is repeated. It is
	// less than the default slice, so that the verdict precedes the next pause.
	enoughRepeated = 20 * time.Minute
)

// offset returns what a program that counts only its remaining work has left out of c.
func (p Past) offset(c Course) float64 {
	if c.total > 0 && c.total < p.First.total && (c.bar || c.Start() <= max(1, p.First.Start())) {
		return p.First.total - c.total
	}
	return 0
}

// End returns how far the earlier attempts got.
func (p Past) End() float64 { return p.Last.End() + p.offset(p.Last) }

// skipped is like offset for the attempt that continues p. ok is false if c measures something
// other than the remaining part of the same run.
func (p Past) skipped(c Course) (offset float64, ok bool) {
	offset, end := p.offset(c), p.End()
	perEpoch := p.First.repeats || p.Last.repeats || c.repeats || p.First.End() >= p.First.total
	if !p.First.seen || !p.Last.seen || !c.seen || c.bar && (perEpoch || c.total > p.First.total) {
		return 0, false
	}
	return offset, offset <= end+end/10+1
}

// AtBeginning reports whether an attempt has shown the position at which the first one began.
func (p Past) AtBeginning(c Course) bool {
	return c.seen && p.offset(c) == 0 && c.Start() <= max(p.First.Start(), p.slack())
}

// slack returns how far the first samples of two bars may differ.
func (p Past) slack() float64 {
	if p.First.bar {
		return p.End() / 5
	}
	return 0
}

// Judge compares the course of an attempt that has run for elapsed with its past. A program may
// repeat the epoch that it saved last, or count quickly through the work that it skips.
func (p Past) Judge(c Course, elapsed time.Duration) Continuation {
	offset, ok := p.skipped(c)
	if !ok {
		return Undecided
	}
	origin, second, end, at := p.First.lowest[0], p.First.lowest[1], p.End(), c.reached+offset
	passed, halfway := c.reached > 0 && at > end, (origin+end)/2
	switch {
	case !p.AtBeginning(c):
	case !(end >= second+(second-origin)): // too early to tell a restart from a repeated epoch
		return Undecided
	case c.lowest[1] > max(second, p.slack()): // one early position may be that of the best epoch
		passed = passed && c.lowest[1] > halfway
	default:
		repeated := time.Duration(float64(p.Took) * min(1e3, (min(at, end)-origin)/(p.First.End()-origin)))
		if elapsed >= repeated/skipSpeedup {
			if c.reached > 0 && (at >= halfway || repeated >= enoughRepeated) {
				return StartedOver
			}
			return Undecided
		}
	}
	if passed {
		return Continued
	}
	return Undecided
}

// Courses returns the positions that the output has reported.
func (t *Tracker) Courses() Courses { return t.courses }

// Continuing returns a Tracker for an attempt that continues others. first has read the output of
// the attempt that started from scratch, which alone shows how the program counts, and last that
// of the attempt that is being continued.
func Continuing(first, last *Tracker) Tracker {
	return Tracker{
		zero: first.zero, one: first.one, numbered: first.epoch > 0, planned: first.planned, inside: first.inside,
		pastEpochs: Past{First: first.courses.Epochs, Last: last.courses.Epochs},
		pastBar:    Past{First: first.courses.Bar, Last: last.courses.Bar},
	}
}

// rebased converts the progress of a program that counts only its remaining work.
func (t *Tracker) rebased(p Progress) Progress {
	if offset, ok := t.pastEpochs.skipped(t.courses.Epochs); ok && offset > 0 && p.Epochs > 0 {
		return p.after(offset, float64(p.Epochs))
	}
	bar := t.courses.Bar
	offset, ok := t.pastBar.skipped(bar)
	switch {
	case !ok || offset == 0:
	case p.Epoch == 0:
		p.Fraction = (offset + bar.last) / (offset + bar.total)
	case float64(p.Epochs) == bar.total:
		return p.after(offset, bar.total)
	}
	return p
}

// after returns the progress through rest epochs as a part of a run that did others before them.
func (p Progress) after(done, rest float64) Progress {
	return Progress{Epoch: p.Epoch + int(done), Epochs: int(done + rest), Fraction: (done + p.Fraction*rest) / (done + rest)}
}
