package clusterapi

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// SetAccounts configures the OS accounts under which experiments run.
func (s *Handlers) SetAccounts(w http.ResponseWriter, r *http.Request) error {
	var q api.AccountsPatch
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
	c := &fsm.SetAccounts{Rule: q.Rule, MayGain: q.AllowSetuid}
	if q.FirstID != 0 || q.LastID != 0 {
		c.IDs = &fsm.IDRange{First: q.FirstID, Last: q.LastID}
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, s.Cluster.Status(r.Context()).Accounts)
}
