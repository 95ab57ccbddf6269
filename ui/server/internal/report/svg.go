package report

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// The size of an exported chart and the margins of its plot area, in viewBox units.
const (
	chartWidth, chartHeight                  = 480.0, 260.0
	plotLeft, plotRight, plotTop, plotBottom = 56.0, 464.0, 10.0, 220.0
)

// point is a data point. A missing value is NaN.
type point struct{ x, y float64 }

// curve is the line of one experiment.
type curve struct {
	run    api.ReportRun
	points []point
	// raw holds the unsmoothed values drawn behind a smoothed line, or the peaks between its
	// points.
	raw []point
}

// stroke returns the SVG attributes of a line. Colors and dashes match the web UI's light theme
// (ui/src/charts).
func stroke(color int) string {
	colors := [...]string{"#0068b5", "#c4500b", "#007a5c", "#a3478a", "#8a6d00", "#5b4bc4", "#1f87a8", "#4c545c"}
	dashes := [...]string{"none", "7 4", "2 3", "10 3 2 3"}
	return fmt.Sprintf(`stroke="%s" stroke-dasharray="%s"`, colors[color%len(colors)], dashes[color/len(colors)%len(dashes)])
}

// curveOf maps a series to the x-axis of a block. Where a resumed run repeated steps, the later
// values win.
func curveOf(run api.ReportRun, s, epochs *api.MetricSeries, axis string) curve {
	c := curve{run: run}
	at := func(list []api.Number, i int) float64 {
		if i >= len(list) {
			return math.NaN()
		}
		return float64(list[i])
	}
	start := at(s.Wall, 0)
	epochAt := epochsOf(epochs)
	if run.StartedAt != nil {
		start = min(start, float64(run.StartedAt.Unix()))
	}
	for i := range s.Steps {
		x := at(s.Steps, i)
		switch axis {
		case "time":
			x = at(s.Wall, i) - start
		case "epoch":
			x = epochAt(x)
		}
		if math.IsNaN(x) {
			continue
		}
		c.points, c.raw = before(c.points, x), before(c.raw, x)
		switch {
		case s.Min != nil:
			c.raw = append(c.raw, point{x, at(s.Min, i)}, point{x, at(s.Max, i)})
		case s.Smooth != nil:
			c.raw = append(c.raw, point{x, at(s.Values, i)})
		}
		if s.Smooth != nil {
			c.points = append(c.points, point{x, at(s.Smooth, i)})
		} else {
			c.points = append(c.points, point{x, at(s.Values, i)})
		}
	}
	return c
}

func before(points []point, x float64) []point {
	for len(points) > 0 && points[len(points)-1].x >= x {
		points = points[:len(points)-1]
	}
	return points
}

// epochsOf returns a function that maps a step to an epoch. It interpolates linearly between the
// first steps of the epochs.
func epochsOf(s *api.MetricSeries) func(step float64) float64 {
	var known []point
	for i := 0; s != nil && i < min(len(s.Steps), len(s.Values)); i++ {
		p := point{float64(s.Steps[i]), float64(s.Values[i])}
		if n := len(known); !math.IsNaN(p.y) && (n == 0 || (p.y != known[n-1].y && p.x > known[n-1].x)) {
			known = append(known, p)
		}
	}
	return func(step float64) float64 {
		switch len(known) {
		case 0:
			return math.NaN()
		case 1:
			return known[0].y
		}
		next := slices.IndexFunc(known[1:len(known)-1], func(p point) bool { return p.x > step })
		if next < 0 {
			next = len(known) - 2
		}
		a, b := known[next], known[next+1]
		return a.y + (step-a.x)/(b.x-a.x)*(b.y-a.y)
	}
}

// scale maps values to a range of chart coordinates. On a logarithmic scale, low and high are
// exponents.
type scale struct {
	log       bool
	low, high float64
	from, to  float64
}

// These limits keep the arithmetic of a scale finite.
const (
	largestDrawn    = 1e300
	largestExponent = 250
)

func (s *scale) linear(v float64) (float64, bool) {
	if s.log {
		v = math.Log10(v)
		return v, math.Abs(v) < largestExponent
	}
	return v, math.Abs(v) < largestDrawn
}

func (s *scale) include(v float64) {
	if v, ok := s.linear(v); ok {
		s.low = min(s.low, v)
		s.high = max(s.high, v)
	}
}

// widen extends the range at both ends by a fraction of its size. A single value gets a nonzero
// range.
func (s *scale) widen(share float64) {
	room := (s.high - s.low) * share
	if s.high-s.low <= max(1e-9*math.Abs(s.high), 1e-200) {
		room = max(math.Abs(s.high)*0.05, 0.05)
	}
	s.low -= room
	s.high += room
}

func (s *scale) place(v float64) (float64, bool) {
	v, ok := s.linear(v)
	return s.from + (v-s.low)/(s.high-s.low)*(s.to-s.from), ok
}

// ticks returns about five round values. They are multiples of unit, such as 60 for minutes.
func (s *scale) ticks(unit float64) (values []float64) {
	low := s.low / unit
	high := s.high / unit
	if s.log && s.high-s.low >= 2 {
		for e := math.Ceil(s.low); e <= s.high; e += math.Ceil((s.high - s.low) / 6) {
			values = append(values, math.Pow(10, e))
		}
		return values
	}
	if s.log && s.high-s.low >= 0.7 {
		for e := math.Floor(s.low); e <= s.high; e++ {
			for _, m := range []float64{1, 2, 5} {
				if at := e + math.Log10(m); at >= s.low && at <= s.high {
					values = append(values, m*math.Pow(10, e))
				}
			}
		}
		return values
	}
	if s.log {
		low = math.Pow(10, s.low) / unit
		high = math.Pow(10, s.high) / unit
	}
	step := math.Pow(10, math.Floor(math.Log10((high-low)/6)))
	for _, m := range []float64{1, 2, 5, 10} {
		if (high-low)/(step*m) <= 6 {
			step *= m
			break
		}
	}
	for i := range 8 {
		if v := (math.Ceil(low/step) + float64(i)) * step; v <= high+step*1e-9 {
			values = append(values, v*unit)
		}
	}
	return values
}

func tickText(v float64) string {
	if size := math.Abs(v); size >= 1e4 && size < 1e6 {
		return strconv.FormatFloat(v/1e3, 'g', 6, 64) + "k"
	}
	return strconv.FormatFloat(v+0, 'g', 6, 64) // adding zero turns -0 into 0
}

// drawChart returns an SVG of the curves, or "" if no point can be drawn.
func drawChart(b *api.ReportBlock, title, axisName string, curves []curve) string {
	x := &scale{log: b.LogX, low: math.Inf(1), high: math.Inf(-1), from: plotLeft, to: plotRight}
	y := &scale{log: b.LogY, low: math.Inf(1), high: math.Inf(-1), from: plotBottom, to: plotTop}
	for _, c := range curves {
		for _, p := range slices.Concat(c.points, c.raw) {
			x.include(p.x)
			y.include(p.y)
		}
	}
	if x.low > x.high || y.low > y.high {
		return ""
	}
	x.widen(0)
	y.widen(0.05)
	var out strings.Builder
	fmt.Fprintf(&out, `<svg viewBox="0 0 %g %g" role="img" aria-label="%s">`, chartWidth, chartHeight, html.EscapeString(title))
	for _, v := range y.ticks(1) {
		at, _ := y.place(v)
		fmt.Fprintf(&out, `<path class="grid" d="M%g %.1fH%g"/><text x="%g" y="%.1f" text-anchor="end">%s</text>`, plotLeft, at, plotRight, plotLeft-6, at+4, tickText(v))
	}
	unit := 1.0
	label := tickText
	if b.X == "time" {
		label = func(v float64) string { return formatDuration(time.Duration(v * float64(time.Second))) }
		for !x.log && unit < 3600 && x.high-x.low > 3*60*unit {
			unit *= 60
		}
	}
	countable := b.X != "time" && !x.log && math.Floor(x.high) > math.Ceil(x.low)
	for _, v := range x.ticks(unit) {
		if countable && math.Abs(v-math.Round(v)) > 1e-6 { // no epoch 2.5
			continue
		}
		at, _ := x.place(v)
		fmt.Fprintf(&out, `<path class="grid" d="M%.1f %gV%g"/><text x="%.1f" y="%g" text-anchor="middle">%s</text>`, at, plotTop, plotBottom, at, plotBottom+16, label(v))
	}
	fmt.Fprintf(&out, `<text x="%g" y="%g" text-anchor="middle">%s</text>`, (plotLeft+plotRight)/2, chartHeight-6, html.EscapeString(axisName))
	for _, c := range slices.Backward(curves) { // draw the best curve on top
		if d := pathOf(c.raw, x, y); d != "" {
			fmt.Fprintf(&out, `<path class="raw" %s d="%s"/>`, stroke(c.run.Color), d)
		}
		fmt.Fprintf(&out, `<path class="line" %s d="%s"><title>%s</title></path>`, stroke(c.run.Color), pathOf(c.points, x, y), html.EscapeString(c.run.Label))
	}
	return out.String() + "</svg>"
}

// pathOf returns an SVG path. It connects the points around a NaN, which is a step without a
// measurement, but leaves a gap where a value is off the scale. An isolated point becomes a dot.
func pathOf(points []point, x, y *scale) string {
	var d strings.Builder
	drawing := false
	for _, p := range points {
		if math.IsNaN(p.y) {
			continue
		}
		px, hasX := x.place(p.x)
		py, hasY := y.place(p.y)
		switch {
		case !hasX || !hasY:
		case drawing:
			fmt.Fprintf(&d, "L%.1f %.1f", px, py)
		default:
			fmt.Fprintf(&d, "M%.1f %.1fh0", px, py)
		}
		drawing = hasX && hasY
	}
	return d.String()
}
