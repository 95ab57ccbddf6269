package output

import (
	"errors"
	"io/fs"
	"net/http"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// maxTimes is the number of ranges in one response.
const maxTimes = 2000

// Times serves the times at which an output was written.
func (s *Logs) Times(w http.ResponseWriter, r *http.Request) error {
	q, _, a, err := s.logPlace(r)
	if err != nil {
		return err
	}
	out := api.LogTimes{Times: []api.LogTime{}}
	if a == nil || a.file != "" { // only the output has times
		return handler.Answer(w, http.StatusOK, out)
	}
	out.Attempt = a.Number
	out.Ended = !a.Open()
	marks, err := s.files(r.Context()).OutputTimes(r.Context(), runs.Of(a.Attempt), q.from, maxTimes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, runs.ErrLost) && !errors.Is(err, outlog.ErrNoTimes) {
		return s.logError(r, a, err)
	}
	out.Recorded = err == nil
	for _, m := range marks {
		span := api.LogTime{End: m.End}
		if !m.At.IsZero() {
			span.At = &m.At
		}
		out.Times = append(out.Times, span)
	}
	return handler.Answer(w, http.StatusOK, out)
}
