package handler

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// Done responds to an action that has no result other than a message.
func Done(w http.ResponseWriter, m message.Message) error {
	var out api.MessageAnswer
	out.Message = out.Codes.Say("message", m)
	return Answer(w, http.StatusOK, out)
}

// Answer writes a JSON response. It encodes v before writing, so that an encoding error can still
// be reported.
func Answer(w http.ResponseWriter, status int, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(data)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(data, '\n')) // fails only if the client has disconnected
	return nil
}

// SetAge sets the header that reports the age of a response's data.
func SetAge(w http.ResponseWriter, age time.Duration) {
	w.Header().Set(api.HeaderAge, strconv.FormatInt(age.Milliseconds(), 10))
}

// Refuse writes an error as application/problem+json.
func (s *Base) Refuse(w http.ResponseWriter, r *http.Request, err error) {
	e := s.AsProblem(r, err)
	data, err := json.Marshal(e)
	if err != nil {
		data = []byte(`{"title":"Internal Server Error","status":500}`)
	}
	h := w.Header()
	h.Del("Content-Length")
	h.Set("Content-Type", "application/problem+json")
	h.Set("Cache-Control", "no-store")
	if e.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(e.RetryAfter))
	}
	if e.Status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Bearer realm="cvlab"`)
	}
	w.WriteHeader(e.Status)
	_, _ = w.Write(append(data, '\n'))
}

// AsProblem maps an error to an API error with a status. An unknown error becomes a 500 whose cause
// is only logged.
func (s *Base) AsProblem(r *http.Request, err error) *api.Error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return api.NewError(http.StatusRequestEntityTooLarge, message.New("api.request_too_large"), message.New("api.data_in_files"))
	}
	key := r.Header.Get(api.HeaderKey)
	if trouble, ok := errors.AsType[*cluster.TroubleError](err); ok {
		return problemOfTrouble(trouble, key)
	}
	switch {
	case errors.Is(err, cluster.ErrUnknown):
		return api.NewOutcomeUnknown(key, message.New("api.outcome_unknown_detail"))
	case errors.Is(err, cluster.ErrNotUnderstood):
		return api.NewError(http.StatusNotImplemented, message.Of(err))
	case errors.Is(err, cluster.ErrBusy):
		return unchanged(message.New("api.too_many_changes"))
	case errors.Is(err, cluster.ErrNoLeader):
		return unchanged(message.New("api.no_leader"))
	case errors.Is(err, cluster.ErrVoteNeeded):
		return unchanged(message.New("api.vote_needed"))
	case errors.Is(err, cluster.ErrNotApplied):
		return unchanged(message.New("api.not_applied"))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return Unavailable(message.New("api.timeout"))
	}
	s.Log.ErrorContext(r.Context(), "request failed", "method", r.Method, "path", r.URL.Path, "error", err)
	return api.NewError(http.StatusInternalServerError, message.New("api.internal_error"), message.New("api.see_log"))
}

// problemOfTrouble converts a cluster error to a response with the cluster's own message, which
// names the responsible machines.
func problemOfTrouble(e *cluster.TroubleError, key string) *api.Error {
	switch {
	case errors.Is(e, cluster.ErrUnknown):
		return api.NewOutcomeUnknown(key, message.All([]message.Message{e.Sentence, message.New("api.outcome_unknown_detail")}))
	case errors.Is(e, cluster.ErrNoRoom):
		return api.NewError(http.StatusInsufficientStorage, message.New("api.unchanged", "reason", e.Sentence), message.New("api.disks_full"))
	}
	return unchanged(e.Sentence)
}

// unchanged returns the error for a write that was definitely not applied.
func unchanged(reason message.Message) *api.Error {
	return Unavailable(message.New("api.unchanged", "reason", reason))
}

// Unavailable returns a 503 error, which the client can only retry.
func Unavailable(detail message.Message) *api.Error {
	e := api.NewError(http.StatusServiceUnavailable, detail, message.New("api.try_again"))
	e.RetryAfter = 1
	return e
}

// refusal converts a rejection by the state machine to an API error.
func refusal(res fsm.Result) *api.Error {
	status := map[fsm.Code]int{
		fsm.NotFound: http.StatusNotFound, fsm.Conflict: http.StatusConflict, fsm.Invalid: http.StatusUnprocessableEntity, fsm.Forbidden: http.StatusForbidden,
		fsm.Outdated: http.StatusPreconditionFailed,
	}[res.Code]
	return api.NewError(cmp.Or(status, http.StatusInternalServerError), res.Message)
}

// listHint returns a hint on how to list the possible targets of a command.
func listHint(c fsm.Command) message.Message {
	switch c.Kind() {
	case "cancel", "retry", "hold", "release", "annotate", "move":
		return message.New("api.list_experiments")
	case "revoke":
		return message.New("api.list_tokens")
	}
	return message.Message{}
}

// Commit proposes a command on behalf of the caller and returns a rejection as an error.
func (s *Base) Commit(w http.ResponseWriter, r *http.Request, c fsm.Command) (fsm.Result, error) {
	key, err := RequestKey(r)
	if err != nil {
		return fsm.Result{}, err
	}
	w.Header().Set(api.HeaderKey, key)
	return s.Propose(w, r, fsm.Entry{By: CallerOf(r).User, At: time.Now(), Key: key, Command: c})
}

// CommitAndApply is Commit for handlers that build their response from the changed state. If the
// local replica still lacks the committed change, it returns an error that tells the client to
// repeat the request with the same key.
func (s *Base) CommitAndApply(w http.ResponseWriter, r *http.Request, c fsm.Command) (fsm.Result, error) {
	res, err := s.Commit(w, r, c)
	if err == nil && s.Cluster.State().Index() < res.Index {
		err = api.NewOutcomeUnknown(w.Header().Get(api.HeaderKey), message.New("api.committed_not_applied"))
	}
	return res, err
}

// assistantOf returns the self-reported name of the coding assistant that sent a request, or "" if
// there is none.
func assistantOf(r *http.Request) string {
	name, err := url.QueryUnescape(r.Header.Get(api.HeaderAssistant))
	if err != nil || CheckText("assistant", name, 60) != nil {
		return "assistant"
	}
	return name
}

// Propose commits an entry and returns a rejection as an error.
func (s *Base) Propose(w http.ResponseWriter, r *http.Request, e fsm.Entry) (fsm.Result, error) {
	if err := mayPropose(s.View(r), e.Command); err != nil {
		return fsm.Result{}, err
	}
	if c, is := e.Command.(*fsm.Submit); is && s.BeforeSubmit != nil && !s.View(r).Answered(e.By, e.Key) {
		if err := s.BeforeSubmit(r, &c.Spec); err != nil {
			return fsm.Result{}, err
		}
	}
	e.Experiment = CallerOf(r).Experiment
	e.Assistant = assistantOf(r)
	e.Request = digestOf(r)
	res, err := s.Cluster.Propose(r.Context(), e)
	if err != nil {
		if errors.Is(err, cluster.ErrUnknown) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			if trouble, ok := errors.AsType[*cluster.TroubleError](err); ok {
				return res, problemOfTrouble(trouble, e.Key)
			}
			return res, api.NewOutcomeUnknown(e.Key, message.New("api.outcome_unknown_detail"))
		}
		return res, err
	}
	w.Header().Set(api.HeaderIndex, strconv.FormatUint(res.Index, 10))
	if res.Refused() {
		problem := refusal(res)
		if res.Code == fsm.NotFound {
			problem.Hint = problem.Codes.Say("hint", listHint(e.Command))
		}
		if res.Code == fsm.Outdated {
			problem.Hint = problem.Codes.Say("hint", message.New("api.read_before_edit"))
		}
		return res, problem
	}
	return res, nil
}

// NotReady returns the error for a request that this node cannot serve yet.
func NotReady(why message.Message) *api.Error {
	e := Unavailable(why)
	e.Type = api.TypeNotReady
	e.Title = e.Codes.Say("title", message.New("api.not_ready"))
	return e
}

// NotNow returns the error for a failed request to another node. The client can only retry.
func (s *Base) NotNow(r *http.Request, err error, detail message.Message) error {
	if _, ok := errors.AsType[*api.Error](err); ok {
		return err
	}
	s.Log.WarnContext(r.Context(), "peer did not respond", "path", r.URL.Path, "error", err)
	return Unavailable(detail)
}

// Timeout limits every request that is not a stream.
const Timeout = 10 * time.Second

// SpecProblem converts a spec error to a response that lists each problem with its position.
func SpecProblem(status int, err error) error {
	bad, ok := errors.AsType[*spec.Error](err)
	if !ok {
		return api.NewError(status, message.Of(err))
	}
	problems := api.ProblemsOf(bad.Problems)
	detail := message.New("api.config_invalid")
	hint := message.Message{}
	if len(problems) == 1 {
		only := problems[0]
		detail, hint = only.Codes.Of("message", only.Message), only.Codes.Of("hint", only.Hint)
		if only.Line == 0 && only.Key != "" {
			detail = message.New("api.problem_of", "key", only.Key, "problem", detail)
		}
	}
	e := api.NewError(status, detail, hint)
	e.Problems = problems
	return e
}
