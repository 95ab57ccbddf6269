package present

import (
	"cmp"
	"math"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis/search"
	"github.com/deveronica/cvlab/ui/api"
)

// SearchPlan returns the search settings of a spec whose secrets are hidden, or nil for a grid.
func SearchPlan(sp *fsm.Spec) *api.Search {
	s := sp.Search
	if s == nil {
		return nil
	}
	x := &api.Search{
		Method: string(s.Method), Trials: s.Trials, RandomTrials: search.RandomTrials(s), Seed: s.Seed, MaxParallel: sp.MaxParallel,
		Metric: s.Metric, Goal: s.Goal, Guessed: s.Guessed || s.Metric == "", Stop: cmp.Or(string(s.Stop), "none"), Factor: s.Factor,
		Checks: []api.SearchCheck{}, Counts: map[fsm.Status]int{},
	}
	for _, r := range s.Ranges {
		shown := api.SearchRange{Key: r.Key, Choices: []string{}, Min: r.Min, Max: r.Max, Step: r.Step, Log: r.Log, Integer: r.Integer}
		for _, c := range r.Choices {
			shown.Choices = append(shown.Choices, plainValue(c))
		}
		x.Ranges = append(x.Ranges, shown)
	}
	if s.FirstCheck > 0 {
		x.Checks = append(x.Checks, api.SearchCheck{Values: search.CheckAt(s, 0)})
	}
	return x
}

// SearchOf returns the search that an experiment is a trial of, or nil if it is not a trial.
func (s *Presenter) SearchOf(trial *fsm.Experiment) *api.Search {
	b := s.batch(trial.Batch)
	x := SearchPlan(&b.Spec)
	if x == nil {
		return nil
	}
	x.Sweep = b.ID
	r := s.View.SearchRanking(b)
	x.Metric = r.Metric
	x.Goal = r.Goal
	x.Guessed = r.Guessed || r.Metric == ""
	x.Fallback = r.Fallback
	if r.Fallback && b.Spec.Search.Stop != "" {
		x.Warning = x.Codes.Say("warning", message.New("ranking.search_fallback", "metric", r.Metric, "project", trial.Project))
	}
	var best, completed *fsm.Experiment
	bestScore := math.NaN()
	for id := range b.Members() {
		e := s.View.Experiment(id)
		countTrial(x, b.Spec.Search, e)
		if e.ResultFor(x.Metric, x.Goal).Diverged {
			x.Diverged++
		}
		if score := e.Score(x.Metric, x.Goal); x.Goal.Better(score, bestScore) {
			best = e
			bestScore = score
		}
		if e.Status == fsm.Completed {
			completed = e
		}
	}
	switch {
	case best != nil:
		x.Best = &api.BestTrial{ID: best.ID, Name: s.Name(best), Value: api.Number(bestScore), Params: s.swept(best), Failed: best.Status == fsm.Failed}
	case completed != nil && (x.Method != string(fsm.SearchRandom) || b.Spec.Search.Stop != ""):
		x.Warning = x.Codes.Say("warning", noScores(x.Metric, completed.Results))
	}
	return x
}

func countTrial(x *api.Search, s *fsm.Search, e *fsm.Experiment) {
	for i := range e.Checks() {
		x.Checks[i].Reached++
		if i+1 == len(x.Checks) && i+1 < fsm.MaxChecks {
			x.Checks = append(x.Checks, api.SearchCheck{Values: search.CheckAt(s, i+1)})
		}
	}
	if !e.StoppedEarly() {
		x.Counts[e.Status]++
		return
	}
	x.StoppedEarly++
	x.Checks[e.Trial.StoppedAt-1].Stopped++
}

// noScores explains why no trial has a score although one completed with the results r, which may
// be nil. It returns zero if the metric diverged.
func noScores(metric string, r *fsm.Results) message.Message {
	if metric == "" || r == nil || len(r.Metrics) == 0 {
		return message.New("search.metric_unknown")
	}
	if r.Find(metric) != nil {
		return message.Message{}
	}
	return message.New("search.metric_missing", "metric", metric, "metrics", strings.Join(r.Names(), ", "))
}
