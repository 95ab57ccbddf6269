package output

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// reindexTime bounds the reading of all runs of a lab.
const reindexTime = 30 * time.Minute

// Reindex asks all nodes at once. The answer's first byte goes out at the beginning, so that nobody takes the server for dead.
func (s *Metrics) Reindex(w http.ResponseWriter, r *http.Request) error {
	stream := http.NewResponseController(w)
	if err := stream.SetWriteDeadline(time.Now().Add(reindexTime)); err != nil {
		s.Log.DebugContext(r.Context(), "cannot extend the write deadline for reindexing", "error", err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	if stream.Flush() != nil {
		return nil // the reader is gone
	}
	out := api.ReindexAnswer{Nodes: []api.Reindexed{}}
	before := s.View(r)
	var mu sync.Mutex
	var g sync.WaitGroup
	for id, name := range makers(s.Cluster.State().View()) {
		g.Go(func() {
			got, err := s.Charts.Reindex(r.Context(), id)
			got.Node, got.Name = id, name
			if err != nil {
				why := message.New("api.reindex_no_answer")
				if got.Away {
					why = message.New("api.reindex_copies_incomplete")
				}
				got.Error = got.Codes.Say("error", why)
				s.Log.WarnContext(r.Context(), "reindex failed", "node", name, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			out.Nodes = append(out.Nodes, got)
		})
	}
	g.Wait()
	if err := s.Cluster.Barrier(r.Context()); err != nil { // other nodes have committed the results
		s.Log.WarnContext(r.Context(), "the warnings of a reindex may be incomplete", "error", err)
	}
	out.Warnings = lostMetrics(before, s.View(r))
	slices.SortFunc(out.Nodes, func(a, b api.Reindexed) int { return strings.Compare(a.Name, b.Name) })
	_ = json.NewEncoder(w).Encode(out) // the reader may be gone
	return nil
}

// makers gives the names of all nodes, by ID, and of those that were removed and have made the newest attempt of an experiment.
func makers(v fsm.View) map[string]string {
	presenter, names := present.New(v), map[string]string{}
	for n := range v.Nodes() {
		names[n.ID] = n.Name
	}
	for e := range v.Experiments() {
		if a := v.Attempt(e.Token); a != nil && names[a.Node] == "" {
			names[a.Node] = cmp.Or(presenter.NodeName(a.Node), a.Node)
		}
	}
	return names
}
