package scheduling

import (
	"net/http"

	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Usage serves the users' GPU usage and waiting times.
func (s *Handlers) Usage(w http.ResponseWriter, r *http.Request) error {
	now := s.Cluster.Now()
	q, err := present.ParseUsageQuery(r.URL.Query(), now)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, present.Usage(s.View(r), q, now))
}
