package fsm

import (
	"math"
	"strings"
)

// Named returns the metric with the given name or, failing that, the metrics whose names end in it,
// such as "val/loss". r may be nil.
func (r *Results) Named(name string) []*Metric {
	if r == nil {
		return nil
	}
	var ending []*Metric
	for i := range r.Metrics {
		m := &r.Metrics[i]
		before := len(m.Name) - len(name) - 1
		switch {
		case strings.EqualFold(m.Name, name):
			return []*Metric{m}
		case before > 0 && (m.Name[before] == '/' || m.Name[before] == ':') && strings.EqualFold(m.Name[before+1:], name):
			ending = append(ending, m)
		}
	}
	return ending
}

// Figure returns the extreme value if of is "min" or "max", and the last value otherwise. It
// returns NaN for a metric that has diverged.
func (m *Metric) Figure(of string) float64 {
	switch last := float64(m.Last); {
	case of == "min" && !math.IsNaN(last):
		return float64(m.Min)
	case of == "max" && !math.IsNaN(last):
		return float64(m.Max)
	default:
		return last
	}
}

// Figure is like Metric.Figure for the named metric. It returns NaN if there is none. r may be nil.
func (r *Results) Figure(of, name string) float64 {
	found := math.NaN()
	for _, m := range r.Named(name) {
		v := m.Figure(of)
		if math.IsNaN(found) || of == "min" && v < found || of == "max" && v > found {
			found = v
		}
	}
	return found
}
