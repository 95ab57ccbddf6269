package experiments

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Limits of user-supplied text about an experiment, in bytes.
const (
	maxReason = 1000 // a generated reason may list machines, and undo resends it
	maxBulk   = fsm.MaxBatch
)

// Act returns a handler that applies an action to the experiment in the request path.
func (s *Handlers) Act(action string) func(http.ResponseWriter, *http.Request) error {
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
			b.Resume = body.Resume
			b.TimeLimit = body.TimeLimit
			b.RetryOptions = body.RetryOptions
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

// Bulk applies an action to the experiments that a request lists or selects.
func (s *Handlers) Bulk(w http.ResponseWriter, r *http.Request, b api.BulkRequest) error {
	ids, err := s.selected(r, b)
	if err != nil {
		return err
	}
	return s.change(w, r, b, ids)
}

// change commits an action on experiments, and responds with those that it has changed.
func (s *Handlers) change(w http.ResponseWriter, r *http.Request, b api.BulkRequest, ids []uint64) error {
	c, err := s.command(b, ids, handler.CallerOf(r).User)
	if err == nil {
		err = restrictToRights(s.View(r), r, c)
	}
	if err != nil {
		return err
	}
	if edit, is := c.(*fsm.Annotate); is {
		edit.Overrule = edit.TimeLimit != nil && handler.CallerOf(r).Role == fsm.Admin
		if edit.Seen, err = handler.SeenTag(r); err != nil {
			return err
		}
		if err := s.prepareProjectMove(r, edit); err != nil {
			return err
		}
	}
	res, err := s.Commit(w, r, c)
	if err != nil {
		return err
	}
	view := s.View(r)
	if e := view.Experiment(ids[0]); c.Kind() == "annotate" && len(ids) == 1 && e != nil && view.Index() >= res.Index {
		handler.SetEditTag(w, e)
	}
	changed := api.Changed{Experiments: api.NonNil(res.Experiments), Unchanged: unchanged(s.View(r), ids, res.Experiments)}
	changed.Message = changed.Codes.Say("message", res.Message)
	if edit, is := c.(*fsm.Annotate); is && edit.Priority != nil && *edit.Priority == fsm.Low {
		changed.Warnings = present.WarnLowered(s.View(r), res.Experiments)
	}
	if edit, is := c.(*fsm.Annotate); is && edit.Project != "" {
		changed.Warnings = append(changed.Warnings, warnExpiring(view, res.Experiments, edit.Project)...)
	}
	held := func(id uint64) bool { e := view.Experiment(id); return e != nil && e.Status == fsm.Held }
	if b.Datasets != nil && slices.ContainsFunc(res.Experiments, held) {
		changed.Warnings = append(changed.Warnings, api.NewProblem("", message.New("data.still_held")))
	}
	if c.Kind() != "move" {
		return handler.Answer(w, http.StatusOK, changed)
	}
	return handler.Answer(w, http.StatusOK, api.Moved{Changed: changed, Overtaken: api.NonNil(res.Overtaken), Count: res.Behind})
}

// Repeated responds to an action that an earlier request has applied.
func (s *Handlers) Repeated(w http.ResponseWriter, _ *http.Request, res fsm.Result) error {
	changed := api.Changed{Experiments: api.NonNil(res.Experiments), Unchanged: []api.Unchanged{}}
	changed.Message = changed.Codes.Say("message", res.Message)
	return handler.Answer(w, http.StatusOK, changed)
}

// unchanged returns the named experiments that are not in changed.
func unchanged(v fsm.View, named, changed []uint64) []api.Unchanged {
	isChanged := make(map[uint64]bool, len(changed))
	for _, id := range changed {
		isChanged[id] = true
	}
	list := []api.Unchanged{}
	for _, id := range named {
		if isChanged[id] {
			continue
		}
		x := api.Unchanged{ID: id}
		if e := v.Experiment(id); e != nil {
			x.Status = &e.Status
		}
		list = append(list, x)
	}
	return list
}

// attributed returns the reason to record for a cancel or a hold. by names the user who asks. The
// state records that by itself only without a reason, so it is added to a person's own words if
// they concern somebody else's experiment.
func (s *Handlers) attributed(reason, by message.Message, user string, ids []uint64) message.Message {
	view := s.Cluster.State().View()
	ofOther := func(id uint64) bool {
		e := view.Experiment(id)
		return e != nil && e.User != user
	}
	if reason.IsZero() || !reason.IsPlain() || !slices.ContainsFunc(ids, ofOther) {
		return reason
	}
	return present.Because(by, reason)
}

// command builds the command for an action of a user.
func (s *Handlers) command(b api.BulkRequest, ids []uint64, user string) (fsm.Command, error) {
	if err := handler.CheckText("reason", b.Reason.Encode(), maxReason); err != nil {
		return nil, err
	}
	switch b.Action {
	case "cancel":
		by := fsm.CancelledBy(user)
		return &fsm.Cancel{Experiments: ids, Reason: s.attributed(b.Reason, by, user, ids)}, nil
	case "retry":
		if b.Resume != "" && b.Resume != fsm.ResumeInPlace && b.Resume != fsm.ResumeClean {
			return nil, api.NewError(http.StatusBadRequest, message.New("resume.mode_invalid", "value", fmt.Sprintf("%.40s", b.Resume)), message.New("resume.hint_option"))
		}
		limit, err := handler.ParseTimeLimit(b.TimeLimit)
		if err != nil {
			return nil, err
		}
		c := &fsm.Retry{Experiments: ids, TimeLimit: limit, Hold: b.Hold, Reason: b.Reason, Resume: b.Resume}
		return c, addRetryOptions(s.Cluster.State().View(), c, b.RetryOptions)
	case "hold":
		by := message.New("state.held_by", "user", user)
		return &fsm.Hold{Experiments: ids, Reason: s.attributed(b.Reason, by, user, ids)}, nil
	case "release":
		return &fsm.Release{Experiments: ids}, nil
	case "patch":
		c, err := handler.ParsePatch(b.Patch, ids)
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

// restrictToRights restricts a command to the places and priorities that the caller may use, or
// returns an error.
func restrictToRights(v fsm.View, r *http.Request, c fsm.Command) error {
	if handler.MayPassOthers(v, handler.CallerOf(r)) {
		return nil
	}
	mayUseHigh := handler.MayUseHigh(v, handler.CallerOf(r))
	switch c := c.(type) {
	case *fsm.Move:
		c.Own = true
	case *fsm.Retry:
		for _, id := range c.Experiments {
			e := v.Experiment(id)
			isRetried := e != nil && (e.Status == fsm.Failed || e.Status == fsm.Cancelled)
			if !mayUseHigh && isRetried && e.Priority >= fsm.High {
				return api.NewError(http.StatusForbidden, message.New("api.high_refused"), message.New("api.lower_before_retry", "experiment", id))
			}
		}
	case *fsm.Annotate:
		for i, id := range c.Experiments {
			e := v.Experiment(id)
			if !mayUseHigh && c.Priority != nil && *c.Priority >= fsm.High && e != nil && e.Priority < *c.Priority {
				return api.NewError(http.StatusForbidden, message.New("api.high_refused"), message.New("api.high_rule"))
			}
			if c.Priority != nil && *c.Priority == fsm.Urgent && e != nil && e.Priority != fsm.Urgent {
				return api.NewError(http.StatusForbidden, message.New("api.urgent_refused"), message.New("api.urgent_rule"))
			}
			if i < len(c.Places) {
				// Not ahead of its original position.
				c.Places[i] = max(c.Places[i], (&fsm.Experiment{ID: id}).Order())
			}
		}
	}
	return nil
}
