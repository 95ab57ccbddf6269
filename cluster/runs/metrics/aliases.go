package metrics

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// formerNames returns the former names of the series in the outputs of the attempt and its past.
func (r *Run) formerNames() (list []formats.FormerName) {
	if r.past != nil {
		list = slices.Clone(r.past.Former)
	}
	if output := r.sources[outputFile]; output != nil {
		for _, name := range output.Former {
			if !slices.Contains(list, name) {
				list = append(list, name)
			}
		}
	}
	return list
}

// addFormerNames sets Former of the series. It leaves out a name that could mean another curve.
func addFormerNames(series []Series, former []formats.FormerName) {
	if len(former) == 0 {
		return
	}
	keys := make([]string, len(series))
	for i := range series {
		keys[i] = series[i].Key
	}
	for _, f := range former {
		i := slices.Index(keys, f.Key)
		if i < 0 || series[i].File != outputFile || slices.Contains(series[i].Former, f.Name) {
			continue
		}
		// The release mixed several series under this name, or a later one reused it.
		ambiguous := slices.Contains(keys, f.Name) || slices.ContainsFunc(former, func(o formats.FormerName) bool {
			return o.Name == f.Name && o.Key != f.Key && (o.Release == f.Release || f.Release == formats.ReleaseE41a3922)
		})
		// Since release 636ba69a, the goal "acc" finds val/acc, even where it once was train/acc.
		if f.Release == formats.ReleaseE41a3922 && !ambiguous {
			match := metricname.Match(f.Name, keys)
			ambiguous = match != "" && match != f.Key
		}
		if !ambiguous {
			series[i].Former = append(series[i].Former, f.Name)
		}
	}
}
