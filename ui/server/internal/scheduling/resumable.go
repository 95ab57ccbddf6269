package scheduling

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// ResumeRecords lists the programs that were seen to resume or to start over.
func (s *Handlers) ResumeRecords(w http.ResponseWriter, r *http.Request) error {
	user := r.URL.Query().Get("user")
	if user == "me" {
		user = handler.CallerOf(r).User
	}
	return handler.Answer(w, http.StatusOK, api.ResumeRecords{Records: present.New(s.View(r)).ResumeRecords(user)})
}

// ClearResumeRecord deletes the record of an experiment's user and program.
func (s *Handlers) ClearResumeRecord(w http.ResponseWriter, r *http.Request) error {
	e, err := handler.ExperimentOf(s.View(r), r)
	if err != nil {
		return err
	}
	if err := handler.MayChange(handler.CallerOf(r), e); err != nil {
		return err
	}
	if _, err := s.CommitAndApply(w, r, &fsm.ForgetResume{Experiment: e.ID}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.resume_record_cleared", "experiment", e.ID))
}
