package results

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Handlers) ListSweeps(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	presenter := present.New(s.View(r))
	project, user := q.Get("project"), q.Get("user")
	if user == "me" {
		user = handler.CallerOf(r).User
	}
	out := api.SweepsAnswer{Sweeps: []api.Sweep{}}
	rankings := analysis.ProjectRankings(presenter.View)
	for e := range presenter.View.Newest() {
		isFilteredOut := (project != "" && e.Project != project) || (user != "" && e.User != user)
		if e.ID != e.Batch || e.Hidden || isFilteredOut {
			continue
		}
		if b := presenter.View.Batch(e.Batch); IsSweep(b) {
			sweep := SweepOf(presenter, b, rankings.Of(e))
			if q.Get("active") == "" || handler.Flag(r, "active") == (sweep.EndedAt == nil) {
				s.Live.FillSweep(r.Context(), presenter.View, &sweep)
				out.Sweeps = append(out.Sweeps, sweep)
			}
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// Sweep serves a sweep, given the ID of any of its experiments. An experiment submitted alone is a
// sweep of one.
func (s *Handlers) Sweep(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	sweep := SweepOf(presenter, batchOf(presenter.View, e), analysis.ProjectRankings(presenter.View).Of(e))
	s.Live.FillSweep(r.Context(), presenter.View, &sweep)
	return handler.Answer(w, http.StatusOK, sweep)
}

func IsSweep(b *fsm.Batch) bool { return b != nil && b.Count > 1 }

func batchOf(v fsm.View, e *fsm.Experiment) *fsm.Batch {
	return cmp.Or(v.Batch(e.Batch), &fsm.Batch{ID: e.ID, Count: 1})
}

// SweepOf summarizes a sweep. The caller fills in its expected end.
func SweepOf(presenter *present.Presenter, b *fsm.Batch, ofProject *api.Ranking) api.Sweep {
	members := analysis.Members(presenter.View, b)
	first := members[0]
	x := api.Sweep{
		ID: b.ID, Name: sweepName(first), Project: first.Project, User: first.User, Total: len(members), Counts: map[fsm.Status]int{}, Keys: sweptKeys(&b.Spec),
		Ranking: analysis.SweepRanking(presenter.View, b, members, ofProject), CreatedAt: first.CreatedAt, Search: b.Spec.Search != nil,
	}
	x.Label = presenter.Script(first)
	ended := true
	end := first.CreatedAt
	for _, e := range members {
		x.Counts[e.Status]++
		if e.IsPaused() {
			x.Paused++
		}
		ended = ended && e.Status.Ended()
		if e.EndedAt.After(end) {
			end = e.EndedAt
		}
	}
	if best, value := analysis.Best(members, x.Ranking); best != nil {
		x.Best = &api.SweepBest{ID: best.ID, Name: presenter.Name(best), Value: value, Failed: analysis.ResultOf(best, x.Ranking).Failed}
	}
	x.Failure = failureOf(presenter, members)
	if ended {
		x.EndedAt = &end
	}
	return x
}

func sweptKeys(s *fsm.Spec) []string {
	keys := []string{}
	for _, a := range s.Axes {
		keys = append(keys, a.Key)
	}
	if s.Search != nil {
		for _, r := range s.Search.Ranges {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

// sweepName returns the experiments' name without the swept values: "resnet_{{lr}}_{{seed}}"
// and "resnet_lr{{lr}}" become "resnet".
func sweepName(first *fsm.Experiment) string {
	const separators = " _-=.,:/"
	name, rest, templated := strings.Cut(first.Name, "{{")
	if templated {
		key, _, _ := strings.Cut(rest, "}}")
		key = strings.TrimSpace(key[strings.LastIndex(key, ".")+1:])
		name = strings.TrimRight(name, separators)
		if before, labeled := strings.CutSuffix(name, key); labeled && (before == "" || before != strings.TrimRight(before, separators)) {
			name = strings.TrimRight(before, separators)
		}
	}
	return cmp.Or(name, first.Project)
}
