package history

import (
	"slices"
	"testing"
)

func TestSkipped(t *testing.T) {
	var batches []float64 // of three evaluations, each numbered from its epoch's step
	for i := range 120 {
		batches = append(batches, float64(1000*(i/40)+i%40))
	}
	for name, c := range map[string]struct {
		attempts [][]float64
		want     []float64
	}{
		"complete":           {[][]float64{{1, 2}, {3, 4}}, nil},
		"a lost buffer":      {[][]float64{{1, 2}, {6, 7}}, []float64{3}},
		"a final evaluation": {[][]float64{{20, 40, 60}, {100, 120}, {160, 180, 181}}, []float64{80, 140}},
		"denser at the end":  {[][]float64{{10, 20}, {30, 31, 32}}, nil},
		"too few values":     {[][]float64{{1}, {5, 6}}, nil},
		"single batches":     {[][]float64{batches[:80], batches[80:]}, nil},
	} {
		var steps []float64
		var starts []int64
		for _, own := range c.attempts {
			starts = append(starts, int64(len(steps)))
			steps = append(steps, own...)
		}
		curve := Curve{int64(len(steps)), func(i int64) Point { return Point{Step: steps[i]} }}
		if got := Skipped(curve, starts[1:]); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestSkippedInARewrittenLog(t *testing.T) {
	steps := []float64{10, 20, 30, 50, 60, 80, 90, 90}
	curve := Curve{int64(len(steps)), func(i int64) Point { return Point{Step: steps[i]} }}
	for interruptions, want := range map[int][]float64{1: nil, 2: {40, 70}} {
		if got := Skipped(curve, Jumps(curve, interruptions)); !slices.Equal(got, want) {
			t.Errorf("after %d interruptions: got %v, want %v", interruptions, got, want)
		}
	}
}

func TestOnlyTheNextEvaluationCanBeTheSkippedLast(t *testing.T) {
	score := Pair{Role: HeldOut, Before: Curve{3, func(i int64) Point {
		return Point{Step: float64(i + 1), Wall: float64(100 * (i + 1))}
	}}}
	for saved, want := range map[float64]bool{301: false, 390: true, 900: false} {
		start := Start{Saved: saved, Began: []float64{1, 1000}}
		if step, found := (Seam{Keep: 3}).SkippedLast(score, nil, start); found != want || (found && step != 4) {
			t.Errorf("saved at %v: got %v, %v", saved, step, found)
		}
	}
}
