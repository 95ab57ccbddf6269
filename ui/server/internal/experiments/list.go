// Package experiments serves the routes that list, explain and change existing experiments.
package experiments

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
	"github.com/deveronica/cvlab/ui/server/internal/secrets"
)

// Handlers serves the experiment routes.
type Handlers struct {
	*handler.Base
	Live     *live.Status
	Gate     *runaccess.Gate // masks secrets in checkpoint paths
	Charts   curves.Charts
	Machines interface {
		Why(ctx context.Context, id uint64) (api.Explanation, error)
	}
	Trees interface { // nil if the node has no cache
		Having(ctx context.Context, nodes []string, user, path string) map[string]bool
	}
	Results interface {
		Presenter(ctx context.Context, v fsm.View) *present.Presenter
		ResultOf(ctx context.Context, presenter *present.Presenter, e *fsm.Experiment) *api.Result
	}
}

func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	q, err := present.ParseQuery(r.URL.Query(), handler.CallerOf(r).User, s.Cluster.Now())
	if err != nil {
		return err
	}
	if words := r.URL.Query()["id"]; len(words) > 0 {
		ids, err := handler.ParseIDs(words, present.MaxLimit)
		if err != nil {
			return err
		}
		q.Restrict(ids)
	}
	presenter := s.Results.Presenter(r.Context(), s.View(r))
	out, err := presenter.Queue(q)
	if err != nil {
		return err
	}
	s.Live.FillIn(r.Context(), presenter.View, out.Experiments)
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) Get(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	d := presenter.Detail(e)
	d.Result = s.Results.ResultOf(r.Context(), presenter, e)
	d.Secrets = secrets.ForExperiment(presenter.View, r, e)
	d.Checkpoints = s.maskPaths(r, e, d.Checkpoints)
	shown := []api.Experiment{d.Experiment}
	s.Live.FillIn(r.Context(), presenter.View, shown)
	d.Experiment = shown[0]
	if lost := s.lostFiles(r, presenter.View, e.ID); !lost.IsZero() {
		d.FilesLost = d.Codes.Say("files_lost", lost)
	}
	d.Conditions = append(d.Conditions, s.oldFiles(r, presenter.View, e, d.Conditions)...)
	d.Protection = s.protection(r, presenter.View, e)
	if n := len(d.Attempts); d.Status == fsm.Running && d.Reason != "" && n > 0 {
		last := &d.Attempts[n-1] // only the newest can be open
		last.FrozenSince = d.FrozenSince
		last.Sentence = last.Codes.Say("sentence", present.Standing(last.Codes.Of("sentence", last.Sentence), d.Codes.Of("reason", d.Reason), d.FrozenSince != nil))
	}
	if n := len(d.Attempts); n > 0 {
		s.Live.FillResources(r.Context(), &d.Attempts[n-1])
	}
	handler.SetEditTag(w, e)
	return handler.Answer(w, http.StatusOK, d)
}

func (s *Handlers) Why(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	x := api.Explanation{ID: e.ID, Status: e.Status, Nodes: []api.NodeReason{}, GPUs: []api.GPUReason{}, Blocking: []uint64{}}
	var facts present.Live
	switch e.Status {
	case fsm.Pending:
		got, err := s.Machines.Why(r.Context(), e.ID)
		if err != nil {
			return s.NotNow(r, err, message.New("api.no_explanation"))
		}
		present.RedactExplanation(presenter.View, &got)
		x = got
		if x.Line > 0 {
			x.Line = presenter.View.Position(e.ID) // as in this node's lists
		}
		x.ID = e.ID
		x.Nodes = api.NonNil(got.Nodes)
		x.GPUs = api.NonNil(got.GPUs)
		x.Blocking = api.NonNil(got.Blocking)
	case fsm.Held:
		why := e.Message
		if why.IsZero() {
			why = message.New("api.held")
		}
		x.Sentence = x.Codes.Say("sentence", why)
		x.Start = fmt.Sprintf("cvlab release %d", e.ID)
	default:
		x.Sentence = x.Codes.Say("sentence", presenter.WithCancellation(e, s.Live.Sentence(r.Context(), presenter, e)))
		// Optional: the status is useful without it.
		if got, err := s.Machines.Why(r.Context(), e.ID); err == nil {
			x.Left = got.Left
			x.Waited = got.Waited
			x.Overrun = got.Overrun
			x.NoEstimate = x.Codes.Say("no_estimate", got.Codes.Of("no_estimate", got.NoEstimate))
			for i := range got.Waited {
				field := fmt.Sprintf("waited.%d", i)
				x.Codes.Set(field, got.Codes[field])
			}
			x.Hints = got.Hints
			for i := range got.Hints {
				field := fmt.Sprintf("hints.%d", i)
				x.Codes.Set(field, got.Codes[field])
			}
		}
		if hint := cmp.Or(s.findOmitted(r, presenter.View, e), s.findMissing(r, presenter, e), presenter.Remedy(e)); !hint.IsZero() {
			x.Hints = x.Codes.SayAll("hints", []message.Message{hint})
		}
		facts.Diagnosis = x.Codes.Of("hints.0", cmp.Or(x.Hints...))
		facts.Progress = s.explainProgress(r.Context(), presenter.View, e, &x)
	}
	presenter.ExplainConditions(&x, e, facts)
	x.Hints, x.Waited = api.NonNil(x.Hints), api.NonNil(x.Waited)
	return handler.Answer(w, http.StatusOK, x)
}

// explainProgress adds to x what a started experiment is using, and whether it has the stacks of a
// stall. It returns the progress of a running one.
func (s *Handlers) explainProgress(ctx context.Context, v fsm.View, e *fsm.Experiment, x *api.Explanation) api.Progress {
	if e.Status != fsm.Running {
		a := v.Attempt(e.Token)
		x.HasStacks = a != nil && a.Class != fsm.ClassCompleted && (a.StallReported > 0 || a.Class == fsm.ClassStalled)
		return api.Progress{}
	}
	p := s.Live.Progress(ctx, e.ID)[e.ID]
	x.Activity = x.Codes.Say("activity", s.Live.Activity(ctx, v.Attempt(e.Token), p))
	if p.Stall != nil {
		x.Left = nil
		x.HasStacks = true // the leader may not have heard of the stall yet
	}
	return p
}

func (s *Handlers) Checkpoints(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.CheckpointsAnswer{Checkpoints: s.maskPaths(r, e, presenter.Checkpoints(e.ID))})
}

// maskPaths hides secrets in the paths of an experiment's checkpoints from other users.
func (s *Handlers) maskPaths(r *http.Request, e *fsm.Experiment, list []api.Checkpoint) []api.Checkpoint {
	if len(list) == 0 || handler.MayChange(handler.CallerOf(r), e) == nil {
		return list
	}
	masks, err := s.Gate.Masks(e)
	for i := range list {
		list[i].Path = masks.Credentials.Text(list[i].Path)
		if err != nil {
			list[i].Path = "***"
		}
	}
	return list
}

func (s *Handlers) Config(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	asked := presenter.Spec(e)
	cpu := asked.Device.Kind == fsm.DeviceCPU
	if a := presenter.View.Attempt(e.Token); a != nil {
		cpu = len(a.GPUs) == 0 // as passed to the newest attempt
	}
	text, err := present.Config(asked, e.Ordinal, cpu)
	if v := r.URL.Query(); v.Has("copy") && (v.Get("copy") == "" || handler.Flag(r, "copy")) {
		text, err = spec.Copy(asked)
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(http.StatusOK)
	_, _ = w.Write([]byte(text)) // fails only if the client has disconnected
	return nil
}

func (s *Handlers) Search(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.SearchAnswer{Search: presenter.SearchOf(e)})
}

// ListChanges checks for changes to experiments that a list may contain. An experiment can start
// and stop matching a text or machine filter, so only the project, user and sweep filters are
// applied.
func (s *Handlers) ListChanges(r *http.Request) (handler.ChangeCheck, error) {
	q, err := present.ParseQuery(r.URL.Query(), handler.CallerOf(r).User, s.Cluster.Now())
	if err != nil {
		return nil, err
	}
	return func(v fsm.View, after uint64) bool {
		for e := range v.Modified(after) {
			mayHaveLeft := !e.ArrivedAt.IsZero() || (e.Hidden && v.LastProjectMove() > after)
			isOfProject := q.Project == "" || e.Project == q.Project || mayHaveLeft
			isOfUser := q.User == "" || e.User == q.User
			isOfSweep := q.Sweep == 0 || e.Batch == q.Sweep
			if isOfProject && isOfUser && isOfSweep {
				return true
			}
		}
		return false
	}, nil
}

// ExperimentChanges checks for a change to the experiment in the request path.
func (s *Handlers) ExperimentChanges(r *http.Request) (handler.ChangeCheck, error) {
	e, err := handler.ExperimentOf(s.View(r), r)
	if err != nil {
		return nil, err
	}
	return func(v fsm.View, after uint64) bool { return v.Experiment(e.ID).ModifyIndex > after }, nil
}
