package experiments

import (
	"net/http"
	"net/url"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// selected returns the IDs that a bulk request applies to. The caller must be allowed to change
// every explicitly listed experiment; a selection matches only experiments that the caller may
// change.
func (s *Handlers) selected(r *http.Request, b api.BulkRequest) ([]uint64, error) {
	if len(b.IDs) > 0 == (b.Select != nil) {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.ids_or_select"))
	}
	if len(b.IDs) > maxBulk {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.too_many_ids", "limit", maxBulk), message.New("api.use_select"))
	}
	if b.Select == nil {
		view := s.View(r)
		for _, id := range b.IDs {
			if e := view.Experiment(id); e != nil {
				if err := handler.MayChange(handler.CallerOf(r), e); err != nil {
					return nil, err
				}
			}
		}
		return b.IDs, nil
	}
	ids, err := s.matching(r, *b.Select)
	switch {
	case err != nil:
		return nil, err
	case len(ids) > maxBulk:
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.too_many_selected", "experiments", len(ids), "limit", maxBulk), message.New("api.narrow_selection"))
	case len(ids) == 0:
		return nil, api.NewError(http.StatusNotFound, message.New("api.none_selected"))
	}
	return ids, nil
}

// matching returns the experiments that match sel as they would in a list, and that the caller may
// change.
func (s *Handlers) matching(r *http.Request, sel api.BulkSelect) ([]uint64, error) {
	who := handler.CallerOf(r)
	now := s.Cluster.Now()
	q, err := present.ParseQuery(url.Values{"project": {sel.Project}, "user": {sel.User}, "text": {sel.Text}, "zone": {sel.Zone}}, who.User, now)
	if err != nil {
		return nil, err
	}
	q.Sweep = sel.Sweep
	q.Status = sel.Status
	q.Restrict(sel.IDs)
	byOwner := sel.Mine || q.User != ""
	byGroup := q.Project != "" || q.Sweep != 0 || len(sel.IDs) > 0
	byState := len(q.Status) > 0 || sel.OlderThan != 0 || q.HasSearch()
	if !byOwner && !byGroup && !byState {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.select_empty"))
	}
	presenter := s.Results.Presenter(r.Context(), s.View(r))
	before := now.Add(-time.Duration(sel.OlderThan))
	var ids []uint64
	for e := range presenter.View.Experiments() {
		tooRecent := sel.OlderThan > 0 && (!e.Status.Ended() || e.EndedAt.After(before))
		if tooRecent || (sel.Mine && e.User != who.User) {
			continue
		}
		if q.HasStatus(e.Status) && presenter.Matches(e, q, "") && handler.MayChange(who, e) == nil {
			ids = append(ids, e.ID)
		}
	}
	return ids, nil
}
