package media

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/ui/api"
)

// Limits of a chart.
const (
	maxCurves = 100
	maxPoints = 200
)

// guess is one row's prediction for one class.
type guess struct {
	score, weight float64
	right         bool
}

type point struct{ recall, precision float64 }

// curveOf computes a precision-recall curve by lowering the threshold from the highest score to the
// lowest. Equal scores cross it together.
func curveOf(class string, guesses []guess, positives float64) api.PRCurve {
	slices.SortFunc(guesses, func(a, b guess) int { return cmp.Compare(b.score, a.score) })
	var points []point
	right, all := 0.0, 0.0
	for i, g := range guesses {
		all += g.weight
		if g.right {
			right += g.weight
		}
		if i+1 == len(guesses) || guesses[i+1].score != g.score {
			points = append(points, point{right / positives, right / all})
		}
	}
	return thinned(class, points)
}

// thinned computes the average precision of points sorted by ascending recall, and downsamples them
// for a chart.
func thinned(class string, points []point) api.PRCurve {
	c := api.PRCurve{Class: class, Recall: []float64{}, Precision: []float64{}}
	before := 0.0
	kept := point{-1, -1}
	for i, p := range points {
		c.AP += (p.recall - before) * p.precision
		before = p.recall
		far := p.recall-kept.recall >= 1.0/maxPoints || (len(c.Recall) < 2*maxPoints && max(p.precision-kept.precision, kept.precision-p.precision) >= 0.02)
		if len(points) <= maxPoints || far || i == len(points)-1 {
			c.Recall = append(c.Recall, p.recall)
			c.Precision = append(c.Precision, p.precision)
			kept = p
		}
	}
	return c
}

// readyCurves reads a table with precision and recall columns and an optional class column. It
// returns nil for other tables. Per-epoch metrics and per-class reports have those columns too, but
// are not curves.
func (t *table) readyCurves() (curves []api.PRCurve) {
	precision := t.column("precision precisions prec 정밀도")
	recall := t.column("recall recalls rec 재현율")
	class := t.column("class classname classid category label name model 클래스")
	if precision < 0 || recall < 0 || slices.ContainsFunc(t.header, formats.IsStep) || t.column("support fold seed") >= 0 {
		return nil
	}
	var names []string
	points := map[string][]point{}
	scale := 1.0
	for _, r := range t.fullRows() {
		x, okX := t.numberAt(r, recall)
		y, okY := t.numberAt(r, precision)
		if !okX || !okY {
			continue
		}
		name := ""
		if class >= 0 {
			name = r.cells[class]
		}
		if points[name] == nil {
			names = append(names, name)
		}
		points[name] = append(points[name], point{x, y})
		if max(x, y) > 1 {
			scale = 100 // percent
		}
	}
	for _, name := range names {
		list := points[name]
		byRecall := func(a, b point) int { return cmp.Compare(a.recall, b.recall) }
		if list[0].recall > list[len(list)-1].recall {
			slices.Reverse(list)
		}
		if len(list) < 2 || (!slices.IsSortedFunc(list, byRecall) && t.column("threshold thresholds thresh thr score conf confidence") < 0) {
			return nil
		}
		slices.SortStableFunc(list, func(a, b point) int { return cmp.Or(byRecall(a, b), cmp.Compare(b.precision, a.precision)) })
		for i, p := range list {
			list[i] = (point{p.recall / scale, p.precision / scale})
			if min(p.recall, p.precision) < 0 || max(p.recall, p.precision) > scale {
				return nil
			}
		}
		curves = append(curves, thinned(name, list))
	}
	return curves
}
