package fsm

import (
	"math"
	"strings"
)

// Named gives the metrics of a name; where the files of a run have it with several values, those that end in it, such as "val/loss". Results may be nil.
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

// Figure is an extreme value (of "min", "max"), or else the last. What has diverged has none.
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

// Figure gives a figure of a metric, as that of Metric does; NaN if there is none. Results may be nil.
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
