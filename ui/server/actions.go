package server

import (
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Limits of what people may write about an experiment, in bytes.
const (
	maxReason = 1000 // a reason of the state may name machines, and an undo gives it back
	maxNotes  = 2000
	maxBulk   = fsm.MaxBatch
)

// act does one thing to the experiment of the path.
func (s *Server) act(action string) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		b := api.BulkRequest{Action: action}
		var err error
		switch action {
		case "patch":
			b.Patch = &api.Patch{}
			err = handler.ReadBody(r, b.Patch, false)
		case "move":
			b.Move = &api.MoveRequest{}
			err = handler.ReadBody(r, b.Move, false)
		default:
			var body api.ActionBody
			err = handler.ReadBody(r, &body, true)
			b.Reason = message.Plain(body.Reason)
		}
		if err != nil {
			return err
		}
		e, err := handler.ExperimentOf(s.Cluster.State().View(), r)
		if err != nil {
			return err
		}
		if err := handler.MayChange(handler.CallerOf(r), e); err != nil {
			return err
		}
		return s.change(w, r, b, []uint64{e.ID})
	}
}

func (s *Server) bulk(w http.ResponseWriter, r *http.Request) error {
	var b api.BulkRequest
	if err := handler.ReadBody(r, &b, false); err != nil {
		return err
	}
	ids, err := s.selected(r, b)
	if err != nil {
		return err
	}
	return s.change(w, r, b, ids)
}

func (s *Server) change(w http.ResponseWriter, r *http.Request, b api.BulkRequest, ids []uint64) error {
	c, err := s.command(b, ids)
	if err == nil {
		err = withinRights(s.View(r), r, c)
	}
	if err != nil {
		return err
	}
	if edit, is := c.(*fsm.Annotate); is {
		if edit.Seen, err = seenTag(r); err != nil {
			return err
		}
		if err := s.editForOlder(edit); err != nil {
			return err
		}
	}
	res, err := s.Commit(w, r, c)
	if err != nil {
		return err
	}
	view := s.View(r)
	if e := view.Experiment(ids[0]); c.Kind() == "annotate" && len(ids) == 1 && e != nil && view.Index() >= res.Index {
		setEditTag(w, e)
	}
	changed := api.Changed{Experiments: api.NonNil(res.Experiments), Unchanged: unchanged(s.View(r), ids, res.Experiments)}
	changed.Message = changed.Codes.Say("message", res.Message)
	if edit, is := c.(*fsm.Annotate); is && edit.Priority != nil && *edit.Priority == fsm.Low {
		changed.Warnings = present.WarnLowered(s.View(r), res.Experiments)
	}
	if c.Kind() != "move" {
		return handler.Answer(w, http.StatusOK, changed)
	}
	return handler.Answer(w, http.StatusOK, api.Moved{Changed: changed, Overtaken: api.NonNil(res.Overtaken), Count: res.Behind})
}

// unchanged gives those of the experiments that somebody has named which are not among the changed ones.
func unchanged(v fsm.View, named, changed []uint64) []api.Unchanged {
	was := make(map[uint64]bool, len(changed))
	for _, id := range changed {
		was[id] = true
	}
	left := []api.Unchanged{}
	for _, id := range named {
		if was[id] {
			continue
		}
		x := api.Unchanged{ID: id}
		if e := v.Experiment(id); e != nil {
			x.Status = &e.Status
		}
		left = append(left, x)
	}
	return left
}

// command makes the command of an action.
func (s *Server) command(b api.BulkRequest, ids []uint64) (fsm.Command, error) {
	if err := handler.CheckText("reason", b.Reason.Encode(), maxReason); err != nil {
		return nil, err
	}
	switch b.Action {
	case "cancel":
		return &fsm.Cancel{Experiments: ids, Reason: b.Reason}, nil
	case "retry":
		return &fsm.Retry{Experiments: ids, Hold: b.Hold, Reason: b.Reason}, nil
	case "hold":
		return &fsm.Hold{Experiments: ids, Reason: b.Reason}, nil
	case "release":
		return &fsm.Release{Experiments: ids}, nil
	case "patch":
		c, err := annotate(b.Patch, ids)
		if err != nil {
			return nil, err
		}
		return c, nil
	case "move":
		if b.Move == nil {
			return nil, api.NewError(http.StatusBadRequest, message.New("api.move_without_target"), message.New("api.move_targets"))
		}
		return s.Cluster.State().View().Move(ids, fsm.Where(b.Move.To), b.Move.Before), nil
	}
	return nil, api.NewError(http.StatusBadRequest, message.New("api.action_unknown", "action", message.Clip(b.Action, 50)), message.New("api.actions"))
}

// composed writes a name as others do: macOS takes Hangul and accents apart, and two names that look the same would be two.
func composed(name *string) *string {
	if name == nil {
		return nil
	}
	c := norm.NFC.String(*name)
	return &c
}

func annotate(p *api.Patch, ids []uint64) (*fsm.Annotate, error) {
	if p == nil || *p == (api.Patch{}) {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.no_change"), message.New("api.experiment_fields"))
	}
	c := &fsm.Annotate{Experiments: ids, Name: composed(p.Name), Tags: p.Tags, Notes: p.Notes}
	tags, err := tagsOf(p.Tags)
	if err != nil {
		return nil, err
	}
	if p.Tags != nil {
		c.Tags = &tags
	}
	if c.AddTags, err = tagsOf(p.AddTags); err != nil {
		return nil, err
	}
	if c.RemoveTags, err = tagsOf(p.RemoveTags); err != nil {
		return nil, err
	}
	if p.Priority != nil {
		v, err := fsm.ParsePriority(*p.Priority)
		if err != nil || *p.Priority == "" {
			return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.priority_unknown", "priority", message.Clip(*p.Priority, 50)))
		}
		c.Priority = &v
	}
	if p.Order != nil {
		c.Places = *p.Order
	}
	if p.Name != nil {
		if strings.TrimSpace(*p.Name) == "" {
			return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.name_empty"))
		}
		if err := handler.CheckText("name", *p.Name, api.MaxName); err != nil {
			return nil, err
		}
	}
	if p.Notes != nil && (len(*p.Notes) > maxNotes || !utf8.ValidString(*p.Notes)) {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.notes_invalid", "limit", maxNotes))
	}
	return c, nil
}

// selected gives the numbers a bulk request means; the caller must be allowed to change each that is named one by one,
// and a selection finds only what the caller may change.
func (s *Server) selected(r *http.Request, b api.BulkRequest) ([]uint64, error) {
	view, who := s.View(r), handler.CallerOf(r)
	if len(b.IDs) > 0 == (b.Select != nil) {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.ids_or_select"))
	}
	if len(b.IDs) > maxBulk {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.too_many_ids", "limit", maxBulk), message.New("api.use_select"))
	}
	if b.Select == nil {
		for _, id := range b.IDs {
			if e := view.Experiment(id); e != nil {
				if err := handler.MayChange(who, e); err != nil {
					return nil, err
				}
			}
		}
		return b.IDs, nil
	}
	q := present.Query{QueueQuery: api.QueueQuery{Project: b.Select.Project, User: b.Select.User, Sweep: b.Select.Sweep}}
	if q.Project == "" && q.User == "" && q.Sweep == 0 && len(b.Select.Status) == 0 && b.Select.OlderThan == 0 {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.select_empty"))
	}
	var ids []uint64
	presenter, before := present.New(view), s.Cluster.Now().Add(-time.Duration(b.Select.OlderThan))
	for e := range view.Experiments() {
		if b.Select.OlderThan > 0 && (!e.Status.Ended() || e.EndedAt.After(before)) {
			continue
		}
		if presenter.Matches(e, q, "") && (len(b.Select.Status) == 0 || slices.Contains(b.Select.Status, e.Status)) && handler.MayChange(who, e) == nil {
			ids = append(ids, e.ID)
		}
	}
	if len(ids) > maxBulk {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.New("api.too_many_selected", "experiments", len(ids), "limit", maxBulk), message.New("api.narrow_selection"))
	}
	if len(ids) == 0 {
		return nil, api.NewError(http.StatusNotFound, message.New("api.none_selected"))
	}
	return ids, nil
}
