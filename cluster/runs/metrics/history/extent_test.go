package history

import "testing"

// AugMix prints a batch right after its step, and an epoch after its batches and its save.
func TestTheBatchAfterASaveIsAbandoned(t *testing.T) {
	curve := func(points ...Point) Curve {
		return Curve{int64(len(points)), func(i int64) Point { return points[i] }}
	}
	at := func(epoch, wall float64) Point { return Point{Step: epoch, Epoch: epoch, Wall: wall, Value: 1 / wall} }
	seams := Join([]Pair{
		{Named: true, Before: curve(at(1, 10), at(2, 20)), After: curve(at(3, 60), at(4, 70))},
		{
			Result: true, Before: curve(at(1, 10), at(1, 15), at(2, 20), at(2, 20.497)),
			UnplacedAfter: 3, After: curve(at(1, 51), at(2, 54), at(3, 57), at(3, 60)),
		},
	}, Start{Saved: 19.99, Offered: true, Began: []float64{1, 45}, Rests: []Rest{{Since: 19, Until: 20.5}}})
	if got := seams[1]; got.Keep != 3 || got.Placed != 3 {
		t.Errorf("%+v", got)
	}
}

// A batch that is printed within a tick of the save has its time, or an earlier one.
func TestTheUsualNumberOfBatchesDecidesWithoutHooks(t *testing.T) {
	curve := func(points ...[2]float64) Curve {
		return Curve{int64(len(points)), func(i int64) Point {
			return Point{Step: points[i][0], Epoch: points[i][0], Wall: points[i][1], Value: 1 / points[i][1]}
		}}
	}
	type at = [2]float64
	seams := Join([]Pair{
		{Named: true, Before: curve(at{1, 10}, at{2, 20}), After: curve(at{3, 60}, at{4, 70})},
		{
			Result: true, Role: TrainingLoss, Before: curve(at{1, 10}, at{1, 13}, at{1, 17}, at{2, 20}),
			UnplacedAfter: 3, After: curve(at{1, 50}, at{2, 53}, at{3, 57}, at{3, 60}),
		},
	}, Start{Saved: 20.0004, Offered: true, Began: []float64{1, 45}})
	if got := seams[1]; got.Keep != 3 || got.Placed != 3 {
		t.Errorf("%+v", got)
	}
}

func TestAScoreThatEachLoadPrintsIsNoStartOver(t *testing.T) {
	once := func(wall float64) Curve {
		return Curve{1, func(int64) Point { return Point{Step: 1, Wall: wall, Value: 0.5} }}
	}
	score := Pair{Result: true, RowsBefore: "rows", RowsAfter: "rows", Before: once(105), After: once(205)}
	if got := Decide([]Pair{score}, Start{Saved: 50, Offered: true, Began: []float64{1, 100, 200}}); got != Undecided {
		t.Errorf("got %d", got)
	}
}
