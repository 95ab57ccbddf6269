package clusterapi

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// checkTime exceeds the time for which a node waits for the checks of the others.
const checkTime = 2 * time.Minute

// Check runs a test job on every machine. It sends the header first, because a slow machine may
// take longer than clients wait for one.
func (s *Handlers) Check(w http.ResponseWriter, r *http.Request) error {
	if s.Doctor == nil {
		return api.NewError(http.StatusNotImplemented, message.New("doctor.unsupported"))
	}
	stream := http.NewResponseController(w)
	if err := stream.SetWriteDeadline(time.Now().Add(checkTime)); err != nil {
		s.Log.DebugContext(r.Context(), "cannot extend the write deadline for the check", "error", err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	if stream.Flush() == nil {
		_ = json.NewEncoder(w).Encode(s.Doctor(r.Context())) // the client may be gone
	}
	return nil
}
