package server

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/analysis"
	"github.com/deveronica/cvlab/ui/api/handler"
	"github.com/deveronica/cvlab/ui/api/present"
)

func (s *Server) listSweeps(w http.ResponseWriter, r *http.Request) error {
	q, presenter := r.URL.Query(), present.New(s.View(r))
	project, user := q.Get("project"), q.Get("user")
	if user == "me" {
		user = handler.CallerOf(r).User
	}
	out, rankings := api.SweepsAnswer{Sweeps: []api.Sweep{}}, projectRankings(presenter.View)
	for e := range presenter.View.Newest() {
		if e.ID != e.Batch || e.Hidden || project != "" && e.Project != project || user != "" && e.User != user {
			continue
		}
		if b := presenter.View.Batch(e.Batch); isSweep(b) {
			sweep := sweepOf(presenter, b, rankings(e.Project), s.Cluster.Now())
			if q.Get("active") == "" || handler.Flag(r, "active") == (sweep.EndedAt == nil) {
				out.Sweeps = append(out.Sweeps, sweep)
			}
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// sweep takes the number of any of its experiments. One that was submitted alone is a sweep of one.
func (s *Server) sweep(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, sweepOf(presenter, batchOf(presenter.View, e), projectRankings(presenter.View)(e.Project), s.Cluster.Now()))
}

func isSweep(b *fsm.Batch) bool { return b != nil && b.Count > 1 }

func batchOf(v fsm.View, e *fsm.Experiment) *fsm.Batch {
	return cmp.Or(v.Batch(e.Batch), &fsm.Batch{ID: e.ID, Count: 1})
}

// projectRankings gives a function for the ranking of a project. It walks the experiments once, when it is first asked.
func projectRankings(v fsm.View) func(project string) *api.Ranking {
	var byProject map[string][]*fsm.Experiment
	known := map[string]*api.Ranking{}
	return func(project string) *api.Ranking {
		if byProject == nil {
			byProject = map[string][]*fsm.Experiment{}
			for e := range v.Experiments() {
				if !e.Hidden {
					byProject[e.Project] = append(byProject[e.Project], e)
				}
			}
		}
		ranking, has := known[project]
		if !has {
			ranking = analysis.RankingOf(v.Project(project), analysis.Reported(byProject[project]))
			known[project] = ranking
		}
		return ranking
	}
}

func membersOf(v fsm.View, b *fsm.Batch) []*fsm.Experiment {
	members := make([]*fsm.Experiment, 0, b.Count)
	for id := b.ID; id < b.ID+uint64(b.Count); id++ {
		if e := v.Experiment(id); e != nil {
			members = append(members, e)
		}
	}
	return members
}

func sweepOf(presenter *present.Presenter, b *fsm.Batch, ofProject *api.Ranking, now time.Time) api.Sweep {
	members := membersOf(presenter.View, b)
	first := members[0]
	x := api.Sweep{
		ID: b.ID, Name: sweepName(first), Project: first.Project, User: first.User, Total: len(members), Counts: map[fsm.Status]int{}, Keys: []string{},
		Ranking: sweepRanking(presenter.View, b, members, ofProject), CreatedAt: first.CreatedAt,
	}
	for _, p := range b.Spec.Params(0) {
		x.Keys = append(x.Keys, p.Key)
	}
	ended, end := true, first.CreatedAt
	for _, e := range members {
		x.Counts[e.Status]++
		if ended = ended && e.Status.Ended(); e.EndedAt.After(end) {
			end = e.EndedAt
		}
	}
	if best, value := analysis.Best(members, x.Ranking); best != nil {
		x.Best = &api.SweepBest{ID: best.ID, Name: presenter.Name(best), Value: value}
	}
	if ended {
		x.EndedAt = &end
	} else if left, known := timeLeft(presenter.View, b, members, now); known {
		x.Left = new(left.Round(time.Second).Seconds())
	}
	return x
}

func sweepRanking(_ fsm.View, _ *fsm.Batch, members []*fsm.Experiment, ofProject *api.Ranking) *api.Ranking {
	return analysis.RankingFor(members, ofProject)
}

// sweepName leaves the swept values out of the name of its experiments: "resnet_{{lr}}_{{seed}}" gives "resnet".
func sweepName(first *fsm.Experiment) string {
	name, _, templated := strings.Cut(first.Name, "{{")
	if templated {
		name = strings.TrimRight(name, " _-=.,:/")
	}
	return cmp.Or(name, first.Project)
}

// timeLeft lets each waiting experiment follow the running one that ends first. Held ones are left out, since they wait for a person.
func timeLeft(v fsm.View, b *fsm.Batch, members []*fsm.Experiment, now time.Time) (time.Duration, bool) {
	forecaster := v.Forecaster()
	var ends []time.Duration // of each slot
	var whole time.Duration  // the longest that a running one takes from start to end
	for _, e := range members {
		if a := v.Attempt(e.Token); e.Status == fsm.Running && a != nil {
			f := forecaster.Running(a, b, now)
			if f.Basis == fsm.BasisNone || f.Basis == fsm.BasisLimit {
				ends = append(ends, -1)
				continue
			}
			ends, whole = append(ends, f.Expected), max(whole, a.Age(now)+f.Expected)
		}
	}
	if whole == 0 {
		return 0, false
	}
	for i := range ends {
		if ends[i] < 0 { // it has not told its pace yet
			ends[i] = whole
		}
	}
	for _, e := range members {
		if e.Status != fsm.Pending {
			continue
		}
		takes := whole // until one of the sweep has ended, its running ones tell more than other submissions do
		if f := forecaster.Waiting(e, b); f.Basis == fsm.BasisSweep {
			takes = f.Expected
		}
		slot := slices.Index(ends, slices.Min(ends))
		ends[slot] = min(ends[slot]+takes, longestSweep)
	}
	return slices.Max(ends), true
}

// longestSweep keeps the sum of many forecasts from overflowing.
const longestSweep = 100 * 365 * 24 * time.Hour
