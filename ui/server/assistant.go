package server

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// assistant answers a coding assistant. A browser's cookie is not enough: pages do not speak with it, and others could try.
func (s *Server) assistant(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Authorization") == "" {
		return api.NewError(http.StatusUnauthorized, message.New("api.assistant_token"), message.New("api.how_to_sign_in"))
	}
	s.assistants.ServeHTTP(w, r)
	return nil
}
