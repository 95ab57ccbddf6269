package output

import (
	"cmp"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
)

// loss describes the runs that lack a metric.
type loss struct {
	runs    int
	example uint64 // one of them
	// successor is a new metric with the same values, or "".
	successor string
}

// lossOf finds the runs that had a metric before a reindex, and lack it now. With repeats, those
// that have other metrics count too if no run has it at all, so that a later reindex warns again.
func lossOf(before fsm.View, runs []*fsm.Experiment, name string, repeats bool) loss {
	var lost, lacking loss
	mayExist := !repeats
	for _, e := range runs {
		now := metricOf(e, name)
		old := before.Experiment(e.ID)
		was := metricOf(old, name)
		switch {
		case now != nil:
			mayExist = true
		case was != nil:
			lost.runs++
			lost.example = e.ID
			lost.successor = cmp.Or(lost.successor, successorOf(was, old, e))
		case len(e.Results.Names()) >= fsm.MaxMetrics, e.Status == fsm.Running: // the state may lack it
			mayExist = true
		case len(e.Results.Names()) > 0:
			lacking.runs++
			lacking.example = e.ID
		}
	}
	if lost.runs > 0 || mayExist {
		return lost
	}
	return lacking
}

// metricOf returns a metric of a run or of one of its trainings, or nil. e may be nil.
func metricOf(e *fsm.Experiment, name string) *fsm.Metric {
	if e == nil {
		return nil
	}
	for _, run := range append([]*fsm.Experiment{e}, e.AsRuns()...) {
		if m := run.Results.Find(name); m != nil {
			return m
		}
	}
	return nil
}

func successorOf(was *fsm.Metric, old, now *fsm.Experiment) string {
	var equal []string
	for _, name := range now.Results.Names() {
		isNew := name == was.Name || !slices.Contains(old.Results.Names(), name)
		if isNew && now.Results.Find(name).SameValues(*was) {
			equal = append(equal, name)
		}
	}
	if len(equal) != 1 {
		return ""
	}
	return equal[0]
}

// lossReport collects the warnings of a reindex.
type lossReport struct {
	before    fsm.View
	byProject map[string][]*fsm.Experiment // "" has all runs
	known     map[fsm.MetricUse]loss
	warnings  []api.Problem
}

// lostMetrics names the goals, searches, views and reports that a reindex leaves without a metric,
// as far as the reader of the views may see them.
func lostMetrics(before, after fsm.View) []api.Problem {
	x := lossReport{before: before, byProject: map[string][]*fsm.Experiment{}, known: map[fsm.MetricUse]loss{}}
	for e := range after.Experiments() {
		if e.Hidden {
			continue
		}
		x.byProject[e.Project] = append(x.byProject[e.Project], e)
		x.byProject[""] = append(x.byProject[""], e)
		if e.ID == e.Batch {
			x.checkSearch(after, after.Batch(e.Batch))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(x.byProject)) {
		if p := after.Project(name); p != nil {
			x.checkGoals(p)
		}
	}
	for s := range after.SavedViews() {
		for _, use := range s.MetricUses() {
			if l := x.lossOf(use); l.runs > 0 {
				why := message.New("project.lost_by_view", "view", s.Name, "user", s.Author, "page", s.Page, "metric", use.Name, "count", l.runs)
				x.warn(l, why, message.New("project.lost_fix_view", "name", l.name()))
			}
		}
	}
	for r := range after.Reports() {
		for _, use := range after.MetricUses(r) {
			if l := x.lossOf(use); l.runs > 0 && !r.Deleted() {
				why := message.New("project.lost_by_report", "report", r.ID, "title", r.Title, "user", r.Author, "metric", use.Name, "count", l.runs)
				x.warn(l, why, message.New("project.lost_fix_report", "name", l.name()))
			}
		}
	}
	return x.warnings
}

func (x *lossReport) lossOf(use fsm.MetricUse) loss {
	l, isKnown := x.known[use]
	if !isKnown {
		l = lossOf(x.before, x.byProject[use.Project], use.Name, !use.MayBeSetting)
		x.known[use] = l
	}
	return l
}

func (x *lossReport) checkGoals(p *fsm.Project) {
	check := func(user string, s fsm.Scoring) {
		if s.Metric == "" {
			return
		}
		isOfOther := func(e *fsm.Experiment) bool { return !fsm.Scope{Project: p.Name, User: user}.Has(e) }
		l := lossOf(x.before, slices.DeleteFunc(slices.Clone(x.byProject[p.Name]), isOfOther), s.Metric, true)
		why := message.New("project.lost_by_goal", "project", p.Name, "metric", s.Metric, "count", l.runs)
		if user != "" {
			why = message.New("project.lost_by_own_goal", "user", user, "project", p.Name, "metric", s.Metric, "count", l.runs)
		}
		x.warn(l, why, message.New("project.lost_fix_goal", "project", p.Name, "name", l.name(), "goal", string(s.Goal)))
	}
	check("", p.Scoring())
	for _, user := range slices.Sorted(maps.Keys(p.Own)) {
		check(user, p.Own[user])
	}
}

// checkSearch warns only once, since nobody can change the metric of a search.
func (x *lossReport) checkSearch(v fsm.View, b *fsm.Batch) {
	if s := b.Spec.Search; s != nil && s.Metric != "" {
		l := lossOf(x.before, analysis.Members(v, b), s.Metric, false)
		why := message.New("project.lost_by_search", "sweep", b.ID, "metric", s.Metric, "count", l.runs)
		x.warn(l, why, message.New("project.lost_fix_search", "sweep", b.ID, "name", l.name()))
	}
}

// name returns the metric to suggest, or a placeholder.
func (l loss) name() string { return cmp.Or(l.successor, "NAME") }

func (x *lossReport) warn(l loss, why, fix message.Message) {
	if l.runs == 0 {
		return
	}
	if l.successor == "" {
		fix = message.New("project.lost_fix_unknown", "fix", fix, "experiment", l.example)
	}
	x.warnings = append(x.warnings, api.NewProblem("", why, fix))
}
