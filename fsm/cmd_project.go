package fsm

import (
	"cmp"
	"maps"

	"github.com/deveronica/cvlab/fsm/message"
)

// Project is what people say of the experiments that share its name.
type Project struct {
	Name string `json:"name"`
	// Metric is what its experiments are compared by, and Goal whether less or more is better; both
	// or none is set.
	Metric string   `json:"metric,omitempty"`
	Goal   Goal     `json:"goal,omitempty"`
	Tags   []string `json:"tags,omitempty"`
	Notes  string   `json:"notes,omitempty"`
	// Rules say where its runs print metrics. MetricOfRule is set if Metric follows from them.
	Rules        []string `json:"rules,omitempty" since:"18"`
	MetricOfRule bool     `json:"metric_of_rule,omitempty" since:"18"`
	// Own holds the scorings that users have set for their own runs in the SharedProject.
	Own map[string]Scoring `json:"own,omitempty" since:"19"`
	// Defaults holds each user's own defaults.
	Defaults map[string]Defaults `json:"defaults,omitempty"`
	Keeping
	Privacy
}

// Defaults are a user's own settings in a project: the options that their submissions get unless
// they set them, and whether the project's readers may read their code.
type Defaults struct {
	OnResume    string `json:"on_resume,omitempty"`
	Environment string `json:"environment,omitempty"`
	SharesCode  bool   `json:"shares_code,omitempty" since:"20"`
}

// Defaults returns a user's defaults for a project.
func (v View) Defaults(project, user string) Defaults {
	if p := v.Project(project); p != nil {
		return p.Defaults[user]
	}
	return Defaults{}
}

// setDefaults changes those of a user's defaults that c sets. "" and "auto" remove one.
func (p *Project) setDefaults(user string, c *SetProject) {
	value := func(old string, given *string) string {
		switch {
		case given == nil:
			return old
		case *given == OnResumeAuto:
			return ""
		}
		return *given
	}
	all := map[string]Defaults{}
	maps.Copy(all, p.Defaults)
	all[user] = Defaults{value(all[user].OnResume, c.OnResume), value(all[user].Environment, c.Environment), *cmp.Or(c.ShareCode, new(all[user].SharesCode))}
	if all[user] == (Defaults{}) {
		delete(all, user)
	}
	p.Defaults = nil
	if len(all) > 0 {
		p.Defaults = all
	}
}

// SetProject changes what people say of a project; nil means unchanged.
type SetProject struct {
	Name   string    `json:"name"`
	Metric *string   `json:"metric,omitempty"`
	Goal   *Goal     `json:"goal,omitempty"`
	Tags   *[]string `json:"tags,omitempty"`
	Notes  *string   `json:"notes,omitempty"`
	Keep   *Keep     `json:"keep,omitempty" since:"6"`
	// OnResume, Environment and ShareCode change the Defaults of the user who sends the command.
	OnResume    *string `json:"on_resume,omitempty" since:"18"`
	Environment *string `json:"environment,omitempty" since:"18"`
	ShareCode   *bool   `json:"share_code,omitempty" since:"20"`
	// RemoveRules is applied before AddRules. MetricOfRule describes Metric.
	AddRules     []string `json:"add_rules,omitempty" since:"18"`
	RemoveRules  []string `json:"remove_rules,omitempty" since:"18"`
	MetricOfRule bool     `json:"metric_of_rule,omitempty" since:"18"`
	// For restricts the change of the goal and the rules to one user's runs in the SharedProject.
	For string `json:"for,omitempty" since:"19"`
	// AddTags, RemoveTags and Seen are as in Annotate.
	AddTags    []string `json:"add_tags,omitempty" since:"6"`
	RemoveTags []string `json:"remove_tags,omitempty" since:"6"`
	Seen       string   `json:"seen,omitempty" since:"6"`
}

// Kind implements Command.
func (*SetProject) Kind() string { return "project" }

func (c *SetProject) apply(t *tx) Result {
	p := Project{Name: c.Name}
	old := t.view().Project(c.Name)
	if old != nil {
		p = *old
	}
	if r, is := outdated(c.Seen, p.EditTag()); is {
		return r
	}
	if c.Keep != nil {
		if why := c.Keep.malformed(); !why.IsZero() {
			return refuse(Invalid, why)
		}
		p.Keep = *c.Keep
	}
	p.setDefaults(t.by, c)
	scoring := p.Scoring()
	if c.For != "" {
		scoring = p.Own[c.For]
	} else {
		p.clearOwn(t.by, c)
	}
	if why := scoring.changeRules(c.AddRules, c.RemoveRules); !why.IsZero() {
		return refuse(Invalid, why)
	}
	if c.Tags != nil {
		p.Tags = *c.Tags
	}
	if len(c.AddTags)+len(c.RemoveTags) > 0 {
		if p.Tags = Retag(p.Tags, c.AddTags, c.RemoveTags); len(p.Tags) > MaxTags {
			return refuse(Conflict, message.New("state.project_too_many_tags", "limit", MaxTags))
		}
	}
	if c.Notes != nil {
		p.Notes = *c.Notes
	}
	if c.Name == "" {
		return refuse(Invalid, message.New("state.project_without_name"))
	}
	if why := scoring.changeGoal(c); !why.IsZero() {
		return refuse(Invalid, why)
	}
	p.setScoring(c.For, scoring)
	t.resetKeepSince(&p, old)
	t.put(&p)
	if c.ShareCode != nil {
		t.touchRuns(p.Name)
	}
	return ok()
}

// Project gives what people say of a project, nil if nobody has said anything.
func (v View) Project(name string) *Project {
	return v.redactProject(v.projects.get(name))
}
