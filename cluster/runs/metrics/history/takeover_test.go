package history

import "testing"

// A finished run that is continued with more epochs prints its final test at a later epoch, whether
// or not it has loaded its checkpoint.
func TestALaterFinalTestDoesNotProveAContinuation(t *testing.T) {
	epochs := func(began float64, from, to int) Curve {
		return Curve{int64(to - from + 1), func(i int64) Point {
			epoch := float64(from) + float64(i)
			return Point{Step: epoch, Epoch: epoch, Wall: began + 10*epoch, Value: 1 / epoch}
		}}
	}
	test := Pair{Before: epochs(0, 3, 3), After: epochs(100, 6, 6), Result: true, Role: Score}
	for first, want := range map[int]Continuation{1: StartedOver, 4: Continued} {
		loss := Pair{Before: epochs(0, 1, 3), After: epochs(100, first, 6), Result: true, Role: TrainingLoss}
		for _, known := range []Continuation{Undecided, StartedOver} {
			start := Start{Saved: 31, Offered: true, Known: known, Began: []float64{0, 100}}
			if got := Decide([]Pair{loss, test}, start); got != want {
				t.Errorf("from epoch %d, with the record %v: got %v, want %v", first, known, got, want)
			}
		}
	}
}
