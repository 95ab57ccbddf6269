package submit

import (
	"net/http"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Rerun resubmits an experiment's spec on behalf of the caller.
func (s *Handlers) Rerun(w http.ResponseWriter, r *http.Request) error { return s.rerun(w, r, false) }

// PreviewRerun responds with what Rerun would create.
func (s *Handlers) PreviewRerun(w http.ResponseWriter, r *http.Request) error {
	return s.rerun(w, r, true)
}

func (s *Handlers) rerun(w http.ResponseWriter, r *http.Request, dryRun bool) error {
	var q api.RerunRequest
	if err := handler.ReadBody(r, &q, true); err != nil {
		return err
	}
	key, err := keyOf(r, q.Key)
	if err != nil {
		return err
	}
	if dryRun {
		key = "" // see resolveSource
	}
	if q.Config != "" {
		return api.NewError(http.StatusBadRequest, message.New("api.rerun_has_config"), message.New("api.set_or_add"))
	}
	options := spec.Request(q)
	e, old, err := s.original(r, &options)
	if err != nil {
		return err
	}
	presenter := present.New(s.View(r))
	ordinal := e.Ordinal
	if len(options.Command) > 0 {
		if old, err = spec.WithCommand(old, ordinal, options.Command); err != nil {
			return handler.SpecProblem(http.StatusBadRequest, err)
		}
		ordinal = 0
		options.Command = nil
	} else {
		old = spec.WithOptions(old, options.Set, spec.DecodeReceived(e.Received))
	}
	made, err := spec.Again(old, ordinal, options)
	if err != nil {
		return rerunProblem(presenter.View.Batch(e.Batch), options, err)
	}
	if strings.Contains(made.Spec.Name, "{{") && len(made.Spec.Axes) == 0 {
		made.Spec.Name = presenter.Experiment(e).Name // with its original values
	}
	made.Spec.Rerun = e.ID
	scan, err := s.resolveSource(r, made, &options.EnvironmentSnapshots, key)
	if err != nil {
		return err
	}
	warnings, err := s.inherit(r, e, made, options)
	if err != nil {
		return err
	}
	if q.Continue {
		more, err := s.continueRun(r, e, made)
		if err != nil {
			return err
		}
		warnings = append(warnings, more...)
	}
	warnings = append(warnings, warnRerun(e, old, q)...)
	if dryRun {
		made.Warnings = nil // they are among warnings
		return s.preview(w, r, api.AddRequest(q), nil, made, warnings, nil)
	}
	return s.submit(w, r, key, &fsm.Submit{Spec: made.Spec, Hold: q.Hold}, api.Added{Snapshot: scan, Warnings: warnings}, false)
}

// original completes and checks the options q, and returns the experiment in the request's path
// with its spec if the caller may repeat it.
func (s *Handlers) original(r *http.Request, q *spec.Request) (*fsm.Experiment, *fsm.Spec, error) {
	if err := s.fillIn(r, q); err != nil {
		return nil, nil, err
	}
	if err := q.Check(); err != nil {
		return nil, nil, handler.SpecProblem(http.StatusUnprocessableEntity, err)
	}
	v := s.View(r)
	e, err := handler.ExperimentOf(v, r)
	if err != nil {
		return nil, nil, err
	}
	old := repeatable(r, e, v.Spec(e).WithoutKitCopy())
	if err := s.Code.CheckRun(r, e, q.Code == ""); err != nil {
		return nil, nil, err
	}
	if q.Continue { // first, because the other errors would not name the cause
		if err := mayContinue(v, r, e); err != nil {
			return nil, nil, err
		}
	}
	if q.Code == "" && v.CodeDeletedAt(old.Code) > 0 {
		return nil, nil, api.NewError(http.StatusConflict, message.New("state.code_deleted", "experiment", e.ID))
	}
	return e, old, nil
}

// inherit checks and resolves the secrets, files, code and inputs that made takes from e, and
// returns all warnings.
func (s *Handlers) inherit(r *http.Request, e *fsm.Experiment, made *spec.Result, q spec.Request) ([]api.Problem, error) {
	v := s.View(r)
	user := handler.CallerOf(r).User
	old := v.Spec(e).WithoutKitCopy()
	if err := givesOwnSecrets(r, e, old, &made.Spec); err != nil {
		return nil, err
	}
	if err := s.resolveEarlierFiles(r, &made.Spec, old.Files); err != nil {
		return nil, err
	}
	s.inheritExported(r, e, made, q)
	warnings := append(api.ProblemsOf(made.Warnings), warnDropped(r, e, old, &made.Spec)...)
	// An import does not record whether the code was borrowed.
	if q.Code != "" || e.User != user || api.FromExport(e) {
		codeWarnings, err := s.Code.Admit(r, &made.Spec, made.Spec.Code)
		if err != nil {
			return nil, err
		}
		warnings = append(warnings, codeWarnings...)
	}
	more, err := repeatInputs(v, user, &made.Spec, e, q, e.User == user)
	return append(warnings, more...), err
}

// repeatable returns the spec of e as the caller may repeat it. Another user does not get the
// variables that were passed outside the config, because their command could print them.
func repeatable(r *http.Request, e *fsm.Experiment, old *fsm.Spec) *fsm.Spec {
	if handler.MayChange(handler.CallerOf(r), e) == nil {
		return old
	}
	return spec.WithoutPrivate(old)
}

// warnDropped names the private variables of e that made does not get, and that the caller has not
// replaced.
func warnDropped(r *http.Request, e *fsm.Experiment, old, made *fsm.Spec) []api.Problem {
	supplied := spec.Private(made)
	dropped := slices.DeleteFunc(spec.Private(old), func(name string) bool { return slices.Contains(supplied, name) })
	if len(dropped) == 0 || handler.MayChange(handler.CallerOf(r), e) == nil {
		return nil
	}
	return []api.Problem{api.NewProblem("", message.New("api.variables_dropped", "user", e.User, "variables", dropped))}
}
