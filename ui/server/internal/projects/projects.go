// Package projects serves the routes for project summaries, settings, retention and readers.
package projects

import (
	"cmp"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
	"github.com/deveronica/cvlab/ui/server/internal/results"
)

// Handlers serves the project routes.
type Handlers struct {
	*handler.Base
	Live *live.Status
	Gate *runaccess.Gate
}

// List responds with the summaries of all projects.
func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, api.ProjectsAnswer{Projects: s.overviews(r, "")})
}

// Get responds with the summary of one project. A project without runs exists if it has settings.
func (s *Handlers) Get(w http.ResponseWriter, r *http.Request) error {
	name := mux.Vars(r)["name"]
	if handler.Flag(r, "brief") {
		return handler.Answer(w, http.StatusOK, s.brief(r, name))
	}
	found := s.overviews(r, name)
	if len(found) == 0 {
		if s.View(r).Defaults(name, handler.CallerOf(r).User) == (fsm.Defaults{}) && len(s.scoringOf(r, name).Rules) == 0 {
			return handler.NoProject(name)
		}
		found = append(found, s.brief(r, name))
	}
	handler.SetEditTag(w, s.settingsOf(r, name))
	return handler.Answer(w, http.StatusOK, found[0])
}

// brief returns a project with nothing but its rules and the caller's defaults.
func (s *Handlers) brief(r *http.Request, name string) api.Project {
	p := api.Project{
		Name: name, KeepDefault: present.KeepWords(s.View(r).DefaultKeep()),
		Counts: map[fsm.Status]int{}, Users: []string{}, Tags: []string{}, Readers: []string{}, Metrics: []string{},
		Records: []api.BestSoFar{}, Activity: make([]int, activeDays),
	}
	s.addCallersSettings(r, &p)
	return p
}

// checkDefaults validates the name of a project and the default environment, which may be nil.
func checkDefaults(v fsm.View, name string, environment *string) error {
	options := spec.Request{Project: name, Environment: *cmp.Or(environment, new(""))}
	if err := options.Check(); err != nil {
		return handler.SpecProblem(http.StatusUnprocessableEntity, err)
	}
	if machine, _, ok := spec.EnvironmentSource(options.Environment); ok && v.FindNode(machine) == nil {
		return api.NewError(http.StatusNotFound, message.New("api.machine_not_found", "node", message.Clip(machine, 100)), message.New("api.list_machines"))
	}
	return handler.MayUse(v, name)
}

// Patch changes a project's settings. Any user who may submit to the project may do so.
func (s *Handlers) Patch(w http.ResponseWriter, r *http.Request, p api.ProjectPatch) error {
	name := mux.Vars(r)["name"]
	found := projects(s.View(r), name, handler.CallerOf(r).User, s.Cluster.Now())
	changesRules := p.AddRules != nil || p.RemoveRules != nil
	if p.OnResume != nil || p.Environment != nil || p.ShareCode != nil || changesRules {
		if err := checkDefaults(s.View(r), name, p.Environment); err != nil {
			return err
		}
		if p == (api.ProjectPatch{OnResume: p.OnResume, Environment: p.Environment, ShareCode: p.ShareCode}) || changesRules {
			found = append(found, s.brief(r, name)) // defaults and rules may precede the first experiment
		}
	}
	if len(found) == 0 {
		return handler.NoProject(name)
	}
	if p == (api.ProjectPatch{}) {
		return api.NewError(http.StatusBadRequest, message.New("api.no_change"), message.New("api.project_fields"))
	}
	c := &fsm.SetProject{Name: name, Metric: p.Metric, Goal: (*fsm.Goal)(p.Goal), Notes: p.Notes, Environment: p.Environment, ShareCode: p.ShareCode}
	c.For = s.scorer(r, name)
	scoring := s.scoringOf(r, name)
	rules, err := patchRules(c, p, scoring, s.settingsOf(r, name))
	if err != nil {
		return err
	}
	inferGoal(c, scoring)
	if err := inferMetric(c, found[0].Ranking); err != nil {
		return err
	}
	completeOwnGoal(c, scoring)
	settings := api.Patch{Tags: p.Tags, Notes: p.Notes, AddTags: p.AddTags, RemoveTags: p.RemoveTags, OnResume: p.OnResume}
	if settings != (api.Patch{}) {
		edit, err := handler.ParsePatch(&settings, nil) // applies the same limits
		if err != nil {
			return err
		}
		c.Tags = edit.Tags
		c.AddTags = edit.AddTags
		c.RemoveTags = edit.RemoveTags
		if p.OnResume != nil {
			c.OnResume = &edit.OnResume
		}
	}
	if c.Seen, err = handler.SeenTag(r); err != nil {
		return err
	}
	if p.Metric != nil {
		if err := handler.CheckText("metric", *p.Metric, fsm.MaxMetricName); err != nil {
			return err
		}
	}
	if c.Keep, err = s.keepOf(r, name, p.Keep); err != nil {
		return err
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	handler.SetEditTag(w, s.settingsOf(r, name))
	project := append(s.overviews(r, name), s.brief(r, name))[0]
	if len(rules) > 0 {
		project.Preview = new(s.preview(r, s.View(r), api.RulesRequest{Project: name, Rules: c.AddRules}, rules))
	}
	return handler.Answer(w, http.StatusOK, project)
}

// inferGoal takes the direction from the metric's name if a change does not specify one. If the
// name implies none, the change keeps the current direction or is rejected for lack of one.
func inferGoal(c *fsm.SetProject, current fsm.Scoring) {
	if (c.Metric == nil && c.Goal == nil) || (c.Goal != nil && *c.Goal != "") {
		return
	}
	if goal := fsm.Goal(metricname.GuessGoal(*cmp.Or(c.Metric, &current.Metric))); goal != "" {
		c.Goal = &goal
	}
}

// inferMetric applies a change of the direction alone to the guessed metric, because the state
// stores a direction only together with a metric.
func inferMetric(c *fsm.SetProject, current *api.Ranking) error {
	switch {
	case c.Metric != nil || c.Goal == nil || *c.Goal == "":
	case current == nil:
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.project_no_metric", "project", c.Name))
	case current.Guessed:
		c.Metric = &current.Metric
	}
	return nil
}

// activeDays is the number of days that Project.Activity covers.
const activeDays = 30

// summary accumulates the summary of a project.
type summary struct {
	api.Project
	users       map[string]bool
	experiments []*fsm.Experiment
	presenter   *present.Presenter
	expiries    *fsm.Expiries
	scoring     fsm.Scoring
	readings    map[fsm.Scope]fsm.Reading
}

// overviews returns the result of projects with the expected ends of their sweeps.
func (s *Handlers) overviews(r *http.Request, only string) []api.Project {
	v := s.View(r)
	all := projects(v, only, handler.CallerOf(r).User, s.Cluster.Now())
	for i, p := range all {
		s.Live.FillSweep(r.Context(), v, p.Sweep)
		s.addCallersSettings(r, &all[i])
	}
	return all
}

// projects summarizes the experiments by project, starting with the project that has the newest
// experiment. If only is set, it returns just that project. The goals are those that apply to the
// runs of user.
func projects(view fsm.View, only, user string, now time.Time) []api.Project {
	byName := map[string]*summary{}
	presenter := present.New(view)
	expiries := view.Expiries()
	readings := view.Readings()
	for e := range view.Experiments() {
		if e.Hidden || (only != "" && e.Project != only) {
			continue
		}
		p := byName[e.Project]
		if p == nil {
			p = newSummary(presenter, e, user)
			p.expiries = expiries
			p.readings = readings
			byName[e.Project] = p
		}
		p.add(e, now)
	}
	out := make([]api.Project, 0, len(byName))
	disks := view.Disks()
	for _, p := range byName {
		if !view.HidesProject(p.Name) {
			p.DiskBytes += disks[fsm.Subject{Project: p.Name}].Code
		}
		p.Users = api.NonNil(slices.Sorted(maps.Keys(p.users)))
		p.rank()
		p.Warnings = goalWarnings(view, &p.Project, p.experiments)
		out = append(out, p.Project)
	}
	slices.SortFunc(out, func(a, b api.Project) int { return cmp.Or(b.LastAt.Compare(a.LastAt), strings.Compare(a.Name, b.Name)) })
	return out
}

func newSummary(presenter *present.Presenter, first *fsm.Experiment, user string) *summary {
	p := &summary{presenter: presenter, users: map[string]bool{}}
	p.Name = first.Project
	p.Counts = map[fsm.Status]int{}
	p.FirstAt = first.CreatedAt
	p.Tags = []string{}
	p.Activity = make([]int, activeDays)
	p.Readers = []string{}
	p.KeepDefault = present.KeepWords(presenter.View.DefaultKeep())
	p.scoring = presenter.View.Scoring(presenter.View.Scope(first.Project, user))
	p.Metric = p.scoring.Metric
	p.Goal = string(p.scoring.Goal)
	if settings := presenter.View.Project(first.Project); settings != nil {
		p.Tags = api.NonNil(settings.Tags)
		p.Notes = settings.Notes
		p.Keep = present.KeepWords(settings.Keep)
		p.Private = settings.Private
		p.Readers = api.NonNil(settings.Readers)
		p.Owner = settings.Owner
	}
	return p
}

func (p *summary) add(e *fsm.Experiment, now time.Time) {
	p.Experiments++
	p.experiments = append(p.experiments, e)
	p.Counts[e.Status]++
	p.LastAt = e.CreatedAt
	if ago := int(now.Sub(e.CreatedAt) / (24 * time.Hour)); ago >= 0 && ago < activeDays {
		p.Activity[activeDays-1-ago]++
	}
	if v := p.presenter.View; v.AwaitsRules(e, p.readings[v.ScopeOf(e)].Rules) && !v.HidesProject(p.Name) {
		p.Rereading++
	}
	p.users[e.User] = true
	p.DiskBytes += e.DiskBytes
	if at, _ := p.expiries.Of(e); !at.IsZero() && at.Before(now.Add(fsm.KeepNotice)) {
		if p.Expiring == nil {
			p.Expiring = &api.Expiring{At: at}
		}
		p.Expiring.Runs++
		p.Expiring.Bytes += e.DiskBytes
		if at.Before(p.Expiring.At) {
			p.Expiring.At = at
		}
	}
}

// maxRecords is the maximum length of Project.Records.
const maxRecords = 50

// rank fills in the fields that depend on the project's ranking metric.
func (p *summary) rank() {
	reported := analysis.Reported(p.experiments)
	p.Metrics = api.NonNil(slices.Sorted(maps.Keys(reported)))
	p.Records = []api.BestSoFar{}
	p.Ranking = analysis.RankingOf(p.scoring, p.experiments)
	var latest *fsm.Experiment
	var open *fsm.Batch
	best := math.NaN()
	for i, e := range p.experiments {
		if v := analysis.ResultOf(e, p.Ranking).Value; analysis.Better(p.Ranking, v, best) {
			best = v
			p.Records = append(p.Records, api.BestSoFar{Experiment: e.ID, Earlier: i, Value: v})
		}
		if (e.Status == fsm.Completed || e.Status == fsm.Failed) && (latest == nil || !e.EndedAt.Before(latest.EndedAt)) {
			latest = e
		}
		if !e.Status.Ended() && (open == nil || open.ID != e.Batch) {
			if b := p.presenter.View.Batch(e.Batch); results.IsSweep(b) {
				open = b
			}
		}
	}
	if n := len(p.Records); n > 0 {
		e := p.presenter.View.Experiment(p.Records[n-1].Experiment)
		p.Top = &api.Best{Experiment: e.ID, Name: p.presenter.Name(e), Value: best, Failed: analysis.ResultOf(e, p.Ranking).Failed}
		if !p.Ranking.Guessed {
			p.Best = p.Top
		}
		p.Records = slices.Delete(p.Records, 1, max(1, n-maxRecords+1))
	}
	if latest != nil {
		reached := analysis.ResultOf(latest, p.Ranking)
		p.Latest = &api.Latest{
			Experiment: latest.ID, Name: p.presenter.Name(latest), Status: latest.Status, Value: api.Number(reached.Value), EndedAt: latest.EndedAt,
			Diverged: reached.Diverged,
		}
	}
	if open != nil {
		ofOwner := analysis.RankingOf(p.presenter.View.Scoring(p.presenter.View.Scope(p.Name, open.User)), p.experiments)
		p.Sweep = new(results.SweepOf(p.presenter, open, ofOwner))
	}
}

// settingsOf returns a project's user-supplied settings, or an empty project if there are none.
func (s *Handlers) settingsOf(r *http.Request, project string) *fsm.Project {
	if p := s.View(r).Project(project); p != nil {
		return p
	}
	return &fsm.Project{Name: project}
}
