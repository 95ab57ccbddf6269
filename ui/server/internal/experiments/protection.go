package experiments

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// protectionWait is short, because a run's details must not wait for a machine that has just
// failed.
const protectionWait = 300 * time.Millisecond

// protection says which save of a running experiment another machine has. It returns nil if there
// is no save, no other machine or no response.
func (s *Handlers) protection(r *http.Request, v fsm.View, e *fsm.Experiment) *api.Protection {
	a := v.Attempt(e.Token)
	if a == nil || e.Status != fsm.Running || len(slices.Collect(v.Nodes())) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), protectionWait)
	defer cancel()
	caller := handler.CallerOf(r)
	files := s.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller))
	var ranks []runs.Protection
	for rank := range a.Parts() {
		p, err := files.Protected(ctx, runs.OfRank(a, rank))
		if err != nil {
			return nil
		}
		if !p.Newest.IsZero() {
			ranks = append(ranks, p)
		}
	}
	if len(ranks) == 0 {
		return nil
	}
	// A run can continue only from what all of its saving ranks have.
	worst := slices.MinFunc(ranks, func(p, q runs.Protection) int { return p.Saved.Compare(q.Saved) })
	shown := &api.Protection{NewestAt: worst.Newest.UTC(), CopyWithin: v.Spec(e).CopyBound().Seconds()}
	if !worst.Saved.IsZero() {
		shown.SavedAt = new(worst.Saved.UTC())
	}
	return shown
}
