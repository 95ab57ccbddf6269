package analysis

import (
	"math"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Reported returns, for each metric, the number of experiments that reported it.
func Reported(experiments []*fsm.Experiment) map[string]int {
	counts := map[string]int{}
	for _, e := range experiments {
		if e.Results != nil {
			for i := range e.Results.Metrics {
				counts[e.Results.Metrics[i].Name]++
			}
		}
	}
	return counts
}

// RankingOf returns the ranking that users chose for the project p, which may be nil, or else a
// guess from the reported metrics. It returns nil if no metric name implies a goal.
func RankingOf(p *fsm.Project, reported map[string]int) *api.Ranking {
	if p != nil && p.Metric != "" {
		return &api.Ranking{Metric: p.Metric, Goal: string(p.Goal)}
	}
	most := 0
	for name, n := range reported {
		if fsm.GuessGoal(name) != "" {
			most = max(most, n)
		}
	}
	// A metric that only a few experiments have would leave all the others unranked.
	var common []string
	for name, n := range reported {
		if 4*n >= most {
			common = append(common, name)
		}
	}
	metric, goal := fsm.GuessMetric(common)
	if metric == "" {
		return nil
	}
	return &api.Ranking{Metric: metric, Goal: string(goal), Guessed: true}
}

// RankingFor returns the ranking for a subset of a project: the project's ranking, unless these
// experiments report only other metrics.
func RankingFor(experiments []*fsm.Experiment, ofProject *api.Ranking) *api.Ranking {
	for _, e := range experiments {
		if ofProject != nil && len(e.Results.Named(ofProject.Metric)) > 0 {
			return ofProject
		}
	}
	if guess := RankingOf(nil, Reported(experiments)); guess != nil {
		return guess
	}
	return ofProject
}

// ProjectRankings returns a function that returns a project's ranking. The function scans the
// experiments once, on its first call.
func ProjectRankings(v fsm.View) func(project string) *api.Ranking {
	var byProject map[string][]*fsm.Experiment
	known := map[string]*api.Ranking{}
	return func(project string) *api.Ranking {
		if byProject == nil {
			byProject = map[string][]*fsm.Experiment{}
			for e := range v.Experiments() {
				if !e.Hidden {
					byProject[e.Project] = append(byProject[e.Project], e)
				}
			}
		}
		ranking, has := known[project]
		if !has {
			ranking = RankingOf(v.Project(project), Reported(byProject[project]))
			known[project] = ranking
		}
		return ranking
	}
}

// Members returns the experiments of a submission.
func Members(v fsm.View, b *fsm.Batch) []*fsm.Experiment {
	members := make([]*fsm.Experiment, 0, b.Count)
	for id := range b.Members() {
		if e := v.Experiment(id); e != nil {
			members = append(members, e)
		}
	}
	return members
}

// SweepRanking returns the ranking by a search's metric or, for a grid, the result of RankingFor.
func SweepRanking(v fsm.View, b *fsm.Batch, members []*fsm.Experiment, ofProject *api.Ranking) *api.Ranking {
	metric, goal := v.Objective(b)
	if metric == "" {
		return RankingFor(members, ofProject)
	}
	if ofProject != nil && ofProject.Metric == metric && ofProject.Goal == string(goal) && !ofProject.Guessed {
		return ofProject
	}
	return &api.Ranking{Metric: metric, Goal: string(goal), Guessed: b.Spec.Search.Guessed || b.Spec.Search.Metric == ""}
}

// Value returns the best value that an experiment reached. It returns NaN if the experiment has no
// value or diverged, or if r is nil.
func Value(e *fsm.Experiment, r *api.Ranking) float64 {
	if r == nil {
		return math.NaN()
	}
	v := e.Results.Figure(r.Goal, r.Metric) // goals have the same names as the extremes
	if math.IsInf(v, 0) {
		return math.NaN()
	}
	return v
}

// Better reports whether a is better than b. Any value is better than NaN.
func Better(r *api.Ranking, a, b float64) bool {
	switch {
	case math.IsNaN(a):
		return false
	case math.IsNaN(b):
		return true
	case r.Goal == string(fsm.Min):
		return a < b
	}
	return a > b
}

// Best returns the experiment with the best value, or nil if none has a value. The first one wins a
// tie.
func Best(experiments []*fsm.Experiment, r *api.Ranking) (best *fsm.Experiment, value float64) {
	value = math.NaN()
	for _, e := range experiments {
		if v := Value(e, r); Better(r, v, value) {
			best, value = e, v
		}
	}
	return best, value
}
