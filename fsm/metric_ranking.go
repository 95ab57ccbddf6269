package fsm

import (
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm/metricname"
)

// This file guesses the goal of a run, a search and a project. apply must not use it.

// Pattern is a shape of a series that rules it out as a guessed goal.
type Pattern string

// Values of Pattern.
const (
	// Constant is a series that has the same value at several steps.
	Constant Pattern = "constant"
	// BestSoFar is the running maximum or minimum of another series.
	BestSoFar Pattern = "best_so_far"
	// PerBatch is a score without a split that is printed as often as the loss of each batch, and
	// so measures the training.
	PerBatch Pattern = "per_batch"
	// Partial is a summary of only the last attempt, beside a series that covers all of them.
	Partial Pattern = "partial"
)

// refutes reports whether the values of a metric rule out a pattern that another run has shown. An
// accuracy that is stuck in one run still moves in others.
func (m *Metric) refutes(p Pattern) bool {
	if p == Constant {
		return m.Min < m.Max
	}
	return p == BestSoFar && m.Min < m.Last && m.Last < m.Max
}

// Ranking is a goal and how it was chosen. Metric is "" if there is none. See api.Ranking.
type Ranking struct {
	Metric            string
	Goal              Goal
	Guessed, Fallback bool
	Skipped           string
}

// candidate is what a set of runs shows about one metric.
type candidate struct {
	measured int     // runs with a value
	pattern  Pattern // Partial prevails, and then BestSoFar, since those are harder to refute
}

// GuessRanking guesses the goal of the runs with the given results, which may include nil.
func GuessRanking(runs ...*Results) Ranking {
	return guess(runs, "", func(name string, p Pattern) bool {
		return slices.ContainsFunc(runs, func(r *Results) bool { return r.refutes(name, p) })
	})
}

// GuessRanking guesses the goal of one run of a project. If goal is set, only metrics with that
// direction qualify. It visits the project's other runs only if a pattern would change the guess.
func (v View) GuessRanking(project string, r *Results, goal Goal) Ranking {
	return guess([]*Results{r}, goal, func(name string, p Pattern) bool {
		for e := range v.Newest() {
			if e.Project == project && e.Results.refutes(name, p) {
				return true
			}
		}
		return false
	})
}

func (r *Results) refutes(name string, p Pattern) bool {
	return r != nil && slices.ContainsFunc(r.Metrics, func(m Metric) bool { return m.Name == name && m.refutes(p) })
}

// IsFallback is like metricname.IsFallback, but also considers the metric's values. r may be nil.
func (r *Results) IsFallback(metric string) bool {
	m := r.Find(metric)
	return (m != nil && m.Pattern == PerBatch) || metricname.IsFallback(metric, r.Names())
}

func candidatesOf(runs []*Results) map[string]candidate {
	all := map[string]candidate{}
	for _, r := range runs {
		for i := 0; r != nil && i < len(r.Metrics); i++ {
			m := &r.Metrics[i]
			c := all[m.Name]
			if m.Measured() {
				c.measured++
			}
			if c.pattern == "" || m.Pattern == Partial || (m.Pattern == BestSoFar && c.pattern != Partial) {
				c.pattern = m.Pattern
			}
			all[m.Name] = c
		}
	}
	return all
}

// guess returns the metric with the most likely name among those without an unrefuted pattern. If
// all have one, it ignores the patterns, since any result is better than none.
func guess(runs []*Results, goal Goal, refuted func(name string, p Pattern) bool) Ranking {
	all := candidatesOf(runs)
	names := slices.Sorted(maps.Keys(all))
	eligible := map[string]bool{}
	most := 0
	for _, name := range names {
		if own := Goal(metricname.GuessGoal(name)); own != "" && (goal == "" || own == goal) {
			eligible[name] = true
			most = max(most, all[name].measured)
		}
	}
	next := func() (string, Goal) {
		// A metric that only a few runs have would leave all the others unranked.
		metric, own := metricname.GuessMainAmong(names, func(name string) bool { return eligible[name] && 4*all[name].measured >= most })
		return metric, Goal(own)
	}
	var r Ranking
	r.Metric, r.Goal = next()
	byName := r
	for skips := 0; all[r.Metric].pattern != "" && !refuted(r.Metric, all[r.Metric].pattern); skips++ {
		if r.Skipped == "" && all[r.Metric].pattern == Constant {
			r.Skipped = r.Metric
		}
		eligible[r.Metric] = false
		if skips == maxSkips {
			maps.DeleteFunc(eligible, func(name string, _ bool) bool { return all[name].pattern != "" })
		}
		r.Metric, r.Goal = next()
	}
	perBatch := all[byName.Metric].pattern == PerBatch
	if r.Metric == "" || (perBatch && metricname.IsFallback(r.Metric, names)) {
		r = byName
	}
	r.Guessed = r.Metric != ""
	r.Fallback = r.Guessed && (all[r.Metric].pattern == PerBatch || metricname.IsFallback(r.Metric, names))
	return r
}

// maxSkips is the number of patterns that guess checks one by one. A run may have hundreds of
// constant series, and each check ranks all names again.
const maxSkips = 4

// SearchRanking returns the Objective of a search and how it was chosen. A metric that the search
// took from its project is not a guess.
func (v View) SearchRanking(b *Batch) Ranking {
	var r Ranking
	r.Metric, r.Goal = v.Objective(b)
	if r.Metric == "" || v.NamesObjective(b, r.Metric) {
		return r
	}
	var results *Results
	for id := range b.Members() {
		if e := v.Experiment(id); e != nil && slices.Contains(e.Results.Names(), r.Metric) {
			results = e.Results
			break
		}
	}
	if now := v.GuessRanking(b.Spec.ProjectName(), results, ""); now.Metric == r.Metric {
		r.Skipped = now.Skipped
	}
	r.Guessed = true
	r.Fallback = results.IsFallback(r.Metric)
	return r
}

// NamesObjective reports whether a user chose the metric of a search, in it or in its project.
func (v View) NamesObjective(b *Batch, metric string) bool {
	s := b.Spec.Search
	namedBySearch := s.Metric != "" && !s.Guessed
	return namedBySearch || v.Scoring(v.Scope(b.Spec.ProjectName(), b.User)).Metric == metric
}
