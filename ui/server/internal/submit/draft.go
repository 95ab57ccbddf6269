package submit

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Check serves the editor's preview. Incomplete text is normal there, and browsers log every 400
// response as an error, so it reports problems with status 200.
func (s *Handlers) Check(w http.ResponseWriter, r *http.Request) error {
	err := s.Preview(w, r)
	if e, is := errors.AsType[*api.Error](err); is && e.Status < http.StatusInternalServerError {
		return handler.Answer(w, http.StatusOK, map[string]*api.Error{"problem": e})
	}
	return err
}

func (s *Handlers) ConfigKeys(w http.ResponseWriter, r *http.Request) error {
	out := api.ConfigKeys{Kit: map[string][]string{}}
	for _, o := range spec.Options() {
		if o.Config != "" {
			key := api.ConfigKey{Key: o.Config}
			key.Meaning, key.Values = key.Codes.Say("meaning", o.Meaning()), key.Codes.Say("values", o.Values)
			out.Options = append(out.Options, key)
		}
	}
	if s.Kit != nil {
		if kit := s.Kit(r.Context()); kit != nil {
			for category := range kit.Components {
				out.Kit[category] = kit.Choices(category)
			}
			out.Kit["agent"] = kit.Choices("agent")
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

func (s *Handlers) Draft(w http.ResponseWriter, r *http.Request) error {
	presenter := present.New(s.View(r))
	e, err := handler.ExperimentOf(presenter.View, r)
	if err != nil {
		return err
	}
	if err := s.Code.CheckRun(r, e, false); err != nil {
		return err
	}
	ordinal := e.Ordinal
	if handler.Flag(r, "whole") {
		ordinal = spec.WholeBatch
	}
	sets := r.URL.Query()["set"]
	d, err := spec.DraftOf(spec.WithOptions(presenter.Spec(e), sets, spec.DecodeReceived(e.Received)), ordinal, sets)
	if err != nil {
		return handler.SpecProblem(http.StatusBadRequest, err)
	}
	old := presenter.View.Spec(e)
	shown := presenter.Experiment(e)
	caller := handler.CallerOf(r)
	if strings.Contains(d.Name, "{{") && ordinal != spec.WholeBatch {
		d.Name = shown.Name // with its original values
	}
	out := api.Draft{
		Config: d.Config, Name: d.Name, Code: old.Code, Env: api.NonNil(spec.Private(old)), Secrets: []string{}, Unknown: api.NonNil(d.Unknown),
		Own: caller.User == e.User || caller.Role.Allows(fsm.Admin), User: e.User, Sweep: shown.Sweep, Count: old.Count(),
	}
	for _, x := range spec.Secrets(old) {
		if !slices.Contains(out.Secrets, x.Name()) {
			out.Secrets = append(out.Secrets, x.Name())
		}
	}
	if old.Code != "" {
		// The config is useful without its code, so this error does not fail the request.
		code, err := s.Code.Readable(r, old.Code)
		if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Status == http.StatusForbidden {
			out.CodeSummary = out.Codes.Say("code_summary", refusal.Codes.Of("detail", refusal.Detail))
		} else if err == nil {
			out.CodeSummary = out.Codes.Say("code_summary", code.Snapshot.Message())
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// Clone is like add for a draft. It records the draft's origin and fills in the variables whose
// values are hidden in responses.
func (s *Handlers) Clone(w http.ResponseWriter, r *http.Request, body api.CloneRequest) error {
	q := body.AddRequest
	key, err := keyOf(r, q.Key)
	if err != nil {
		return err
	}
	e, err := handler.ExperimentOf(s.View(r), r)
	if err != nil {
		return err
	}
	if err := s.fillIn(r, (*spec.Request)(&q)); err != nil {
		return err
	}
	if len(body.KeepEnv) > 0 {
		env := spec.KeptEnv(repeatable(r, e, s.View(r).Spec(e)), q.Config, body.KeepEnv)
		maps.Copy(env, q.Env)
		q.Env = env
	}
	var lacks []api.Problem
	made, err := parseAdd(s.View(r), q, s.kitFor(r, q))
	if err == nil {
		lacks, err = s.Code.Admit(r, &made.Spec, q.Code)
	}
	if err == nil {
		err = s.resolveEarlierFiles(r, &made.Spec, nil)
	}
	if err != nil {
		return err
	}
	s.inheritExported(r, e, made, spec.Request(q))
	s.applyDefault(r, &made.Spec, q.EnvironmentSnapshots)
	scan, err := s.resolveSource(r, made, &q.EnvironmentSnapshots, key)
	if err != nil {
		return err
	}
	more, err := repeatInputs(s.View(r), handler.CallerOf(r).User, &made.Spec, e, spec.Request(q), false)
	if err != nil {
		return err
	}
	if q.Continue {
		warnings, err := s.continueRun(r, e, made)
		if err != nil {
			return err
		}
		more = append(more, warnings...)
	}
	if len(body.KeepEnv) > 0 {
		more = append(more, warnDropped(r, e, s.View(r).Spec(e), &made.Spec)...)
	}
	made.Spec.Rerun = e.ID
	made.Spec.Unused = spec.UnusedInClone(&made.Spec, s.View(r).Spec(e), e.Ordinal)
	return s.submit(w, r, key, &fsm.Submit{Spec: made.Spec, Hold: q.Hold}, addedOf(made, scan, append(lacks, more...)), made.Lists)
}
