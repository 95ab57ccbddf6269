package prepare

import (
	"context"
	"strings"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
)

// Locate is environment.Hook.Locate with the login and permissions of person, who is nil for the
// node's own account.
func (p *Preparer) Locate(ctx context.Context, person *account.Person, s *fsm.Spec) (found string, err error) {
	var rights *account.Account
	login := map[string]string{}
	if person != nil {
		rights = &person.Account
		login["HOME"] = person.Home
	}
	if person == nil || !strings.Contains(s.Environment, "/") { // a path needs no login shell
		// A slow shell's result is cached for the next request.
		login = p.accounts.LoginOf(context.WithoutCancel(ctx), person)
	}
	err = rights.Do(func() { found = p.environments.Locate(s, login) })
	return found, err
}
