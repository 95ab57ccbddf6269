package analysis

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

// Reported returns, for each metric, the number of experiments that reported a value for it. It is
// 0 for a metric that was always NaN.
func Reported(experiments []*fsm.Experiment) map[string]int {
	counts := map[string]int{}
	for _, e := range Trainings(experiments) {
		if e.Results != nil {
			for i := range e.Results.Metrics {
				m := &e.Results.Metrics[i]
				n := 0
				if m.Measured() {
					n = 1
				}
				counts[m.Name] += n
			}
		}
	}
	return counts
}

// RankingOf returns the ranking that users chose, or else the result of GuessRanking.
func RankingOf(chosen fsm.Scoring, experiments []*fsm.Experiment) *api.Ranking {
	if chosen.Metric != "" {
		return &api.Ranking{Metric: chosen.Metric, Goal: string(chosen.Goal)}
	}
	return GuessRanking(experiments)
}

// GuessRanking guesses a ranking from the experiments' metrics. It returns nil if no metric name
// implies a goal.
func GuessRanking(experiments []*fsm.Experiment) *api.Ranking {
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
	guess := GuessRanking(experiments)
	names := slices.Collect(maps.Keys(Reported(experiments)))
	validates := func(r *api.Ranking) bool {
		return r != nil && metricname.SplitOf(metricname.Match(r.Metric, names), names) == metricname.SplitValidation
	}
	if applies && (validates(ofProject) || !validates(guess)) {
		return ofProject
	}
	return cmp.Or(guess, ofProject)
}

// Rankings finds the rankings of projects in one view. It scans the experiments once, when it is
// first used, and is not safe for concurrent use.
type Rankings struct {
	view      fsm.View
	byProject map[string][]*fsm.Experiment
	known     map[fsm.Scope]*api.Ranking
}

// ProjectRankings returns the Rankings of a view.
func ProjectRankings(v fsm.View) *Rankings {
	return &Rankings{view: v, known: map[fsm.Scope]*api.Ranking{}}
}

// In returns the ranking of a scope.
func (r *Rankings) In(scope fsm.Scope) *api.Ranking {
	if ranking, has := r.known[scope]; has {
		return ranking
	}
	if r.byProject == nil {
		r.byProject = map[string][]*fsm.Experiment{}
		for e := range r.view.Experiments() {
			if !e.Hidden {
				r.byProject[e.Project] = append(r.byProject[e.Project], e)
			}
		}
	}
	members := slices.DeleteFunc(slices.Clone(r.byProject[scope.Project]), func(e *fsm.Experiment) bool { return !scope.Has(e) })
	r.known[scope] = RankingOf(r.view.Scoring(scope), members)
	return r.known[scope]
}

// Of returns the ranking that an experiment's project has for its owner.
func (r *Rankings) Of(e *fsm.Experiment) *api.Ranking { return r.In(r.view.ScopeOf(e)) }

// OfAll returns the ranking that the project of the last experiment has for their owner or, if they
// have several, for the user of the view. experiments must not be empty.
func (r *Rankings) OfAll(experiments []*fsm.Experiment) *api.Ranking {
	last := experiments[len(experiments)-1]
	if slices.ContainsFunc(experiments, func(e *fsm.Experiment) bool { return e.User != last.User }) {
		return r.In(r.view.ViewerScope(last.Project))
	}
	return r.Of(last)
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
			best = e
			value = v
		}
	}
	return best, value
}
