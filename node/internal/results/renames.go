package results

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// storable returns those former names that the state can hold.
func storable(former []string, version int) []string {
	if version < fsm.Version19 {
		return nil
	}
	former = slices.DeleteFunc(slices.Clone(former), fsm.InvalidMetricName)
	return former[:min(len(former), fsm.MaxFormer)]
}

// keepNames gives the results of a run that was read again the names of its known results, as
// former names. It returns the renames. all holds the run's series, of which got has only some.
func keepNames(got, known *fsm.Results, all []api.MetricSeries, version int) (renames []api.Rename) {
	if got == nil || known == nil {
		return nil
	}
	current := slices.Concat(got.Names(), curves.Keys(all))
	for _, old := range known.Metrics {
		name := old.Name
		former := old.Former
		if !slices.Contains(current, name) {
			name = successor(old, known, all)
			renames = append(renames, api.Rename{From: old.Name, To: name, Runs: 1})
			former = append([]string{old.Name}, former...)
		}
		i := slices.Index(got.Names(), name)
		if i < 0 {
			continue
		}
		m := &got.Metrics[i]
		for _, f := range former {
			// A name means the same in a list as in a chart.
			means := curves.Resolve(f, all)
			if (means == "" || means == name) && !slices.Contains(current, f) && !slices.Contains(m.Former, f) {
				m.Former = storable(append(m.Former, f), version)
			}
		}
	}
	return renames
}

// successor returns the series that has the values of a metric whose name is gone, or "".
func successor(old fsm.Metric, known *fsm.Results, all []api.MetricSeries) string {
	means := curves.Resolve(old.Name, all)
	taken := known.Names()
	var equal []string
	for _, s := range all {
		sameLast := fsm.Real(s.Last) == old.Last
		if s.Key == means && (sameLast || slices.Contains(s.Former, old.Name)) {
			return s.Key
		}
		// Constants may be equal by chance.
		sameRange := fsm.Real(s.Least) == old.Min && fsm.Real(s.Most) == old.Max && old.Min < old.Max
		if sameLast && sameRange && !slices.Contains(taken, s.Key) {
			equal = append(equal, s.Key)
		}
	}
	if len(equal) != 1 {
		return ""
	}
	return equal[0]
}
