package submit

import (
	"context"
	"encoding/json"
	"net/http"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Imports imports runs that were created outside this cluster.
type Imports interface {
	// Import reads a local directory and creates a finished experiment for each run on behalf of a
	// user. It calls tell for each run as soon as it is done, starting with the files that cannot
	// be imported. An interrupted import is resumed by the next one.
	Import(ctx context.Context, q api.ImportRequest, by string, tell func(api.Imported)) error
}

// Importer serves the import route.
type Importer struct {
	Imports  Imports
	NodeName string
}

// Import imports the runs in a directory of this machine, and streams one line of JSON for each.
func (s *Importer) Import(w http.ResponseWriter, r *http.Request, q api.ImportRequest) error {
	if !filepath.IsAbs(q.Dir) {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.path_not_absolute", "path", message.Clip(q.Dir, 200)), message.New("api.name_directory", "node", s.NodeName))
	}
	if err := handler.CheckText("project", q.Project, api.MaxName); err != nil {
		return err
	}
	control := http.NewResponseController(w)
	out := json.NewEncoder(w)
	begun := false
	begin := func() {
		// Connections without deadlines have no slow readers.
		_ = control.SetWriteDeadline(time.Now().Add(handler.WriteTime))
		if !begun {
			begun = true
			w.Header().Set("Content-Type", "application/x-ndjson")
			w.WriteHeader(http.StatusOK)
		}
	}
	err := s.Imports.Import(r.Context(), q, handler.CallerOf(r).User, func(line api.Imported) {
		begin()
		_ = out.Encode(line) // a disconnect cancels the context
		_ = control.Flush()
	})
	switch {
	case err != nil && !begun:
		return api.NewError(http.StatusUnprocessableEntity, message.Of(err), message.New("api.name_readable_directory", "node", s.NodeName))
	case err != nil:
		last := api.Imported{State: api.ImportLeftOut}
		last.Message = last.Codes.Say("message", message.New("api.import_interrupted", "error", err))
		_ = out.Encode(last)
	default:
		begin()
	}
	return nil
}
