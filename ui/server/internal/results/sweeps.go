package results

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Handlers) ListSweeps(w http.ResponseWriter, r *http.Request) error {
	q, presenter := r.URL.Query(), present.New(s.View(r))
	project, user := q.Get("project"), q.Get("user")
	if user == "me" {
		user = handler.CallerOf(r).User
	}
	out, rankings := api.SweepsAnswer{Sweeps: []api.Sweep{}}, analysis.ProjectRankings(presenter.View)
	for e := range presenter.View.Newest() {
		if e.ID != e.Batch || e.Hidden || project != "" && e.Project != project || user != "" && e.User != user {
			continue
		}
		if b := presenter.View.Batch(e.Batch); IsSweep(b) {
			sweep := SweepOf(presenter, b, rankings(e.Project), s.Cluster.Now())
			if q.Get("active") == "" || handler.Flag(r, "active") == (sweep.EndedAt == nil) {
				out.Sweeps = append(out.Sweeps, withStalls(r.Context(), s.Metrics.Charts, presenter.View, sweep))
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
	sweep := SweepOf(presenter, batchOf(presenter.View, e), analysis.ProjectRankings(presenter.View)(e.Project), s.Cluster.Now())
	return handler.Answer(w, http.StatusOK, withStalls(r.Context(), s.Metrics.Charts, presenter.View, sweep))
}

// withStalls returns a sweep without its remaining time if one of its runs is stalled.
func withStalls(ctx context.Context, charts curves.Charts, v fsm.View, sweep api.Sweep) api.Sweep {
	if sweep.Left == nil {
		return sweep
	}
	var running []uint64
	for e := range v.ByStatus(fsm.Running) {
		if e.Batch == sweep.ID {
			running = append(running, e.ID)
		}
	}
	progress := charts.Progress(ctx, running)
	if slices.ContainsFunc(running, func(id uint64) bool { return progress[id].Stall != nil }) {
		sweep.Left = nil
	}
	return sweep
}

func IsSweep(b *fsm.Batch) bool { return b != nil && b.Count > 1 }

func batchOf(v fsm.View, e *fsm.Experiment) *fsm.Batch {
	return cmp.Or(v.Batch(e.Batch), &fsm.Batch{ID: e.ID, Count: 1})
}

func SweepOf(presenter *present.Presenter, b *fsm.Batch, ofProject *api.Ranking, now time.Time) api.Sweep {
	members := analysis.Members(presenter.View, b)
	first := members[0]
	x := api.Sweep{
		ID: b.ID, Name: sweepName(first), Project: first.Project, User: first.User, Total: len(members), Counts: map[fsm.Status]int{}, Keys: sweptKeys(&b.Spec),
		Ranking: analysis.SweepRanking(presenter.View, b, members, ofProject), CreatedAt: first.CreatedAt, Search: b.Spec.Search != nil,
	}
	ended, end := true, first.CreatedAt
	for _, e := range members {
		x.Counts[e.Status]++
		if ended = ended && e.Status.Ended(); e.EndedAt.After(end) {
			end = e.EndedAt
		}
	}
	if best, value := analysis.Best(members, x.Ranking); best != nil {
		x.Best = &api.SweepBest{ID: best.ID, Name: presenter.Name(best), Value: value, Failed: best.Status == fsm.Failed}
	}
	if ended {
		x.EndedAt = &end
	} else if left, known := timeLeft(presenter.View, b, members, now); known {
		x.Left = new(left.Round(time.Second).Seconds())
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
// becomes "resnet".
func sweepName(first *fsm.Experiment) string {
	name, _, templated := strings.Cut(first.Name, "{{")
	if templated {
		name = strings.TrimRight(name, " _-=.,:/")
	}
	return cmp.Or(name, first.Project)
}

// timeLeft estimates a sweep's remaining time by placing each pending experiment after the running
// one that finishes first. Held experiments are omitted, since they wait for a user.
func timeLeft(v fsm.View, b *fsm.Batch, members []*fsm.Experiment, now time.Time) (time.Duration, bool) {
	forecaster := v.Forecaster()
	var ends []time.Duration // by slot
	var whole time.Duration  // longest total duration of a running experiment
	for _, e := range members {
		if a := v.Attempt(e.Token); e.Status == fsm.Running && a != nil {
			f := forecaster.Running(a, b.For(e), now)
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
		if ends[i] < 0 { // no progress reported yet
			ends[i] = whole
		}
	}
	for _, e := range members {
		if e.Status != fsm.Pending {
			continue
		}
		takes := whole // until one finishes, running siblings are the best estimate
		if f := forecaster.Waiting(e, b.For(e)); f.Basis == fsm.BasisSweep {
			takes = f.Expected
		}
		slot := slices.Index(ends, slices.Min(ends))
		ends[slot] = min(ends[slot]+takes, longestSweep)
	}
	return slices.Max(ends), true
}

// longestSweep prevents the sum of many forecasts from overflowing.
const longestSweep = 100 * 365 * 24 * time.Hour
