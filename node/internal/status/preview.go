package status

import (
	"context"
	"fmt"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// previewRequest asks the leader what would become of a submission.
type previewRequest struct {
	User  string   `json:"user"`
	Spec  fsm.Spec `json:"spec"`
	Count int      `json:"count"`
}

// Fits implements api.Machines.
func (m *Machines) Fits(ctx context.Context, user string, spec *fsm.Spec, count int) (api.Fits, error) {
	id, known := m.Member.Leader()
	if !known {
		return api.Fits{}, fmt.Errorf("preview submission: %w", &message.Error{Message: noLeader()})
	}
	if id == m.Member.ID() {
		return m.localPreview(user, spec, count), nil
	}
	ctx, cancel := context.WithTimeout(ctx, peer.LeaderTimeout)
	defer cancel()
	var f api.Fits
	if err := m.Peers.PostJSON(ctx, id, "/fits", previewRequest{User: user, Spec: *spec, Count: count}, &f); err != nil {
		m.Logger.DebugContext(ctx, "the leader did not return a preview; using local data", "error", err)
		return m.localPreview(user, spec, count), nil
	}
	return f, nil
}

func (m *Machines) localPreview(user string, spec *fsm.Spec, count int) api.Fits {
	return present.Fits(m.input(), user, spec, count)
}

func (m *Machines) preview(w http.ResponseWriter, r *http.Request) {
	var q previewRequest
	if !peer.ReadRequest(w, r, &q) {
		return
	}
	if q.Count < 1 || q.Count > fsm.MaxBatch {
		http.Error(w, "preview submission: invalid count", http.StatusBadRequest)
		return
	}
	peer.Respond(w, m.localPreview(q.User, &q.Spec, q.Count))
}
