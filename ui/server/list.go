package server

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Server) queue(w http.ResponseWriter, r *http.Request) error {
	q, err := present.ParseQuery(r.URL.Query(), handler.CallerOf(r).User, s.Cluster.Now())
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	out, err := presenter.Queue(q)
	if err != nil {
		return err
	}
	s.output.FillIn(r.Context(), presenter.View, out.Experiments)
	s.still(r.Context(), presenter.View, out.Experiments)
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Server) get(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	d := presenter.Detail(e)
	d.Secrets, d.Checkpoints = experimentSecrets(presenter.View, r, e), s.maskPaths(r, e, d.Checkpoints)
	shown := []api.Experiment{d.Experiment}
	s.output.FillIn(r.Context(), presenter.View, shown)
	s.still(r.Context(), presenter.View, shown)
	d.Experiment = shown[0]
	if n := len(d.Attempts); d.Status == fsm.Running && d.Reason != "" && n > 0 {
		last := &d.Attempts[n-1] // only the newest can be open
		last.FrozenSince = d.FrozenSince
		last.Sentence = last.Codes.Say("sentence", present.Standing(last.Codes.Of("sentence", last.Sentence), d.Codes.Of("reason", d.Reason), d.FrozenSince != nil))
	}
	setEditTag(w, e)
	return handler.Answer(w, http.StatusOK, d)
}

func (s *Server) why(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	x := api.Explanation{ID: e.ID, Status: e.Status, Nodes: []api.NodeReason{}, GPUs: []api.GPUReason{}, Blocking: []uint64{}}
	switch e.Status {
	case fsm.Pending:
		got, err := s.o.Machines.Why(r.Context(), e.ID)
		if err != nil {
			return s.NotNow(r, err, message.New("api.no_explanation"))
		}
		redactExplanation(presenter.View, &got)
		x = got
		x.ID, x.Nodes, x.GPUs, x.Blocking = e.ID, api.NonNil(got.Nodes), api.NonNil(got.GPUs), api.NonNil(got.Blocking)
	case fsm.Held:
		why := e.Message
		if why.IsZero() {
			why = message.New("api.held")
		}
		x.Sentence, x.Start = x.Codes.Say("sentence", why), fmt.Sprintf("cvlab release %d", e.ID)
	default:
		x.Sentence = x.Codes.Say("sentence", s.condition(r.Context(), presenter, e))
		if got, err := s.o.Machines.Why(r.Context(), e.ID); err == nil { // how it runs or ended is worth telling without this
			x.Left, x.Waited = got.Left, got.Waited
			for i := range got.Waited {
				field := fmt.Sprintf("waited.%d", i)
				x.Codes.Set(field, got.Codes[field])
			}
		}
	}
	x.Hints, x.Waited = api.NonNil(x.Hints), api.NonNil(x.Waited)
	return handler.Answer(w, http.StatusOK, x)
}

func (s *Server) checkpoints(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.CheckpointsAnswer{Checkpoints: s.maskPaths(r, e, presenter.Checkpoints(e.ID))})
}

// maskPaths hides secrets in the paths of an experiment's checkpoints from other users.
func (s *Server) maskPaths(r *http.Request, e *fsm.Experiment, list []api.Checkpoint) []api.Checkpoint {
	if len(list) == 0 || handler.MayChange(handler.CallerOf(r), e) == nil {
		return list
	}
	masks, err := s.gate.Masks(e)
	for i := range list {
		if list[i].Path = masks.Credentials.Text(list[i].Path); err != nil {
			list[i].Path = "***"
		}
	}
	return list
}

// stampStale says in an answer's header whom this node waits for when there is no leader.
func (s *Server) stampStale(w http.ResponseWriter) {
	if now, _ := s.Cluster.Freshness(); now == cluster.Stale {
		w.Header().Set(api.HeaderNode, s.o.NodeName)
		w.Header().Set(api.HeaderWaitsFor, s.Cluster.WaitsFor().String())
	}
}

// audit tells who did what. Names of nodes take the place of their IDs.
func (s *Server) audit(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	limit, err := handler.BoundedInt(q, "limit", 100, 1, present.MaxLimit)
	if err != nil {
		return err
	}
	last, err := auditCursor(q.Get("cursor"))
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	out := api.Audit{Entries: []api.AuditEntry{}}
	before := last.Index
	if last.Position > 0 {
		before++
	}
	for a := range presenter.View.Audit(before) {
		if a.Index == last.Index && a.Position >= last.Position {
			continue
		}
		by := cmp.Or(presenter.NodeName(a.By), a.By)
		if want := q.Get("user"); want != "" && by != want {
			continue
		}
		if len(out.Entries) == limit {
			if out.Next = strconv.FormatUint(last.Index, 10); a.Index == last.Index {
				out.Next += "." + strconv.Itoa(last.Position)
			}
			break
		}
		out.Entries, last = append(out.Entries, auditEntry(a, by)), a
	}
	return handler.Answer(w, http.StatusOK, out)
}

// auditCursor gives the last line of the page before. A cursor is a log index, followed by a position if the page ended within a group.
func auditCursor(text string) (last *fsm.Audited, err error) {
	if last = new(fsm.Audited); text == "" {
		return last, nil
	}
	index, position, within := strings.Cut(text, ".")
	if last.Index, err = strconv.ParseUint(index, 10, 64); err == nil && within {
		last.Position, err = strconv.Atoi(position)
	}
	if err != nil || last.Index == 0 || last.Position < 0 {
		return nil, present.BadCursor()
	}
	return last, nil
}

func auditEntry(a *fsm.Audited, by string) api.AuditEntry {
	x := api.AuditEntry{Index: a.Index, At: a.At, By: by, Experiment: a.Experiment, Assistant: a.Assistant, What: a.Kind, Refused: a.Refused}
	x.Sentence = x.Codes.Say("sentence", a.Sentence)
	return x
}
