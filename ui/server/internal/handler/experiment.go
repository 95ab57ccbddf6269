package handler

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Running identifies the attempt whose program sent a request, and the node that signed its token.
type Running struct {
	Attempt fsm.Token
	Node    string
}

// ActsFor returns the caller for an attempt's program: the user who submitted it, while the attempt
// is open on that node. Nothing is stored for this, so many short experiments add nothing to the
// log. The program has its user's current permissions, but never more than a member's.
func (s *Base) ActsFor(p Running) Caller {
	v := s.Cluster.State().View()
	a := v.Attempt(p.Attempt)
	if a == nil || a.On(p.Node) == nil || !a.On(p.Node).Open() {
		return Caller{Refused: api.NewError(http.StatusUnauthorized, message.New("api.attempt_token_ended", "attempt", p.Attempt.String()))}
	}
	user := v.Experiment(a.Experiment).User
	role := s.roleOf(v, user)
	if role == "" {
		return Caller{Refused: api.NewError(http.StatusUnauthorized, message.New("api.attempt_token_person", "experiment", a.Experiment, "user", user), message.New("api.ask_for_token"))}
	}
	if role.Allows(fsm.Member) {
		role = fsm.Member
	}
	return Caller{User: user, Role: role, Experiment: a.Experiment, running: p, Access: &fsm.Access{ID: "attempt-" + p.Attempt.String(), User: user, Role: role}}
}

// roleOf returns the highest role among a user's current tokens and sessions, or "" if there are
// none.
func (s *Base) roleOf(v fsm.View, user string) (role fsm.Role) {
	now := s.Cluster.Now()
	if s.Local != nil && s.Local.User == user {
		role = s.Local.Role
	}
	for a := range v.AllAccess() {
		isOfUser := (a.Kind == fsm.AccessUser || a.Kind == fsm.AccessSession) && a.User == user
		if isOfUser && !a.Expired(now) && a.Role.Allows(role) {
			role = a.Role
		}
	}
	return role
}
