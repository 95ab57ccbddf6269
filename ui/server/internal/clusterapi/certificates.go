package clusterapi

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Certificates serves the certificates of all machines as one file, which curl, Python and
// Prometheus accept as a CA bundle.
func (s *Handlers) Certificates(w http.ResponseWriter, _ *http.Request) error {
	var text strings.Builder
	for n := range s.Cluster.State().View().Nodes() {
		if n.Certificates != "" {
			fmt.Fprintf(&text, "# %s\n%s", n.Name, n.Certificates)
		}
	}
	if text.Len() == 0 {
		return api.NewError(http.StatusConflict, message.New("api.no_certificates"), message.New("api.raise_first"))
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	w.Header().Set("Content-Disposition", `attachment; filename="cvlab.pem"`)
	_, _ = io.WriteString(w, text.String()) // fails only if the client has disconnected
	return nil
}
