package server

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// experimentWait limits the wait for the replica to catch up when it lacks an experiment.
const experimentWait = time.Second

// awaitExperiment prevents a node from reporting an experiment as missing when it just has not been
// replicated yet. It may have been submitted through another node a moment ago, or just before a
// power cut.
func (s *Server) awaitExperiment(w http.ResponseWriter, r *http.Request, row route) error {
	if !strings.HasPrefix(row.path, "/api/queue/{id:") && !strings.HasPrefix(row.path, "/api/sweeps/{id:") {
		return nil
	}
	id, err := strconv.ParseUint(handler.PathValue(r, "id"), 10, 64)
	if err != nil || id == 0 || s.Cluster.State().View().Experiment(id) != nil {
		return nil
	}
	if now, _ := s.Cluster.Freshness(); now == cluster.Stale {
		handler.SetAge(w, s.Cluster.Age())
		s.stampStale(w)
		return handler.NotReady(message.New("start.experiment", "experiment", id))
	}
	ctx, cancel := context.WithTimeout(r.Context(), experimentWait)
	defer cancel()
	if err := s.Cluster.Barrier(ctx); errors.Is(err, context.DeadlineExceeded) {
		return handler.NotReady(message.New("start.catching_up"))
	}
	return nil
}

// stampStale sets the headers that name the machines this node is waiting for when there is no
// leader.
func (s *Server) stampStale(w http.ResponseWriter) {
	if now, _ := s.Cluster.Freshness(); now == cluster.Stale {
		w.Header().Set(api.HeaderNode, s.nodeName)
		w.Header().Set(api.HeaderWaitsFor, s.Cluster.WaitsFor().String())
	}
}
