package analysis

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Reported returns, for each metric, the number of experiments that reported a value for it. It is 0
// for a metric that was always NaN.
func Reported(experiments []*fsm.Experiment) map[string]int {
	counts := map[string]int{}
	for _, e := range Trainings(experiments) {
		if e.Results != nil {
			for i := range e.Results.Metrics {
				m, n := &e.Results.Metrics[i], 0
				if m.Measured() {
					n = 1
				}
				counts[m.Name] += n
			}
		}
	}
	return counts
}

// CurrentName returns what the experiments call a metric that an earlier release reported under
// name. It returns any other name unchanged.
func CurrentName(experiments []*fsm.Experiment, name string) string {
	for _, e := range experiments {
		if m := e.Results.Renamed(name); m != nil {
			return m.Name
		}
	}
	return name
}

// Current returns a copy of a ranking with the current name of its metric. r may be nil.
func Current(experiments []*fsm.Experiment, r *api.Ranking) *api.Ranking {
	if r == nil {
		return nil
	}
	current := *r
	current.Metric = CurrentName(experiments, r.Metric)
	return &current
}

// RankingOf returns the ranking that users chose for the project p, which may be nil, or else a
// guess from the experiments' metrics. It returns nil if no metric name implies a goal.
func RankingOf(p *fsm.Project, experiments []*fsm.Experiment) *api.Ranking {
	if p != nil && p.Metric != "" {
		return &api.Ranking{Metric: p.Metric, Goal: string(p.Goal)}
	}
	experiments = Trainings(experiments)
	runs := make([]*fsm.Results, len(experiments))
	for i, e := range experiments {
		runs[i] = e.Results
	}
	return api.NewRanking(fsm.GuessRanking(runs...))
}

// RankingFor returns the ranking for a subset of a project: the project's ranking, unless these
// experiments report only other metrics, or it is a guess and only theirs is a validation metric.
func RankingFor(experiments []*fsm.Experiment, ofProject *api.Ranking) *api.Ranking {
	applies := ofProject != nil && slices.ContainsFunc(Trainings(experiments), func(e *fsm.Experiment) bool { return e.Results.Find(ofProject.Metric) != nil })
	if applies && !ofProject.Guessed {
		return ofProject
	}
	guess, names := RankingOf(nil, experiments), slices.Collect(maps.Keys(Reported(experiments)))
	validates := func(r *api.Ranking) bool {
		return r != nil && fsm.SplitOf(fsm.MatchMetric(r.Metric, names), names) == fsm.SplitValidation
	}
	if applies && (validates(ofProject) || !validates(guess)) {
		return ofProject
	}
	return cmp.Or(guess, ofProject)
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
			ranking = RankingOf(v.Project(project), byProject[project])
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
	if r := api.NewRanking(v.SearchRanking(b)); r != nil {
		return r
	}
	return RankingFor(members, ofProject)
}

// ResultOf returns Experiment.ResultFor for a ranking, which may be nil.
func ResultOf(e *fsm.Experiment, r *api.Ranking) fsm.RunResult {
	if r == nil {
		return e.ResultFor("", "")
	}
	return e.ResultFor(r.Metric, fsm.Goal(r.Goal))
}

// Value is short for the value of ResultOf.
func Value(e *fsm.Experiment, r *api.Ranking) float64 { return ResultOf(e, r).Value }

// Better reports whether a is better than b. Any value is better than NaN. r may be nil if both are
// NaN.
func Better(r *api.Ranking, a, b float64) bool {
	return r != nil && fsm.Goal(r.Goal).Better(a, b)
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
