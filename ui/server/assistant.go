package server

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// assistant serves a coding assistant. A browser cookie is not accepted: the web UI does not use
// this route, and other sites could try to.
func (s *Server) assistant(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Authorization") == "" {
		return api.NewError(http.StatusUnauthorized, message.New("api.assistant_token"), message.New("api.how_to_sign_in"))
	}
	s.assistants.ServeHTTP(w, r)
	return nil
}
