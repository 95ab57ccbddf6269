package submit

import (
	"errors"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// fillIn replaces the placeholders in a copied config with the real values, if the caller may use
// them.
func (s *Handlers) fillIn(r *http.Request, q *spec.Request) error {
	view := s.View(r)
	caller := handler.CallerOf(r)
	err := spec.FillIn(q, func(submission uint64) (*fsm.Spec, bool) {
		b := view.Batch(submission)
		if b == nil {
			return nil, false
		}
		return &b.Spec, b.User == caller.User || caller.Role.Allows(fsm.Admin)
	})
	if foreign, is := errors.AsType[*spec.ForeignError](err); is {
		return notYours(foreign.Submission, view.Batch(foreign.Submission).User, foreign.Keys)
	}
	if err != nil {
		return handler.SpecProblem(http.StatusBadRequest, err)
	}
	return nil
}

// notYours returns the error that lists the values a user must supply to rerun another user's
// experiment.
func notYours(experiment uint64, user string, keys []string) error {
	return api.NewError(http.StatusForbidden, message.New("api.secrets_not_yours", "experiment", experiment, "user", user, "keys", keys), message.New("api.give_own_secrets", "key", keys[0]))
}

// givesOwnSecrets rejects another user's rerun if it would use the owner's secrets.
func givesOwnSecrets(r *http.Request, e *fsm.Experiment, old, made *fsm.Spec) error {
	if c := handler.CallerOf(r); c.User == e.User || c.Role.Allows(fsm.Admin) {
		return nil
	}
	var keys []string
	for _, x := range spec.Secrets(old) {
		if spec.Reveals(made, x) && !slices.Contains(keys, x.Name()) {
			keys = append(keys, x.Name())
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return notYours(e.ID, e.User, keys)
}

// warnSecrets returns a warning that lists the secrets in a submission and suggests stored secrets
// instead.
func warnSecrets(s *fsm.Spec) []api.Problem {
	var keys []string
	for _, x := range spec.Secrets(s) {
		if !slices.Contains(keys, x.Name()) {
			keys = append(keys, x.Name())
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return []api.Problem{api.NewProblem("", message.New("api.secrets_in_submission", "keys", keys), message.New("api.use_secrets"))}
}
