package handler

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Running names an attempt whose program asks, and the node that has vouched for it.
type Running struct {
	Attempt fsm.Token
	Node    string
}

// ActsFor gives the caller that the program of an attempt is: the person who submitted it, while the attempt is open on that node. Nothing is
// stored for that, so many short experiments cost the log nothing. The program may do what its person may do now, and never more than a member.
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

// roleOf gives the greatest role that a person's tokens and browsers have now, none for whoever has neither.
func (s *Base) roleOf(v fsm.View, user string) (role fsm.Role) {
	now := s.Cluster.Now()
	if s.Local != nil && s.Local.User == user {
		role = s.Local.Role
	}
	for a := range v.AllAccess() {
		if (a.Kind == fsm.AccessUser || a.Kind == fsm.AccessSession) && a.User == user && !a.Expired(now) && a.Role.Allows(role) {
			role = a.Role
		}
	}
	return role
}
