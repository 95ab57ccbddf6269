package fsm

import (
	"cmp"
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
func (p *Project) changeRules(add, remove []string) message.Message {
	if len(add)+len(remove) == 0 {
		return message.Message{}
	}
	p.Rules = Retag(p.Rules, add, remove)
	if len(p.Rules) == 0 {
		p.Rules = nil
	}
	if len(p.Rules) > MaxRules || slices.ContainsFunc(add, func(rule string) bool { return rule == "" || len(rule) > MaxRuleLength }) {
		return message.New("rules.too_many", "limit", MaxRules, "length", MaxRuleLength)
	}
	return message.Message{}
}

// Rules returns the reading rules of a project.
func (v View) Rules(project string) []string {
	if p := v.Project(project); p != nil {
		return p.Rules
	}
	return nil
}

// RulesTag returns a short digest of a list of rules, or "" if it is empty.
func RulesTag(rules []string) string {
	if len(rules) == 0 {
		return ""
	}
	return editTag(rules)
}

// RulesTags returns the RulesTag of each project that has rules.
func (v View) RulesTags() map[string]string {
	tags := map[string]string{}
	for _, p := range v.projects.all() {
		if len(p.Rules) > 0 && !v.HidesProject(p.Name) {
			tags[p.Name] = RulesTag(p.Rules)
		}
	}
	return tags
}

// GoalMetrics returns the metric of each project that has chosen one.
func (v View) GoalMetrics() map[string]string {
	metrics := map[string]string{}
	for _, p := range v.projects.all() {
		if p.Metric != "" && !v.HidesProject(p.Name) {
			metrics[p.Name] = p.Metric
		}
	}
	return metrics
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

// ResultAttempt returns the attempt whose output holds an experiment's results, or nil if it has not
// started or its files were deleted.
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
	return e.Results.HasSeveral() && e.Results.Goal != cmp.Or(v.Project(e.Project), &Project{}).Metric
}
