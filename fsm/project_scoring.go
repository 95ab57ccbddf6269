package fsm

import (
	"maps"

	"github.com/deveronica/cvlab/fsm/message"
)

// SharedProject is the project of experiments that specify none. It holds unrelated work of many
// users, so each of them may have a Scoring of her own there.
const SharedProject = "default"

// Scoring says how the metrics of runs are read and by which one the runs are ranked.
type Scoring struct {
	// Metric and Goal are both set, or neither is.
	Metric string `json:"metric,omitempty"`
	Goal   Goal   `json:"goal,omitempty"`
	// Rules say where runs print metrics. MetricOfRule is set if Metric follows from them.
	Rules        []string `json:"rules,omitempty"`
	MetricOfRule bool     `json:"metric_of_rule,omitempty"`
}

// Over returns the scoring that results if s is a user's own and common is her project's. Her goal
// replaces the common one, and her rules follow the common ones.
func (s Scoring) Over(common Scoring) Scoring {
	if len(s.Rules) > 0 {
		common.Rules = Retag(common.Rules, s.Rules, nil)
	}
	if s.Metric != "" {
		common.Metric = s.Metric
		common.Goal = s.Goal
		common.MetricOfRule = s.MetricOfRule
	}
	return common
}

// Scoring returns the scoring that is common to all of a project's runs.
func (p *Project) Scoring() Scoring {
	return Scoring{Metric: p.Metric, Goal: p.Goal, Rules: p.Rules, MetricOfRule: p.MetricOfRule}
}

// setScoring replaces a user's own scoring, or the common one if user is "".
func (p *Project) setScoring(user string, s Scoring) {
	if user == "" {
		p.Metric = s.Metric
		p.Goal = s.Goal
		p.Rules = s.Rules
		p.MetricOfRule = s.MetricOfRule
		return
	}
	own := map[string]Scoring{}
	maps.Copy(own, p.Own)
	own[user] = s
	if s.Metric == "" && len(s.Rules) == 0 {
		delete(own, user)
	}
	p.Own = nil
	if len(own) > 0 {
		p.Own = own
	}
}

// changeGoal applies the goal of c, and returns the reason if the result is invalid.
func (s *Scoring) changeGoal(c *SetProject) message.Message {
	if c.Metric != nil {
		s.Metric = *c.Metric
		s.MetricOfRule = c.MetricOfRule
	}
	if c.Goal != nil {
		s.Goal = *c.Goal
	}
	if s.Metric == "" {
		s.Goal = ""
	} else if s.Goal != Min && s.Goal != Max {
		return message.New("state.project_without_goal", "metric", s.Metric)
	}
	return message.Message{}
}

// clearOwn removes from a user's own scoring what her change of the common one replaces. A member
// who has become an administrator would otherwise see no effect on her own runs.
func (p *Project) clearOwn(user string, c *SetProject) {
	own, has := p.Own[user]
	if !has {
		return
	}
	if c.Metric != nil {
		own = Scoring{Rules: own.Rules}
	}
	own.changeRules(nil, c.RemoveRules) // a removal exceeds no limit
	p.setScoring(user, own)
}

// Scope is a set of runs with one Scoring: those of a project or, if User is set, those of that
// user in it.
type Scope struct{ Project, User string }

// Has reports whether an experiment is in the scope.
func (s Scope) Has(e *Experiment) bool {
	return e.Project == s.Project && (s.User == "" || e.User == s.User)
}

// Scope returns the scope of a user's runs in a project. It is the whole project unless she has her
// own scoring there.
func (v View) Scope(project, user string) Scope {
	if project == SharedProject {
		if p := v.Project(project); p != nil {
			if _, has := p.Own[user]; has {
				return Scope{Project: project, User: user}
			}
		}
	}
	return Scope{Project: project}
}

// ScopeOf returns the scope whose scoring applies to an experiment.
func (v View) ScopeOf(e *Experiment) Scope { return v.Scope(e.Project, e.User) }

// ViewerScope returns the scope whose goal ranks a project's runs for the user of the view.
func (v View) ViewerScope(project string) Scope { return v.Scope(project, v.viewer) }

// Scoring returns the scoring that applies in a scope.
func (v View) Scoring(s Scope) Scoring {
	p := v.Project(s.Project)
	if p == nil {
		return Scoring{}
	}
	return p.Own[s.User].Over(p.Scoring())
}

// ScoringOf returns the scoring that applies to an experiment.
func (v View) ScoringOf(e *Experiment) Scoring { return v.Scoring(v.ScopeOf(e)) }
