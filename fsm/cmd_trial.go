package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Trial is what a search with early stopping knows of one of its experiments.
type Trial struct {
	// Checks are its scores at the checks that it has reached, in their order.
	Checks []Check `json:"checks,omitempty"`
	// StoppedAt is the number of the check, from 1, at which it was stopped early; 0 if it never was. A trial is stopped only once: if somebody
	// continues it, it runs to its end.
	StoppedAt int `json:"stopped_at,omitempty"`
}

// Check is the best value of the metric that a trial had up to a step; NaN if the metric was no number there.
type Check struct {
	Step Real `json:"step"`
	Best Real `json:"best"`
}

// MaxChecks is how often a trial is compared with the others at most.
const MaxChecks = 20

// stoppedEarly is the code of the reason by which a trial that fell behind is told from a cancelled one, so it never changes.
const stoppedEarly = "search.stopped"

// StoppedEarly says whether an experiment has ended because its search stopped it.
func (e *Experiment) StoppedEarly() bool {
	return e.Status == Cancelled && e.Trial != nil && e.Trial.StoppedAt > 0 && e.Message.Code() == stoppedEarly
}

// Outcome is the status for those who wait for an experiment: an early stop is a normal end.
func (e *Experiment) Outcome() Status {
	if e.StoppedEarly() {
		return Completed
	}
	return e.Status
}

// Checks gives the scores of a trial at the checks that it has reached.
func (e *Experiment) Checks() []Check {
	if e.Trial == nil {
		return nil
	}
	return e.Trial.Checks
}

// ScoreTrial is a machine's report on a trial that runs or ran there. The machine also judges the trial, so the rules for stopping are no
// part of apply and may be improved without a new state version.
type ScoreTrial struct {
	Token Token  `json:"token"`
	Node  string `json:"node"`
	// Metric, Goal and FirstCheck fill in what the search does not know yet. A report that contradicts what it knows is refused.
	Metric     string `json:"metric"`
	Goal       Goal   `json:"goal"`
	FirstCheck int    `json:"first_check,omitempty"`
	// Checks are all that the trial has reached; those that are stored already stay as they are.
	Checks []Check `json:"checks,omitempty"`
	// Stop is why the trial is to be stopped; zero lets it go on.
	Stop message.Message `json:"stop,omitzero"`
}

// Kind implements Command.
func (*ScoreTrial) Kind() string { return "score-trial" }

func (*ScoreTrial) since() int { return VersionOfSearch }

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
		s.Metric, s.Goal, s.FirstCheck = c.Metric, c.Goal, c.FirstCheck
		t.putSearch(b, &s)
	}
	if known := e.Checks(); len(c.Checks) > len(known) {
		trial := *cmp.Or(e.Trial, &Trial{})
		trial.Checks = slices.Concat(known, c.Checks[len(known):])
		if !c.Stop.IsZero() && a.State == AttemptStarted && !e.Cancelling && trial.StoppedAt == 0 {
			e.Cancelling, trial.StoppedAt, e.Message = true, len(trial.Checks), message.New("search.stopped", "why", c.Stop)
		}
		e.Trial = &trial
		t.putExperiment(e)
	}
	return ok()
}

func (c *ScoreTrial) fits(s *Search) bool {
	return c.Metric != "" && len(c.Metric) <= MaxMetricName && (s.Metric == "" || s.Metric == c.Metric) &&
		(c.Goal == Min || c.Goal == Max) && (s.Goal == "" || s.Goal == c.Goal) &&
		c.FirstCheck >= 0 && (s.FirstCheck == 0 || s.FirstCheck == c.FirstCheck) &&
		len(c.Checks) <= MaxChecks && (len(c.Checks) == 0 || s.Stop != "" && c.FirstCheck > 0)
}

// Objective gives the metric by which the trials of a search are compared; "" for a grid, and while nobody can tell. Until the search has
// stored one, it is picked from the results of the first completed trial.
func (v View) Objective(b *Batch) (string, Goal) {
	s := b.Spec.Search
	if s == nil {
		return "", ""
	}
	for i := 0; s.Metric == "" && i < len(s.Points); i++ {
		if e := v.Experiment(b.ID + uint64(i)); e.Status == Completed && e.Results != nil {
			names := make([]string, len(e.Results.Metrics))
			for j, m := range e.Results.Metrics {
				names[j] = m.Name
			}
			return v.PickObjective(b, names)
		}
	}
	if s.Metric == "" {
		return "", ""
	}
	return s.Metric, s.Goal
}

// PickObjective picks the metric of a search that names none from those that a trial writes: the project's, or else a guess. A goal that the
// search names leaves out the metrics that go the other way.
func (v View) PickObjective(b *Batch, names []string) (string, Goal) {
	goal := b.Spec.Search.Goal
	if p := v.Project(b.Spec.ProjectName()); p != nil && slices.Contains(names, p.Metric) && (goal == "" || goal == p.Goal) {
		return p.Metric, p.Goal
	}
	return GuessMetric(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return goal != "" && GuessGoal(name) != goal }))
}

// Score is the best value that an experiment has reported of a metric; NaN if it has reported none, or has diverged.
func (e *Experiment) Score(metric string, goal Goal) float64 {
	score := math.NaN()
	if checks := e.Checks(); len(checks) > 0 {
		score = float64(checks[len(checks)-1].Best)
	}
	if e.Results == nil {
		return score
	}
	for _, m := range e.Results.Metrics {
		best := float64(m.Max)
		if goal == Min {
			best = float64(m.Min)
		}
		if m.Name == metric && (m.Diverged != nil || !goal.Better(score, best)) {
			return best
		}
	}
	return score
}

// Better says whether a is a better value than b. Any number is better than NaN.
func (g Goal) Better(a, b float64) bool {
	if math.IsNaN(b) {
		return !math.IsNaN(a)
	}
	return g == Min && a < b || g != Min && a > b
}
