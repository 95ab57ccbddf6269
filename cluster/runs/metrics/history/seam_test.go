package history

import (
	"math"
	"math/rand/v2"
	"testing"
)

// A job can log anything, and the daemon must not read beyond a curve because of it.
func TestSeamsOfArbitraryCurvesAreInRange(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	number := func() float64 { return []float64{0, 1, 2, 3, math.NaN()}[r.IntN(5)] }
	series := func(least int) (c Curve, rows string, unplaced int64) {
		points := make([]Point, least+r.IntN(4))
		for i := range points {
			points[i] = Point{Step: float64(i + r.IntN(3)), Epoch: number(), Wall: number(), Value: number()}
		}
		c = Curve{int64(len(points)), func(i int64) Point { return points[i] }}
		if c.Len > 0 && r.IntN(4) == 0 {
			rows = "rows"
		}
		if r.IntN(3) == 0 {
			unplaced = r.Int64N(c.Len + 1)
		}
		return c, rows, unplaced
	}
	for range 100_000 {
		pairs := make([]Pair, 1+r.IntN(3))
		for i := range pairs {
			p := &pairs[i]
			p.Before, p.RowsBefore, p.UnplacedBefore = series(0)
			p.After, p.RowsAfter, p.UnplacedAfter = series(max(0, 1-int(p.Before.Len)))
			p.Result = r.IntN(4) > 0
			p.Role = Role(r.IntN(4))
			p.Printed = r.IntN(2) == 0
			p.Named = !p.Result && r.IntN(2) == 0
		}
		start := Start{Saved: number(), Offered: r.IntN(2) == 0, Began: []float64{0, 1}}
		start.FirstSteps = map[float64]float64{0: number(), 1: number()}
		Decide(pairs, start)
		for i, seam := range append(Join(pairs, start), Abandon(pairs)...) {
			p := pairs[i%len(pairs)]
			seam.HidesGap(p, pairs, start)
			seam.SkippedLast(p, pairs, start)
			seam.LacksBeginning(p, pairs, start)
			if seam.Keep > p.Before.Len || max(seam.Skip, seam.Placed, seam.Rows) > p.After.Len {
				t.Fatalf("%+v for %+v", seam, p)
			}
		}
	}
}

func TestABatchAfterTheSaveIsAbandoned(t *testing.T) {
	batches := func(began float64, steps ...float64) Curve {
		return Curve{int64(len(steps)), func(i int64) Point {
			return Point{Step: steps[i], Epoch: math.Ceil(steps[i] / 100), Wall: began + steps[i], Value: 1 / steps[i]}
		}}
	}
	loss := Pair{Before: batches(0, 40, 80, 120), After: batches(1000, 140, 180), Printed: true, Result: true, Role: TrainingLoss}
	for saved, want := range map[float64]int64{100: 2, 125: 3} {
		start := Start{Saved: saved, Offered: true, Began: []float64{0, 1000}}
		if got := Join([]Pair{loss}, start)[0]; got.Keep != want {
			t.Errorf("saved at %v: %+v", saved, got)
		}
	}
}

// A program may save in the middle of an epoch, and then evaluate the saved weights.
func TestAScoreAfterAnUnobservedSaveStays(t *testing.T) {
	for _, stride := range []float64{100, 0.2} { // steps, and parts of an epoch
		scores := func(began float64, counts ...float64) Curve {
			return Curve{int64(len(counts)), func(i int64) Point {
				return Point{Step: stride * counts[i], Epoch: 1, Wall: began + 100*counts[i], Value: counts[i]}
			}}
		}
		score := Pair{Before: scores(0, 1, 2), After: scores(1000, 3, 4), Printed: true, Result: true, Role: Score}
		start := Start{Saved: 190, Offered: true, Began: []float64{0, 1000}}
		if got := Join([]Pair{score}, start)[0]; got.Keep != 2 {
			t.Errorf("a stride of %v: %+v", stride, got)
		}
	}
}
