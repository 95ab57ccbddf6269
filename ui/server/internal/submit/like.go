package submit

import (
	"fmt"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Like submits an interactive experiment with the code, environment, datasets and files of an
// earlier one. The rules for secrets are those of a rerun.
func (s *Handlers) Like(w http.ResponseWriter, r *http.Request, body api.LikeRequest) error {
	q := spec.Request(body)
	key, err := keyOf(r, q.Key)
	if err != nil {
		return err
	}
	if q.Config != "" || q.Script != "" || len(q.Set)+len(q.Search) > 0 || q.HydraSweep {
		return api.NewError(http.StatusBadRequest, message.New("like.has_config"), message.New("like.hint_edit"))
	}
	if q.Continue {
		return errNeedsOriginal()
	}
	v := s.View(r)
	e, old, err := s.original(r, &q)
	if err != nil {
		return err
	}
	made, err := spec.Like(old, e.Ordinal, q)
	if err != nil {
		return handler.SpecProblem(http.StatusUnprocessableEntity, err)
	}
	made.Spec.Like = e.ID
	if q.Name == "" {
		made.Spec.Name = fmt.Sprintf("shell like %d", e.ID)
	}
	if a := v.Attempt(e.Token); a != nil && old.NeedsKit() && made.Spec.Code == "" && made.Spec.Device.Node == "" && !kitEverywhere(v) {
		made.Spec.Device.Node = v.Node(a.Node).Name // the planner does not know that a shell needs the kit
	}
	scan, err := s.resolveSource(r, made, &q.EnvironmentSnapshots, key)
	if err != nil {
		return err
	}
	warnings, err := s.inherit(r, e, made, q)
	if err != nil {
		return err
	}
	if why := withoutFiles(e, handler.CallerOf(r).User); why != nil {
		warnings = append(warnings, *why)
	}
	return s.submit(w, r, key, &fsm.Submit{Spec: made.Spec, Hold: q.Hold}, api.Added{Snapshot: scan, Warnings: warnings}, false)
}

func kitEverywhere(v fsm.View) bool {
	for n := range v.Nodes() {
		if !n.Kit && !n.NoExec {
			return false
		}
	}
	return true
}

// withoutFiles returns a warning if user's shell would not get the current files of e.
func withoutFiles(e *fsm.Experiment, user string) *api.Problem {
	switch {
	case e.User != user:
		return new(api.NewProblem("", message.New("like.files_private", "experiment", e.ID, "user", e.User), message.New("like.hint_file", "experiment", e.ID)))
	case e.Status == fsm.Running:
		return new(api.NewProblem("", message.New("like.running", "experiment", e.ID), message.New("like.hint_exec", "experiment", e.ID)))
	case e.FilesDeleted != nil:
		return new(api.NewProblem("", present.FilesDeleted(e)))
	}
	return nil
}
