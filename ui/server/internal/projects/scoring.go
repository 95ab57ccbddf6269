package projects

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// scorer returns the caller if her goal and rules apply only to her own runs in a project, and ""
// if they apply to all.
func (s *Handlers) scorer(r *http.Request, project string) string {
	v := s.Cluster.State().View()
	caller := handler.CallerOf(r)
	if project != fsm.SharedProject || handler.IsAdmin(v, caller) {
		return ""
	}
	return caller.User
}

// scoringOf returns the goal and the rules that apply to the caller's runs in a project.
func (s *Handlers) scoringOf(r *http.Request, project string) fsm.Scoring {
	v := s.View(r)
	return v.Scoring(v.Scope(project, handler.CallerOf(r).User))
}

// addCallersSettings sets the fields of a project that depend on the caller.
func (s *Handlers) addCallersSettings(r *http.Request, p *api.Project) {
	defaults := s.View(r).Defaults(p.Name, handler.CallerOf(r).User)
	p.OnResume = defaults.OnResume
	p.Environment = defaults.Environment
	p.SharesCode = defaults.SharesCode
	p.Rules = s.scoringOf(r, p.Name).Rules
	p.Personal = s.scorer(r, p.Name) != ""
	for user, own := range s.settingsOf(r, p.Name).Own {
		if own.Metric != "" {
			p.OwnGoals = append(p.OwnGoals, user)
		}
	}
	slices.Sort(p.OwnGoals)
}

// keepCommonRules drops the rules that apply to everybody from those that a change for one user
// removes. It returns an error if that leaves nothing to remove.
func keepCommonRules(c *fsm.SetProject, p *fsm.Project) error {
	if c.For == "" || len(c.RemoveRules) == 0 {
		return nil
	}
	first := c.RemoveRules[0]
	c.RemoveRules = slices.DeleteFunc(c.RemoveRules, func(rule string) bool { return !slices.Contains(p.Own[c.For].Rules, rule) })
	if len(c.RemoveRules) == 0 {
		return api.NewError(http.StatusForbidden, message.New("rules.common", "rule", message.Clip(first, 60)), message.New("rules.ask_to_remove"))
	}
	return nil
}

// completeOwnGoal fills in the half of a goal that a change for one user omits, because the goal
// that she sees may be the common one.
func completeOwnGoal(c *fsm.SetProject, current fsm.Scoring) {
	if c.For != "" && (c.Metric != nil || c.Goal != nil) {
		c.Metric = cmp.Or(c.Metric, &current.Metric)
		c.Goal = cmp.Or(c.Goal, &current.Goal)
	}
}
