package signin

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// changeRole sets the role of all of a user's tokens, sessions and invitations, and of their future
// sign-ins through the identity provider.
func (s *Users) changeRole(w http.ResponseWriter, r *http.Request, name string, role fsm.Role) error {
	if !role.Valid() {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.role_invalid"))
	}
	_ = s.CatchUpWithLeader(r.Context()) // without a leader, the commit fails
	view := s.Cluster.State().View()
	if role != fsm.Admin {
		if err := s.mayDemote(r, view, name); err != nil {
			return err
		}
	}
	said := []message.Message{message.New("api.role_changed", "user", name, "role", message.Word(role))}
	rule := fsm.Admission{Who: name, Role: role}
	pinned := false
	switch person := view.Person(name); {
	case view.IdentityProvider() == nil || !hasIdentity(person) || person.Blocked:
	case isUserRule(rule):
		// The rule comes first, so that a sign-in between the two entries gets the new role.
		if err := s.prependRule(w, r, *view.IdentityProvider(), rule); err != nil {
			return err
		}
		said = append(said, message.New("api.role_rule_added", "rule", name+"="+string(role)))
		pinned = true
	default:
		// The name would be read as an address or a group.
		said = append(said, message.New("api.role_until_sign_in"))
	}
	switch result, err := s.Commit(w, r, &fsm.SetRole{User: name, Role: role}); {
	case result.Code == fsm.NotFound && pinned:
		// The user is signed out, so there is only the rule.
	case result.Code == fsm.NotFound && view.Knows(name):
		return api.NewError(http.StatusNotFound, message.New("api.role_without_access", "user", name, "command", "cvlab user invite "+cmdline.ShellWord(name)+" --again --role "+string(role)))
	case result.Code == fsm.NotFound:
		return api.NewError(http.StatusNotFound, message.New("state.user_not_found", "user", name))
	case err != nil:
		return err
	}
	return handler.Done(w, message.All(said))
}

// checkTokenRole rejects a token that would change the role with which a user is listed. That role
// is the highest of the user's valid tokens and sessions, so a lower one needs another beside it.
func (s *Users) checkTokenRole(r *http.Request, name string, role fsm.Role) error {
	_ = s.CatchUpWithLeader(r.Context()) // without a leader, the commit fails
	view := s.Cluster.State().View()
	status, listed, _ := accessStatus(view, name, credentialsByUser(view, s.Cluster.Now())[name])
	isNew := status == api.UserNoAccess || status == api.UserRemoved
	staysBelow := status == api.UserActive && listed.Allows(role)
	command := "cvlab user role " + cmdline.ShellWord(name) + " " + string(role)
	switch {
	case isNew || staysBelow || role == listed:
		return nil
	case listed == "":
		return api.NewError(http.StatusConflict, message.New("api.role_not_known", "user", name, "command", command))
	}
	return api.NewError(http.StatusConflict, message.New("api.role_not_by_token", "user", name, "now", message.Word(listed), "command", command))
}

// mayDemote returns an error if a user must remain an administrator. Demoting a node's account
// would lock the commands on that machine out of administration.
func (s *Users) mayDemote(r *http.Request, v fsm.View, name string) error {
	switch machines := credentialsByUser(v, s.Cluster.Now())[name].machines; {
	case len(machines) > 0 && name == "root":
		return api.NewError(http.StatusConflict, message.New("api.role_of_root"))
	case len(machines) > 0:
		return api.NewError(http.StatusConflict, message.New("api.role_of_node_account", "user", name, "machines", machines))
	}
	return s.keepAnAdmin(r, v, name)
}

// keepAnAdmin returns an error if name is the caller and the last administrator. A change to anyone
// else leaves the caller. If two administrators remove each other at once, the nodes' accounts
// remain.
func (s *Users) keepAnAdmin(r *http.Request, v fsm.View, name string) error {
	if name != handler.CallerOf(r).User {
		return nil
	}
	for user, held := range credentialsByUser(v, s.Cluster.Now()) {
		if held.admin && user != name {
			return nil
		}
	}
	return api.NewError(http.StatusConflict, message.New("api.last_admin"))
}

// prependRule puts a user's own admission rule ahead of all others, replacing an earlier one. The
// rules decide the role at every sign-in through the identity provider.
func (s *Users) prependRule(w http.ResponseWriter, r *http.Request, p fsm.IdentityProvider, rule fsm.Admission) error {
	others := slices.DeleteFunc(slices.Clone(p.Admit), func(a fsm.Admission) bool { return strings.EqualFold(a.Who, rule.Who) })
	p.Admit = append([]fsm.Admission{rule}, others...)
	// Omit the request's idempotency key, which belongs to SetRole.
	_, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: &fsm.SetIdentityProvider{Provider: &p}})
	return err
}
