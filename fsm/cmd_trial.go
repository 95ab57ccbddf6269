package fsm

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Trial holds the early stopping state of one experiment of a search.
type Trial struct {
	// Checks holds the trial's scores at the checks that it has reached, in order.
	Checks []Check `json:"checks,omitempty"`
	// StoppedAt is the 1-based number of the check at which the trial was stopped early, or 0 if it
	// never was. A trial is stopped only once: if a user resumes it, it runs to completion.
	StoppedAt int `json:"stopped_at,omitempty"`
}

// Check is a trial's best metric value up to a step. It is NaN if the metric was not a number at
// that step.
type Check struct {
	Step Real `json:"step"`
	Best Real `json:"best"`
}

// MaxChecks is the maximum number of times that a trial is compared with the others.
const MaxChecks = 20

// StoppedEarly reports whether an experiment ended because its search stopped it.
func (e *Experiment) StoppedEarly() bool {
	return e.Status == Cancelled && e.Trial != nil && e.Trial.StoppedAt > 0 && e.CancelCause() == CancelBySearch
}

// Outcome returns the status as dependents and waiting clients see it: an early stop counts as
// Completed.
func (e *Experiment) Outcome() Status {
	if e.StoppedEarly() {
		return Completed
	}
	return e.Status
}

// Checks returns a trial's scores at the checks that it has reached.
func (e *Experiment) Checks() []Check {
	if e.Trial == nil {
		return nil
	}
	return e.Trial.Checks
}

// ScoreTrial is a machine's report on a trial that runs or ran there. The machine also decides
// whether to stop the trial, so the stopping rules are not part of apply and may change without a
// new state version.
type ScoreTrial struct {
	Token Token  `json:"token"`
	Node  string `json:"node"`
	// Metric, Goal and FirstCheck fill in the search's unset fields. A report that contradicts the
	// stored values is rejected.
	Metric     string `json:"metric"`
	Goal       Goal   `json:"goal"`
	FirstCheck int    `json:"first_check,omitempty"`
	// Checks lists all checks that the trial has reached. Those already stored are left unchanged.
	Checks []Check `json:"checks,omitempty"`
	// Stop is the reason for stopping the trial. The zero value lets it continue.
	Stop message.Message `json:"stop,omitzero"`
}

// Kind implements Command.
func (*ScoreTrial) Kind() string { return "score-trial" }

func (c *ScoreTrial) apply(t *tx) Result {
	a, refused := t.attemptOf(c.Token, c.Node)
	if a == nil {
		return refused
	}
	e := t.experiment(a.Experiment)
	if e.Token != a.Token {
		return refuse(Conflict, message.New("state.attempt_not_newest", "attempt", a.Token))
	}
	b := t.view().Batch(e.Batch)
	if b.Spec.Search == nil || !c.fits(b.Spec.Search) {
		return refuse(Conflict, message.New("search.score_invalid", "experiment", e.ID))
	}
	if s := *b.Spec.Search; s.Metric == "" || s.FirstCheck != c.FirstCheck {
		s.Guessed = s.Guessed || s.Metric == ""
		s.Metric = c.Metric
		s.Goal = c.Goal
		s.FirstCheck = c.FirstCheck
		t.putSearch(b, &s)
	}
	if known := e.Checks(); len(c.Checks) > len(known) {
		trial := *cmp.Or(e.Trial, &Trial{})
		trial.Checks = slices.Concat(known, c.Checks[len(known):])
		if !c.Stop.IsZero() && a.State == AttemptStarted && !e.Cancelling && trial.StoppedAt == 0 {
			e.Cancelling = true
			trial.StoppedAt = len(trial.Checks)
			e.Message = message.New("search.stopped", "why", c.Stop)
		}
		e.Trial = &trial
		t.putExperiment(e)
	}
	return ok()
}

func (c *ScoreTrial) fits(s *Search) bool {
	metricFits := c.Metric != "" && len(c.Metric) <= MaxMetricName && (s.Metric == "" || s.Metric == c.Metric)
	goalFits := (c.Goal == Min || c.Goal == Max) && (s.Goal == "" || s.Goal == c.Goal)
	firstCheckFits := c.FirstCheck >= 0 && (s.FirstCheck == 0 || s.FirstCheck == c.FirstCheck)
	checksFit := len(c.Checks) <= MaxChecks && (len(c.Checks) == 0 || (s.Stop != "" && c.FirstCheck > 0))
	return metricFits && goalFits && firstCheckFits && checksFit
}

// Objective returns the metric by which a search's trials are compared, or "" for a grid or while
// it is unknown. Until the search has stored a metric, it is picked from the results of the first
// completed trial.
func (v View) Objective(b *Batch) (string, Goal) {
	s := b.Spec.Search
	if s == nil {
		return "", ""
	}
	for i := 0; s.Metric == "" && i < len(s.Points); i++ {
		if e := v.Experiment(b.Member(i)); e.Status == Completed && e.Results != nil {
			r := v.PickObjective(b, e.Results)
			return r.Metric, r.Goal
		}
	}
	if s.Metric == "" {
		return "", ""
	}
	return s.Metric, s.Goal
}

// PickObjective picks a metric from a trial's results for a search that specifies none: the
// project's metric, or else a guess among those that have a value. If the search specifies a goal,
// metrics with the opposite goal are excluded.
func (v View) PickObjective(b *Batch, r *Results) Ranking {
	goal := b.Spec.Search.Goal
	project := b.Spec.ProjectName()
	if p := v.Scoring(v.Scope(project, b.User)); p.Metric != "" && r.Find(p.Metric) != nil && (goal == "" || goal == p.Goal) {
		return Ranking{Metric: p.Metric, Goal: p.Goal}
	}
	if guess := v.GuessRanking(project, r, goal); guess.Guessed && r.Find(guess.Metric).Measured() {
		return guess
	}
	return Ranking{}
}

// Score returns the value of ResultFor for the objective of a trial's search. It also considers the
// trial's checks, which reach the state sooner than its results.
func (e *Experiment) Score(metric string, goal Goal) float64 {
	r := e.ResultFor(metric, goal)
	if checks := e.Checks(); len(checks) > 0 && !r.Diverged {
		if checked := float64(checks[len(checks)-1].Best); goal.Better(checked, r.Value) {
			return checked
		}
	}
	return r.Value
}
