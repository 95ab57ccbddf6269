package experiments

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// keptNamed is the maximum number of runs that a response lists as keeping their files.
const keptNamed = 5

// DeleteFiles deletes the files of runs on all machines. The runs' records remain.
func (s *Handlers) DeleteFiles(w http.ResponseWriter, r *http.Request) error {
	var q api.DeleteRequest
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
	ids, err := s.selected(r, api.BulkRequest{IDs: q.IDs, Select: q.Select})
	if err != nil {
		return err
	}
	view := s.View(r)
	if q.Select != nil { // a selection skips active runs and runs without files
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return !view.Experiment(id).HasFiles() })
		if len(ids) == 0 {
			return api.NewError(http.StatusNotFound, message.New("api.no_files_selected"))
		}
	}
	out, users, kept := api.Deleted{Changed: api.Changed{Experiments: []uint64{}}}, view.FileUsers(), []message.Message{}
	for _, id := range ids {
		e := view.Experiment(id)
		why := message.New("state.experiment_not_found", "experiment", id)
		if e != nil {
			why = view.KeepsFiles(e, users)
		}
		if !why.IsZero() {
			if kept = append(kept, why); len(kept) > keptNamed {
				kept = kept[:keptNamed]
			}
			continue
		}
		out.Experiments = append(out.Experiments, id)
	}
	freed := view.Freed(out.Experiments)
	out.Bytes, out.CodeBytes, out.EnvironmentBytes = freed.Total(), freed.Code, freed.Environments
	said := message.All(kept)
	switch {
	case len(out.Experiments) == 0:
		return api.NewError(http.StatusConflict, said)
	case !q.DryRun:
		res, err := s.Commit(w, r, &fsm.DeleteFiles{Experiments: ids})
		if err != nil {
			return err
		}
		out.Experiments, said = api.NonNil(res.Experiments), res.Message
	}
	out.Message = out.Codes.Say("message", said)
	return handler.Answer(w, http.StatusOK, out)
}
