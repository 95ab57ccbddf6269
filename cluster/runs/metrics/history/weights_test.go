package history

import "testing"

// The hooks report the time of a step more precisely than the node keeps the time of a file.
func TestWindowContainsAFileOfItsFirstTick(t *testing.T) {
	const step, file = 1798747889.3815138, 1798747889.381513
	times := []float64{step - 0.1, file, step + 0.1}
	score := Curve{Len: 3, At: func(i int64) Point { return Point{Wall: times[i], Value: float64(i)} }}
	w := WindowOf(score, 1, Curve{}, []Rest{{Since: step, Until: step + 0.01}}, 0, step+1)
	if !w.Observed || !w.Contains(file) || w.Contains(file-0.001) {
		t.Errorf("the window is %+v", w)
	}
}

func TestInferredWindowExcludesASaveBeforeAnObservedStep(t *testing.T) {
	score := Curve{Len: 3, At: func(i int64) Point { return Point{Wall: float64(100 * (i + 1))} }}
	if w := WindowOf(score, 1, Curve{}, []Rest{{Since: 180, Until: 182}}, 0, 400); w.Contains(181) || !w.Contains(201) {
		t.Errorf("the window is %+v", w)
	}
}
