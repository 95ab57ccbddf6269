package inputs

import (
	"cmp"
	"context"
	"os"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/ui/server"
)

// Locator returns where a run of person would find the environment of a spec, or else its program.
type Locator func(ctx context.Context, person *account.Person, s *fsm.Spec) (string, error)

func (a *API) findOp() operation[server.EnvironmentQuery, server.FoundEnvironment] {
	return operation[server.EnvironmentQuery, server.FoundEnvironment]{"/trees/find", a.find}
}

// FindEnvironment asks a machine for a user's environment or program.
func (a *API) FindEnvironment(ctx context.Context, node string, q server.EnvironmentQuery) (server.FoundEnvironment, error) {
	return a.findOp().call(ctx, a.machine, node, q)
}

func (a *API) find(ctx context.Context, q server.EnvironmentQuery) (server.FoundEnvironment, error) {
	var found server.FoundEnvironment
	if err := a.scans.mayScan(ctx, server.ScanOrder{User: q.User, Admin: q.Admin}); err != nil {
		return found, err
	}
	err := a.watch.run(ctx, q.User+":"+q.Environment, probeTime, func(ctx context.Context, _ func()) error {
		person, err := a.personOf(ctx, q.User)
		if err != nil {
			return err
		}
		found.Path, err = a.Locate(ctx, person, &fsm.Spec{Environment: q.Environment, ActiveEnvironments: q.Active, Command: []string{q.Program}})
		if err != nil || found.Path == "" {
			return err
		}
		return a.asUser(ctx, q.User, func() error { found.Editable = envtree.Editable(found.Path); return nil })
	})
	if err != nil {
		return server.FoundEnvironment{}, err // an abandoned call may still write to found
	}
	return found, nil
}

// homeOf returns the value of fsm.RegisterTree.Home for a user's snapshot.
func (m *machine) homeOf(ctx context.Context, user string) string {
	person, err := m.personOf(ctx, user)
	switch {
	case err != nil:
		return ""
	case person != nil:
		return person.Home
	}
	return cmp.Or(os.Getenv("HOME"), "/")
}
