package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Limits of a project's reading rules.
const (
	MaxRules      = 30
	MaxRuleLength = 500 // bytes
)

// changeRules removes and adds rules, and returns the reason if the result exceeds a limit. The
// state does not interpret rules, so that their syntax can grow without a state version.
func (s *Scoring) changeRules(add, remove []string) message.Message {
	if len(add)+len(remove) == 0 {
		return message.Message{}
	}
	s.Rules = Retag(s.Rules, add, remove)
	if len(s.Rules) == 0 {
		s.Rules = nil
	}
	if len(s.Rules) > MaxRules || slices.ContainsFunc(add, func(rule string) bool { return rule == "" || len(rule) > MaxRuleLength }) {
		return message.New("rules.too_many", "limit", MaxRules, "length", MaxRuleLength)
	}
	return message.Message{}
}

// RulesTag returns a short digest of a list of rules, or "" if it is empty.
func RulesTag(rules []string) string {
	if len(rules) == 0 {
		return ""
	}
	return editTag(rules)
}

// Reading is what results record of the scoring with which they were computed.
type Reading struct {
	Rules string // a RulesTag
	Goal  string // the name of the metric
}

// Readings returns the Reading of each scope that has rules or a goal.
func (v View) Readings() map[Scope]Reading {
	readings := map[Scope]Reading{}
	add := func(scope Scope) {
		s := v.Scoring(scope)
		if s.Metric != "" || len(s.Rules) > 0 {
			readings[scope] = Reading{Rules: RulesTag(s.Rules), Goal: s.Metric}
		}
	}
	for _, p := range v.projects.all() {
		add(Scope{Project: p.Name})
		for _, user := range slices.Sorted(maps.Keys(p.Own)) {
			add(Scope{Project: p.Name, User: user})
		}
	}
	return readings
}

// FromCopies is appended to Results.Rules if the machine of an attempt was away when the run was
// read. Copies may be incomplete, so the run is read again when that machine returns.
const FromCopies = "+copies"

// IsProvisional reports whether results are marked with FromCopies. r may be nil.
func (r *Results) IsProvisional() bool { return r != nil && strings.HasSuffix(r.Rules, FromCopies) }

// Unread is the tag of results that cover only a part of their files. No project has it, so they
// are read again.
const Unread = "unread"

// ReadWith returns the value of Results.Rules, or "" if the experiment has no results.
func (e *Experiment) ReadWith() string {
	if e.Results == nil {
		return ""
	}
	return e.Results.Rules
}

// ResultAttempt returns the attempt whose output holds an experiment's results, or nil if it has
// not started or its files were deleted.
func (v View) ResultAttempt(e *Experiment) *Attempt {
	if a := v.Attempt(e.Token); a != nil && !a.StartedAt.IsZero() && !a.FilesDeleted {
		return a
	}
	return nil
}

// AwaitsRules reports whether an experiment's results have yet to be computed with the rules that
// have the given tag, or for their project's goal.
func (v View) AwaitsRules(e *Experiment, tag string) bool {
	hasOldRules := strings.TrimSuffix(e.ReadWith(), FromCopies) != tag
	return (hasOldRules || v.HasOldGoal(e)) && v.ResultAttempt(e) != nil
}

// HasOldGoal reports whether the results of several trainings were combined for another metric
// than their project has now.
func (v View) HasOldGoal(e *Experiment) bool {
	return e.Results.HasSeveral() && e.Results.Goal != v.ScoringOf(e).Metric
}
