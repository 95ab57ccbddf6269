package history

import (
	"math"
	"sort"
)

// Point is one logged value. Epoch is NaN if it is unknown.
type Point struct{ Step, Epoch, Wall, Value float64 }

// Curve holds the values of a series, in the order in which they were logged.
type Curve struct {
	Len int64
	At  func(i int64) Point
}

func (c Curve) last() Point { return c.At(c.Len - 1) }

// From returns the curve without its first n points.
func (c Curve) From(n int64) Curve {
	return Curve{c.Len - n, func(i int64) Point { return c.At(n + i) }}
}

// count returns the number of points before the first one that has reached a place.
func (c Curve) count(reached func(Point) bool) int64 {
	return int64(sort.Search(int(c.Len), func(i int) bool { return reached(c.At(int64(i))) }))
}

// until returns the number of points that were logged by a time.
func (c Curve) until(wall float64) int64 {
	return c.count(func(p Point) bool { return p.Wall > wall })
}

func (c Curve) beforeStep(step float64) int64 {
	return c.count(func(p Point) bool { return p.Step >= step })
}

func (c Curve) throughStep(step float64) int64 {
	return c.count(func(p Point) bool { return p.Step > step })
}

// before returns the number of points that precede p. At p's own step, those are the points of an
// earlier epoch.
func (c Curve) before(p Point) int64 {
	return c.count(func(q Point) bool { return q.Step > p.Step || (q.Step == p.Step && !(q.Epoch < p.Epoch)) })
}

// notAfter returns the number of points that are not known to follow a point of another series. An
// evaluation often has the step of the next epoch's first batch, and yet precedes it.
func (c Curve) notAfter(p Point) int64 {
	return c.count(func(q Point) bool {
		isLater := q.Epoch > p.Epoch || q.Wall > p.Wall
		return q.Step > p.Step || (q.Step == p.Step && isLater)
	})
}

// gap returns the distance between the last two steps. For a single point, that is its step.
func (c Curve) gap() float64 {
	last := c.last().Step
	if n := c.beforeStep(last); n > 0 {
		return last - c.At(n-1).Step
	}
	return last
}

// upTo returns the number of points that belong to a save at the given time. A value that follows
// at once belongs to it too, because programs log and save in either order.
func (c Curve) upTo(saved float64) int64 {
	n := c.until(saved)
	if n == c.Len {
		return n
	}
	next := c.At(n).Wall
	interval := math.NaN()
	if n > 0 {
		interval = next - c.At(n-1).Wall
	} else if c.Len > 1 {
		interval = c.At(1).Wall - next
	}
	if next-saved < interval/4 {
		n++
	}
	return n
}

// Role is what a series measures, according to its name.
type Role int

// The values of Role.
const (
	Other Role = iota
	TrainingLoss
	Score // it names no split, and so may belong to a batch or to an evaluation
	HeldOut
)

// Evaluates reports whether a series may belong to an evaluation.
func (r Role) Evaluates() bool { return r == Score || r == HeldOut }

// Pair is one series in the history so far and in the next attempt. Either curve may be empty.
type Pair struct {
	Before, After Curve
	// Log is equal for the series of one file, or of the output.
	Log string
	// Printed is set for those of the output.
	Printed bool
	// RowsBefore and RowsAfter are set if the steps only count rows or calls, and so say nothing
	// about the training. Series that share such a counter have the same name there.
	RowsBefore, RowsAfter string
	// UnplacedBefore and UnplacedAfter count the values that precede the first one with a position,
	// such as an evaluation before training. Their steps mean nothing.
	UnplacedBefore, UnplacedAfter int64
	// Shift is what was added to the steps of the latest attempt in Before.
	Shift float64
	// Result is set for a series that measures the model, such as a loss.
	Result bool
	Role   Role
	// Named is set for the epochs that the output names. Its values are their total, or 0.
	Named bool

	trained bool // see opening
}

func (p *Pair) complete() bool { return p.Before.Len > 0 && p.After.Len > 0 }

// startup returns 1 if the attempt's first value was logged before its training went on, such as an
// evaluation of the loaded model at step 0, and otherwise 0.
func (p *Pair) startup() int64 {
	if p.Before.Len < 2 || p.After.Len < 2 || p.RowsAfter != "" || p.trained {
		return 0
	}
	first, second := p.After.At(0), p.After.At(1)
	jumps := first.Step <= p.Before.At(0).Step && second.Step-first.Step > 1.5*(p.Before.At(1).Step-p.Before.At(0).Step)
	if first.Step > second.Step || (jumps && second.Step > p.Before.At(1).Step) {
		return 1
	}
	return 0
}

// stepsContinue reports whether a point lies beyond the beginning of the history. It must reach the
// second step, since a program that logs by the clock never has the same first step twice.
func (p *Pair) stepsContinue(next Point) bool {
	second := p.Before.count(func(q Point) bool { return q.Step > p.Before.At(0).Step })
	return p.RowsAfter == "" && next.Step > p.Before.At(0).Step && (second == p.Before.Len || next.Step >= p.Before.At(second).Step)
}

// epochsContinue is like stepsContinue for epochs.
func (p *Pair) epochsContinue(next Point) bool {
	first := p.Before.At(0).Epoch
	if math.IsNaN(first) && p.Before.Len > 1 { // an evaluation before training
		first = p.Before.At(1).Epoch
	}
	return next.Epoch > first && (next.Epoch >= first+1 || p.stepsContinue(next))
}

// skippedEpochs returns the number of epochs that a program leaves out because it counts only those
// that remain, as in "Epoch 1/6" after "Epoch 4/10".
func (p *Pair) skippedEpochs() float64 {
	if !p.Named || !p.complete() {
		return 0
	}
	before := CourseOf(p.Before)
	offset, _ := Past{First: before, Last: before}.Skipped(CourseOf(p.After))
	return offset
}

// repeatsStart reports whether the attempt's first results are exactly those of the history. It has
// then either written the history again or trained from the same seed.
func repeatsStart(pairs []*Pair, start Start) (same bool) {
	for _, p := range pairs {
		if !p.Result || !p.complete() || p.trained {
			continue
		}
		a := p.Before.At(0)
		b := p.After.At(0)
		followsSave := start.Saved > 0 && p.Before.upTo(start.Saved) == 0 // so it is measured again
		countsRows := p.RowsBefore != "" && p.RowsAfter != ""
		switch {
		case a.Value == b.Value && (a.Step == b.Step || countsRows):
			same = true
		case !followsSave:
			return false
		}
	}
	return same
}

// byLog groups the series by the file that they were logged to.
func byLog(pairs []Pair) (logs [][]*Pair) {
	index := map[string]int{}
	for i := range pairs {
		p := &pairs[i]
		if _, known := index[p.Log]; !known {
			index[p.Log] = len(logs)
			logs = append(logs, nil)
		}
		logs[index[p.Log]] = append(logs[index[p.Log]], p)
	}
	return logs
}
