package projects

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// PatchKeep sets the default retention time, for projects without their own.
func (s *Handlers) PatchKeep(w http.ResponseWriter, r *http.Request, p api.KeepPatch) error {
	keep, err := present.ParseKeep(p.Keep)
	if err != nil {
		return api.NewError(http.StatusUnprocessableEntity, message.Of(err))
	}
	if _, err := s.CommitAndApply(w, r, &fsm.SetKeep{Keep: keep}); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.KeepAnswer{Keep: present.KeepWords(s.View(r).DefaultKeep())})
}

// keepOf parses a project's new retention time. It also applies to other users' files, so only
// administrators may change it if other users have runs in the project.
func (s *Handlers) keepOf(r *http.Request, project string, text *string) (*fsm.Keep, error) {
	if text == nil {
		return nil, nil
	}
	keep, err := present.ParseKeep(*text)
	if err != nil {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.Of(err))
	}
	who := handler.CallerOf(r)
	for e := range s.View(r).Experiments() {
		if e.Project == project && handler.MayChange(who, e) != nil {
			return nil, api.NewError(http.StatusForbidden, message.New("api.keep_for_others", "project", project, "user", e.User), message.New("api.keep_by_tag"))
		}
	}
	return &keep, nil
}
