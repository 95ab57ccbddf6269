package history

import (
	"cmp"
	"math"
	"slices"
)

// Rest is a time during which a program saved and its weights did not change, as the hooks saw it.
// Until is 0 if no step was seen afterwards.
type Rest struct {
	Since float64 `json:"since,omitempty"`
	Until float64 `json:"until,omitempty"`
}

// precision is by how much two records of one time may differ, because they were rounded. A small
// file is written within the same tick of the kernel's clock as the step before it.
const precision = 1e-5

// restAt returns the last rest that began by some time, and whether it includes that time. rests
// must be in order.
func restAt(rests []Rest, at float64) (Rest, bool) {
	for _, rest := range slices.Backward(rests) {
		if rest.Since <= at+precision {
			return rest, rest.Until == 0 || at <= rest.Until
		}
	}
	return Rest{}, false
}

// Window is the time during which a program had the weights that a value measured. A file that was
// written then has that score. The zero value is an unknown window.
type Window struct {
	From float64 `json:"from,omitempty"`
	To   float64 `json:"to,omitempty"`
	// Observed is set if the hooks have seen it. Otherwise it is inferred from the times of values.
	Observed bool `json:"observed,omitempty"`
}

// Contains reports whether a time lies in the window.
func (w Window) Contains(at float64) bool {
	return w.To > 0 && w.From <= at+precision && at <= w.To
}

// resolution is by how much the time of a value may be late, since files are sampled.
const resolution = 1.0

// WindowOf returns the window of the i-th value of a score. loss is the run's training loss, whose
// values show that the weights have changed; it may be empty. The curves must be those of one
// attempt that ran from began to ended, and their times must be upper bounds.
func WindowOf(score Curve, i int64, loss Curve, rests []Rest, began, ended float64) Window {
	at := score.At(i).Wall
	previous := began
	next := math.Inf(1)
	if i > 0 {
		previous = score.At(i - 1).Wall
	}
	if i+1 < score.Len {
		next = score.At(i + 1).Wall
	}
	// Values that share a time were seen together, as after a buffered write.
	if !(previous < at && at < next) {
		return Window{}
	}
	// Output that passes through a pipe or a terminal may get its time only after the next step.
	rest, found := restAt(rests, at)
	isSparse := min(at-previous, next-at) > 2*resolution
	if found || (isSparse && rest.Until >= at-resolution) {
		w := Window{From: rest.Since, To: cmp.Or(rest.Until, ended), Observed: true}
		differs := func(j int64) bool { return j < 0 || j >= score.Len || score.At(j).Value != score.At(i).Value }
		if !((w.Contains(previous) && differs(i-1)) || (w.Contains(next) && differs(i+1))) {
			return w
		}
	}
	interval := min(at-previous, next-at)
	if loss.Len >= 2*score.Len && interval < 2*resolution { // later lines may have made it late
		return Window{}
	}
	w := Window{From: at - (at-previous)/2, To: at + interval/4}
	if !found { // the hooks have seen a step after the last save
		w.From = max(w.From, rest.Until)
	}
	if n := loss.count(func(p Point) bool { return p.Wall >= at-resolution }); n > 0 {
		w.From = max(w.From, min(at-resolution, (loss.At(n-1).Wall+at)/2))
	}
	if n := loss.count(func(p Point) bool { return p.Wall > at+resolution }); n < loss.Len {
		w.To = min(w.To, (at+loss.At(n).Wall)/2+resolution/2)
	}
	return w
}
