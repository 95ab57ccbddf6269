package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/metricname"
)

// Goal says which values of a metric are better. It is not an alias of metricname.Goal, because
// ui/api exposes it and its import path must not change.
type Goal string

// Values of Goal.
const (
	Min = Goal(metricname.Min)
	Max = Goal(metricname.Max)
)

// Better reports whether a is a better value than b. Any number is better than NaN.
func (g Goal) Better(a, b float64) bool {
	switch {
	case math.IsNaN(b):
		return !math.IsNaN(a)
	case g == Min:
		return a < b
	}
	return a > b
}

// Split is the type under which ui/api exposes a metricname.Split. Its import path must not change.
type Split string

// Values of Split.
const (
	SplitUnknown    = Split(metricname.SplitUnknown)
	SplitTrain      = Split(metricname.SplitTrain)
	SplitValidation = Split(metricname.SplitValidation)
	SplitTest       = Split(metricname.SplitTest)
)

// HeldOut reports whether a split is data that the model was not trained on.
func (s Split) HeldOut() bool { return metricname.Split(s).HeldOut() }

// Names returns the names of the metrics. r may be nil.
func (r *Results) Names() []string {
	if r == nil {
		return nil
	}
	names := make([]string, len(r.Metrics))
	for i := range r.Metrics {
		names[i] = r.Metrics[i].Name
	}
	return names
}

// Find returns the metric that has or had a name, or else the one that metricname.Match finds, or
// nil. r may be nil.
func (r *Results) Find(name string) *Metric {
	if r == nil {
		return nil
	}
	index := func(name string) int {
		return slices.IndexFunc(r.Metrics, func(m Metric) bool { return m.Name == name })
	}
	i := index(name)
	if i < 0 {
		if m := r.Renamed(name); m != nil {
			return m
		}
		i = index(metricname.Match(name, r.Names()))
	}
	if i < 0 {
		return nil
	}
	return &r.Metrics[i]
}

// Renamed returns the metric that an earlier release reported under a name, preferably in the same
// case. It returns nil if there is none, or if a metric has that name now. See Metric.Former. r may
// be nil.
func (r *Results) Renamed(name string) *Metric {
	if r == nil {
		return nil
	}
	for _, is := range []func(string) bool{
		func(other string) bool { return other == name },
		func(other string) bool { return strings.EqualFold(other, name) },
	} {
		if slices.ContainsFunc(r.Metrics, func(m Metric) bool { return is(m.Name) }) {
			return nil
		}
		for i := range r.Metrics {
			if slices.ContainsFunc(r.Metrics[i].Former, is) {
				return &r.Metrics[i]
			}
		}
	}
	return nil
}

// Measured reports whether the metric has ever had a finite value, as far as that is known.
func (m *Metric) Measured() bool {
	if m.Diverged != nil {
		return !m.Unmeasured && *m.Diverged > 1 // results before version 17 lack Unmeasured
	}
	return !math.IsNaN(float64(m.Min)) || !math.IsNaN(float64(m.Last))
}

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
	if m := r.Find(name); m != nil {
		return m.Figure(of)
	}
	return math.NaN()
}
