// Package secrets serves the routes for stored secrets, and lists the secrets that a run receives.
package secrets

import (
	"context"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Sealer encrypts a value for the machines of the cluster.
type Sealer interface {
	Seal(name fsm.SecretName, value string, only ...string) ([]fsm.SealedCopy, error)
}

// Handlers serves the secret routes.
type Handlers struct {
	*handler.Base
	Secrets Sealer // nil if the node stores no secrets
	NodeID  string
}

func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	out := api.SecretsAnswer{Secrets: []api.Secret{}}
	view := s.View(r)
	caller := handler.CallerOf(r)
	holders := s.holders(r.Context(), view)
	for x := range view.Secrets() {
		if (x.Project != "" && !view.HidesProject(x.Project)) || x.User == caller.User {
			out.Secrets = append(out.Secrets, api.Secret{Name: x.Name, User: x.User, Project: x.Project, By: x.By, SetAt: x.At, Machines: holders(x)})
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// secretsOf lists the stored secrets that a user's run of a spec receives, limited to those set
// before a log index. A user's own secrets are listed only to that user.
func secretsOf(v fsm.View, r *http.Request, user string, s *fsm.Spec, before uint64) []api.ReceivedSecret {
	byName := map[string]*fsm.Secret{}
	for x := range v.Secrets() { // project secrets come first; the user's override them
		applies := x.User == user || x.Project == s.ProjectName()
		if _, overridden := s.Env[x.Name]; applies && !overridden && x.Index < before {
			byName[x.Name] = x
		}
	}
	list := []api.ReceivedSecret{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		switch x := byName[name]; {
		case x.User == "" && !v.HidesProject(x.Project):
			list = append(list, api.ReceivedSecret{Name: name, Source: api.SecretOfProject, Project: x.Project, By: x.By})
		case x.User == handler.CallerOf(r).User:
			list = append(list, api.ReceivedSecret{Name: name, Source: api.SecretOfUser, By: x.By})
		}
	}
	return list
}

// ForSubmission lists the secrets that the caller's runs of a spec would receive now.
func ForSubmission(v fsm.View, r *http.Request, submitted *fsm.Spec) []api.ReceivedSecret {
	return secretsOf(v, r, handler.CallerOf(r).User, submitted, math.MaxUint64)
}

// ForExperiment lists the secrets that a pending or held experiment would receive now, or else
// those of its newest attempt that have not been replaced or removed since.
func ForExperiment(v fsm.View, r *http.Request, e *fsm.Experiment) []api.ReceivedSecret {
	before := e.Token.Index
	if e.Status == fsm.Pending || e.Status == fsm.Held {
		before = math.MaxUint64
	}
	return secretsOf(v, r, e.User, v.Spec(e), before)
}

// holders returns a function that counts the machines that can decrypt a secret. After a restore,
// offline machines are still members, but their copies are useless.
func (s *Handlers) holders(ctx context.Context, view fsm.View) func(*fsm.Secret) int {
	_, _, epoch := view.Cluster()
	nodes := sync.OnceValue(func() []api.ClusterNode { return s.Cluster.Status(ctx).Nodes })
	return func(x *fsm.Secret) int {
		if epoch <= 1 || x.SealedFor(s.NodeID) {
			return len(x.Copies)
		}
		count := 0
		for _, n := range nodes() {
			if x.SealedFor(n.ID) && n.State != cluster.Dead && n.State != cluster.Unknown {
				count++
			}
		}
		return count
	}
}

func (s *Handlers) Set(w http.ResponseWriter, r *http.Request, q api.SecretRequest) error {
	variable := spec.Request{Env: map[string]string{q.Name: q.Value}}
	if err := variable.Check(); err != nil {
		return handler.SpecProblem(http.StatusUnprocessableEntity, err)
	}
	if q.Value == "" || len(q.Value) > fsm.MaxSecret {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.secret_size", "secret", q.Name, "limit", fsm.MaxSecret))
	}
	if !credential.CanMask(q.Value) {
		why := message.New("api.secret_unmaskable", "secret", q.Name, "least", credential.LeastWord)
		return api.NewError(http.StatusUnprocessableEntity, why, message.New("api.secret_unmaskable_hint", "length", credential.LeastMasked))
	}
	if q.Project == new(fsm.Spec).ProjectName() && !handler.CallerOf(r).Role.Allows(fsm.Admin) {
		return api.NewError(http.StatusForbidden, message.New("api.default_secret_admin", "project", q.Project), message.New("api.default_secret_hint"))
	}
	// Other users' runs receive a project's secrets, and PATH or LD_PRELOAD would let the caller
	// run code in them.
	if q.Project != "" && !credential.IsName(q.Name) && !handler.CallerOf(r).Role.Allows(fsm.Admin) {
		return api.NewError(http.StatusForbidden, message.New("api.project_secret_name", "secret", q.Name), message.New("api.project_secret_names"))
	}
	if s.Secrets == nil {
		return handler.Unavailable(message.New("api.no_secrets"))
	}
	name, err := s.secretName(r, q.Name, q.Project)
	if err != nil {
		return err
	}
	copies, err := s.Secrets.Seal(name, q.Value)
	if err != nil {
		return err
	}
	if _, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: &fsm.SetSecret{Secret: name, Copies: copies}}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.secret_set", "secret", q.Name))
}

func (s *Handlers) Remove(w http.ResponseWriter, r *http.Request) error {
	name, err := s.secretName(r, handler.PathValue(r, "name"), r.URL.Query().Get("project"))
	if err != nil {
		return err
	}
	if _, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: &fsm.RemoveSecret{Secret: name}}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.secret_removed", "secret", name.Name))
}

// secretName resolves the secret that the caller wants to change. Only the user who set a project
// secret, or an administrator, may change it.
func (s *Handlers) secretName(r *http.Request, name, project string) (fsm.SecretName, error) {
	caller := handler.CallerOf(r)
	if project == "" {
		return fsm.SecretName{User: caller.User, Name: name}, nil
	}
	n := fsm.SecretName{Project: project, Name: name}
	if err := handler.MayUse(s.View(r), project); err != nil {
		return n, err
	}
	if old := s.View(r).Secret(n); old != nil && old.By != caller.User && !caller.Role.Allows(fsm.Admin) {
		return n, api.NewError(http.StatusForbidden, message.New("api.secret_of_other", "secret", name, "project", project, "user", old.By), message.New("api.owner_or_admin"))
	}
	return n, nil
}
