package node

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// fromFloor makes loops start only when the state has reached fsm.Floor.
func (n *Node) fromFloor(loops []loop) []loop {
	for i, l := range loops {
		loops[i].run = func(ctx context.Context) error {
			if err := chans.Wait(ctx, n.member.AtFloor()); err != nil {
				return err
			}
			return l.run(ctx)
		}
	}
	return loops
}

// refuseBelowFloor keeps requests from the API until the state has reached fsm.Floor. The watchdog's
// health check passes.
func (n *Node) refuseBelowFloor(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if chans.IsClosed(n.member.AtFloor()) || r.URL.Path == "/healthz" {
			next.ServeHTTP(w, r)
			return
		}
		why := message.New("cluster.version_below_floor")
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(api.NewError(http.StatusServiceUnavailable, why)) // the client may be gone
	})
}
