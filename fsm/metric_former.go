package fsm

import (
	"maps"
	"slices"
	"strings"
)

// Version 19 recorded the names that earlier releases gave a metric. This file replaces them in
// what users have stored. apply uses it, so it must not depend on package metricname.

// successor returns the one metric for which runs record name as a former name, or "" if there is
// none or there are several. isTaken reports whether name also refers to another metric of a run.
func successor(runs []*Experiment, name string) (current string, isTaken bool) {
	var own [][]*Metric
	for _, e := range runs {
		for _, r := range e.Results.withTrainings() {
			m := r.Renamed(name)
			switch {
			case m == nil:
				own = append(own, r.Named(name))
			case current != "" && current != m.Name:
				return "", false
			default:
				current = m.Name
			}
		}
	}
	isCurrent := func(m *Metric) bool { return m.Name == current }
	return current, slices.ContainsFunc(own, func(named []*Metric) bool { return len(named) > 0 && !slices.ContainsFunc(named, isCurrent) })
}

// migrated returns the successor of a name if it is beyond doubt, and otherwise the name. A run
// that has the name itself may be waiting for a reindex, or may measure something else.
func migrated(runs []*Experiment, name string) string {
	if current, isTaken := successor(runs, name); current != "" && !isTaken {
		return current
	}
	return name
}

// withTrainings returns r and the results of its trainings, without those that are nil.
func (r *Results) withTrainings() []*Results {
	if r == nil {
		return nil
	}
	all := []*Results{r}
	for _, t := range r.Trainings {
		all = append(all, t.Results.withTrainings()...)
	}
	return all
}

func (v View) runsOf(b *Batch) (runs []*Experiment) {
	for id := range b.Members() {
		if e := v.Experiment(id); e != nil {
			runs = append(runs, e)
		}
	}
	return runs
}

// CurrentName returns the metric that a goal stands for in the runs of a batch, if they record the
// goal as a former name, or "". Until the raise to Version20 has migrated the goals, the other runs
// of the project count too.
func (v View) CurrentName(b *Batch, goal string) string {
	current, _ := successor(v.runsOf(b), goal)
	if current == "" && v.Version() < Version20 {
		isElsewhere := func(e *Experiment) bool { return e.Project != b.Spec.ProjectName() }
		current, _ = successor(slices.DeleteFunc(slices.Collect(v.Experiments()), isElsewhere), goal)
	}
	return current
}

// migrateMetricNames replaces former names in goals, views and reports, and removes them from
// results.
func (t *tx) migrateMetricNames() {
	before := View{tables: new(t.tables)}
	byProject := map[string][]*Experiment{}
	formerNames := map[string]bool{}
	var renamed []*Experiment
	for e := range before.Experiments() {
		byProject[e.Project] = append(byProject[e.Project], e)
		names := slices.Concat(e.Results.formerNames(), e.Earlier.formerNames())
		for _, name := range names {
			formerNames[strings.ToLower(name)] = true
		}
		if len(names) > 0 {
			renamed = append(renamed, e)
		}
	}
	if len(renamed) == 0 {
		return
	}
	t.migrateGoals(before, byProject)

	known := map[MetricUse]string{}
	inTextOf := func(project string) func(MetricUse) string {
		return func(u MetricUse) string {
			if u.Project == "" {
				u.Project = project
			}
			// The name of a metric must not get from a private project into the text of another.
			isForeign := u.Project != project && before.isPrivate(u.Project)
			if isForeign || !formerNames[strings.ToLower(u.Name)] {
				return u.Name
			}
			if known[u] == "" {
				known[u] = before.migratedUse(u)
			}
			return known[u]
		}
	}
	for _, old := range before.savedViews.all() {
		s := *old
		s.Query = old.renameMetrics(inTextOf(old.Project))
		if s.Query != old.Query && len(s.Page)+len(s.Query) <= maxViewAddress {
			s.Revision++
			t.put(&s)
		}
	}
	for _, old := range before.reports.all() {
		r := *old
		r.Text = before.renameInReport(old.Text, inTextOf(old.Project))
		if r.Text != old.Text && len(r.Text) <= MaxReportText {
			r.Revision++ // an open editor merges the change instead of undoing it
			t.put(&r)
		}
	}
	for _, old := range renamed {
		e := *old
		e.Results = t.withOneName(old, old.Results)
		e.Earlier = t.withOneName(old, old.Earlier)
		t.put(&e)
	}
}

// migrateGoals migrates the goals of projects, of their users and of searches.
func (t *tx) migrateGoals(before View, byProject map[string][]*Experiment) {
	for _, old := range before.projects.all() {
		p := *old
		migrate := func(user string, s Scoring) {
			if s.Metric != "" && !s.MetricOfRule {
				isOfOther := func(e *Experiment) bool { return !Scope{Project: p.Name, User: user}.Has(e) }
				s.Metric = migrated(slices.DeleteFunc(slices.Clone(byProject[p.Name]), isOfOther), s.Metric)
				p.setScoring(user, s)
			}
		}
		migrate("", old.Scoring())
		for _, user := range slices.Sorted(maps.Keys(old.Own)) {
			migrate(user, old.Own[user])
		}
		t.resetKeepSince(&p, old)
		t.put(&p)
	}
	for _, b := range before.batches.all() {
		if b.Spec.Search == nil || b.Spec.Search.Metric == "" {
			continue
		}
		s := *b.Spec.Search
		runs := before.runsOf(b)
		hasMetric := func(e *Experiment) bool {
			return e.Results.Renamed(s.Metric) != nil || len(e.Results.Named(s.Metric)) > 0
		}
		if !slices.ContainsFunc(runs, hasMetric) {
			runs = byProject[b.Spec.ProjectName()]
		}
		s.Metric = migrated(runs, s.Metric)
		if s.Metric != b.Spec.Search.Metric {
			t.putSearch(b, &s)
		}
	}
}

func (v View) isPrivate(project string) bool {
	p := v.projects.get(project)
	return p != nil && p.Private
}

// migratedUse is like migrated for a name in a view or a report.
func (v View) migratedUse(u MetricUse) string {
	var runs []*Experiment
	for e := range v.Experiments() {
		isShown := e.Project == u.Project || (u.Project == "" && !v.isPrivate(e.Project))
		if !isShown {
			continue
		}
		if u.MayBeSetting && v.mayHaveSetting(e, u.Name) {
			return u.Name
		}
		runs = append(runs, e)
	}
	const needQuotes = " \t\n,\"'\\<>=!"
	if current := migrated(runs, u.Name); !strings.ContainsAny(current, needQuotes) {
		return current
	}
	return u.Name
}

// mayHaveSetting reports whether a name occurs as a key in a run's config, command or parameters.
func (v View) mayHaveSetting(e *Experiment, name string) bool {
	s := v.Spec(e)
	text := strings.ToLower(e.Received + s.Config + s.Shell + strings.Join(s.Command, " "))
	name = strings.ToLower(name)
	return slices.ContainsFunc([]string{name + "\t", name + ":", name + "=", "--" + name}, func(key string) bool { return strings.Contains(text, key) })
}

func (r *Results) formerNames() (names []string) {
	for _, own := range r.withTrainings() {
		for _, m := range slices.Concat(own.Metrics, own.Former) {
			names = append(names, m.Former...)
		}
	}
	return names
}

// withOneName returns results of e without former names. It keeps only those by which e is still
// ranked, because its goal could not be migrated. r may be nil.
func (t *tx) withOneName(e *Experiment, r *Results) *Results {
	if len(r.formerNames()) == 0 {
		return r
	}
	v := t.view()
	goals := []string{v.ScoringOf(e).Metric, v.Scoring(Scope{Project: e.Project}).Metric}
	if s := v.Spec(e).Search; s != nil {
		goals = append(goals, s.Metric)
	}
	isUnused := func(name string) bool {
		return !slices.ContainsFunc(goals, func(goal string) bool { return strings.EqualFold(goal, name) })
	}
	c := *r
	for _, list := range []*[]Metric{&c.Metrics, &c.Former} {
		*list = slices.Clone(*list)
		for i := range *list {
			m := &(*list)[i]
			m.Former = slices.DeleteFunc(slices.Clone(m.Former), isUnused)
		}
	}
	c.Trainings = slices.Clone(r.Trainings)
	for i := range c.Trainings {
		c.Trainings[i].Results = t.withOneName(e, c.Trainings[i].Results)
	}
	return &c
}
