package server

import (
	"net/http"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// maxWait is the maximum duration of a long poll.
const maxWait = 10 * time.Minute

// waitForChange blocks a read until its response may have changed since ?index=N, or until
// ?wait=60s has elapsed. Either way the response reflects the state at that time.
func (s *Server) waitForChange(w http.ResponseWriter, r *http.Request, of func(*http.Request) (handler.ChangeCheck, error)) error {
	q := r.URL.Query()
	if !q.Has("wait") {
		if q.Has("index") {
			return api.NewError(http.StatusBadRequest, message.New("api.index_without_wait"))
		}
		return nil
	}
	var wait spec.Duration
	if err := wait.Set(q.Get("wait")); err != nil || wait < 0 || time.Duration(wait) > maxWait {
		return api.NewError(http.StatusBadRequest, message.New("api.wait_invalid", "max", api.DurationText(maxWait)))
	}
	if err := s.WaitUntilFresh(r.Context()); err != nil {
		return err
	}
	state := s.Cluster.State()
	after := state.Index()
	if text := q.Get("index"); text != "" {
		var err error
		if after, err = strconv.ParseUint(text, 10, 64); err != nil {
			return api.NewError(http.StatusBadRequest, message.New("api.index_invalid", "header", "index"))
		}
		if !s.InThisLog(r.Context(), after) {
			return nil
		}
	}
	changed, err := of(r)
	if err != nil {
		return err
	}
	control := http.NewResponseController(w)
	// Ignore the error from writers that do not support deadlines, such as a test recorder.
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Now().Add(time.Duration(wait) + 2*handler.Timeout))
	over := time.NewTimer(time.Duration(wait))
	defer over.Stop()
	tick := time.NewTicker(handler.RecheckTime)
	defer tick.Stop()
	for {
		more := state.Changed() // before the view, so that no change is missed
		if changed(s.View(r), after) {
			return nil
		}
		select {
		case <-more:
		case <-over.C:
			return nil
		case <-tick.C:
			if !s.StillSignedIn(r) {
				return api.NewError(http.StatusUnauthorized, message.Of(handler.ErrSignedOut))
			}
		case <-r.Context().Done():
			return handler.Unavailable(message.New("api.timeout"))
		}
	}
}
