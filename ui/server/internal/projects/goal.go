package projects

import (
	"cmp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// maxNearest is the number of metrics that a warning about an unknown goal suggests.
const maxNearest = 5

// goalWarnings returns a warning if a project's goal is set but none of its runs has that metric,
// or if it is a former name that could not be migrated.
func goalWarnings(v fsm.View, p *api.Project, runs []*fsm.Experiment) []api.Problem {
	if p.Metric == "" || p.Rereading > 0 || p.Counts[fsm.Pending] == p.Experiments {
		return nil
	}
	for _, e := range runs {
		if m := e.Results.Renamed(p.Metric); m != nil && metricname.Match(p.Metric, e.Results.Names()) != m.Name {
			if v.Version() < fsm.Version20 { // the raise has yet to migrate it
				return nil
			}
			why := message.New("rules.former_goal", "project", p.Name, "metric", p.Metric, "name", m.Name)
			return []api.Problem{api.NewProblem("", why, message.New("rules.reindex_and_set", "project", p.Name, "name", m.Name, "goal", p.Goal))}
		}
	}
	if metricname.Match(p.Metric, p.Metrics) != "" {
		return nil
	}
	hint := message.New("rules.add_rule", "metric", p.Metric)
	if len(p.Metrics) > 0 {
		names := slices.Clone(p.Metrics)
		slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(similarity(p.Metric, b), similarity(p.Metric, a)) })
		hint = message.New("rules.nearest", "names", strings.Join(names[:min(len(names), maxNearest)], ", "), "otherwise", hint)
	}
	return []api.Problem{api.NewProblem("", message.New("rules.unknown_goal", "project", p.Name, "metric", p.Metric), hint)}
}

// similarity returns the share of letter pairs that two names have in common. Unlike an edit
// distance, it also finds "AP" in "eval/bbox_mAP".
func similarity(a, b string) float64 {
	a, b = strings.ToLower(a), strings.ToLower(b)
	shared := 0
	for i := 1; i < len(a); i++ {
		if strings.Contains(b, a[i-1:i+1]) {
			shared++
		}
	}
	return float64(shared) / float64(len(a)+len(b))
}
