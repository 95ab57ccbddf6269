package machines

import (
	"context"
	"net/http"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Storage reports what fills the machines' disks, and hands over what only one of them has. The
// view determines which names the result shows.
type Storage interface {
	// Report describes the machine with an ID, or all if that is empty.
	Report(ctx context.Context, v fsm.View, node string) api.Storage
	// Gauges returns what the online machines last found out, without a survey.
	Gauges(ctx context.Context, v fsm.View) []api.MachineStorage
	// HandOver drains a machine on behalf of a user, starts or continues its handover, and returns
	// the progress. It fails if the machine does not respond although it seems to be online.
	HandOver(ctx context.Context, v fsm.View, node, by string) (api.Handover, error)
}

// handoverWait is how long a removal waits for the handover before the client must repeat it.
const handoverWait = 5 * time.Second

// Report serves the storage of all machines, or of the one in the query.
func (s *Handlers) Report(w http.ResponseWriter, r *http.Request) error {
	id := ""
	if name := r.URL.Query().Get("node"); name != "" {
		n, err := s.Node(mux.SetURLVars(r, map[string]string{"node": name}))
		if err != nil {
			return err
		}
		id = n.ID
	}
	return handler.Answer(w, http.StatusOK, s.Storage.Report(r.Context(), s.View(r), id))
}

// HandOver serves the progress of a handover, which it starts if necessary.
func (s *Handlers) HandOver(w http.ResponseWriter, r *http.Request) error {
	n, err := s.Node(r)
	if err != nil {
		return err
	}
	h, err := s.Storage.HandOver(r.Context(), s.View(r), n.ID, handler.CallerOf(r).User)
	if err != nil {
		return s.NotNow(r, err, message.New("storage.handover_unanswered", "node", n.Name))
	}
	return handler.Answer(w, http.StatusOK, h)
}

// Release returns an error until a machine may be removed, and then what is lost or left with one
// copy. A reachable machine must first hand over its copies, unless the loss is accepted.
func (s *Handlers) Release(r *http.Request, n *fsm.Node, d api.Departure) (out api.MessageAnswer, err error) {
	for end, done := time.Now().Add(handoverWait), false; !d.AcceptLoss && !done; {
		h, err := s.Storage.HandOver(r.Context(), s.View(r), n.ID, handler.CallerOf(r).User)
		switch {
		case err != nil && !d.Off:
			return out, s.NotNow(r, err, message.New("storage.handover_unanswered", "node", n.Name))
		case h.State == api.HandoverUnavailable:
			d.AcceptLoss = true
		case h.Open > 0 && !d.Off:
			return out, api.NewError(http.StatusConflict, message.New("storage.still_running", "node", n.Name, "count", h.Open))
		case h.State == api.HandoverDone:
			out.SingleCopy = h.SingleCopy
			done = true
		case h.State == api.HandoverStuck:
			return out, api.NewError(http.StatusConflict, message.New("storage.handover_stuck", "node", n.Name, "what", h.Left.Codes.Of("summary", h.Left.Summary)), message.New("storage.make_room", "node", n.Name))
		case time.Now().After(end) || backoff.Sleep(r.Context(), 200*time.Millisecond) != nil:
			return out, handler.Unavailable(message.New("storage.handing_over", "node", n.Name))
		}
	}
	m := s.Storage.Report(r.Context(), s.View(r), n.ID).Machines[0]
	if d.AcceptLoss && m.AtRisk.Summary != "" {
		out.Lost = &m.AtRisk
	}
	if m.Uncopied != "" {
		out.Uncopied = out.Codes.Say("uncopied", m.Codes.Of("uncopied", m.Uncopied))
	}
	return out, nil
}
