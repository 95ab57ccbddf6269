package api

import (
	"cmp"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// OwnMetrics returns Metrics without the former names.
func (e *Experiment) OwnMetrics() map[string]Value {
	own := maps.Clone(e.Metrics)
	maps.DeleteFunc(own, func(_ string, v Value) bool { return v.AliasOf != "" })
	return own
}

// Metric returns the metric that a name refers to, as fsm.Results.Find does.
func (e *Experiment) Metric(name string) (Value, bool) {
	var r fsm.Results
	for own := range e.OwnMetrics() {
		m := fsm.Metric{Name: own}
		for former, v := range e.Metrics {
			if v.AliasOf == own {
				m.Former = append(m.Former, former)
			}
		}
		r.Metrics = append(r.Metrics, m)
	}
	if m := r.Find(name); m != nil {
		return e.Metrics[m.Name], true
	}
	v, has := e.Metrics[name] // that of one of several trainings
	return v, has
}

// Rename is a change of a metric's name in some runs of a project.
type Rename struct {
	Project string `json:"project"`
	From    string `json:"from"`
	To      string `json:"to"` // empty if no metric has its values any more
	Runs    int    `json:"runs"`
}

// AddRename adds r to a sorted list, or its runs to the same change.
func AddRename(list []Rename, r Rename) []Rename {
	i, found := slices.BinarySearchFunc(list, r, func(a, b Rename) int {
		return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	if !found {
		return slices.Insert(list, i, r)
	}
	list[i].Runs += r.Runs
	return list
}
