package signin

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// invitationPrefix begins the ID of a login code that is an invitation.
const invitationPrefix = "invite-"

func isInvitation(a *fsm.Access) bool {
	return a.Kind == fsm.AccessLogin && strings.HasPrefix(a.ID, invitationPrefix)
}

// InviteUser creates a one-time link that signs a user in and gives them a token.
func (s *Users) InviteUser(w http.ResponseWriter, r *http.Request, q api.InviteRequest) error {
	name := strings.TrimSpace(q.User)
	by := handler.CallerOf(r).User
	if err := handler.CheckText("user", name, 64); err != nil {
		return err
	}
	switch {
	case name == "":
		return api.NewError(http.StatusUnprocessableEntity, message.New("state.person_without_name"), message.Plain("cvlab user invite NAME"))
	case q.Role != "" && !q.Role.Valid():
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.role_unknown", "role", message.Clip(string(q.Role), 50)))
	case q.TTL < 0 || time.Duration(q.TTL) > maxLoginTTL:
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.login_code_limit"))
	case name == by: // the new token would outlive the one that asked for it
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.invite_self"))
	}
	_ = s.CatchUpWithLeader(r.Context()) // without a leader, the commit fails
	view := s.Cluster.State().View()
	held := credentialsByUser(view, s.Cluster.Now())[name]
	switch {
	case !q.Again && view.Knows(name):
		return api.NewError(http.StatusConflict, message.New("api.invite_user_exists", "user", name), message.New("api.invite_again", "user", cmdline.ShellWord(name)))
	case held.role != "" && q.Role != "" && q.Role != held.role:
		return api.NewError(http.StatusConflict, message.New("api.invite_other_role", "user", cmdline.ShellWord(name), "role", message.Word(held.role)))
	}
	_, assigned, _ := accessStatus(view, name, held)
	code, a := newAccess(fsm.AccessLogin, loginPrefix, name, cmp.Or(q.Role, assigned, fsm.Member), s.Cluster.Ends(cmp.Or(time.Duration(q.TTL), maxLoginTTL)))
	a.ID = invitationPrefix + a.ID
	for _, earlier := range held.invitations {
		if err := s.followUp(w, r, &fsm.Revoke{ID: earlier.ID}); err != nil {
			return err
		}
	}
	// Omit the caller's idempotency key: each request generates a new secret.
	if _, err := s.Propose(w, r, fsm.Entry{By: by, At: time.Now(), Command: &fsm.Grant{Access: a}}); err != nil {
		return err
	}
	made := api.Invitation{User: name, Role: a.Role, URL: s.publicURL(r, view) + "/login?code=" + code, ID: a.ID, Expires: a.ExpiresAt}
	if closed := sched.Closed(view, name, nil); !closed.IsZero() && a.Role.Allows(fsm.Member) {
		made.Closed = new(api.NewProblem("", closed, message.New("cluster.accounts_closed_hint")))
	}
	return handler.Answer(w, http.StatusCreated, made)
}

// publicURL returns the URL at which another user opens the web UI: a configured one, or else the
// one of this request, unless that is reachable only from this machine or through a tunnel.
func (s *Users) publicURL(r *http.Request, v fsm.View) string {
	if address := v.Delivery().Address; address != "" {
		return strings.TrimRight(address, "/")
	}
	if p := v.IdentityProvider(); p != nil && p.Address != "" {
		return ownAddress(r, p.Address)
	}
	if host := (&url.URL{Host: r.Host}).Hostname(); host == "localhost" || net.ParseIP(host).IsLoopback() {
		return cmp.Or(s.Cluster.Status(r.Context()).URL, ownAddress(r, ""))
	}
	return ownAddress(r, "")
}

// welcome completes an invitation whose session has just started. It gives the user a token,
// because the session expires and the link cannot be used again.
func (s *Handlers) welcome(w http.ResponseWriter, r *http.Request, session fsm.Access) error {
	text, token := NewUserToken(session.User, session.Role, time.Time{})
	if _, err := s.Propose(w, r, fsm.Entry{By: session.User, At: time.Now(), Command: &fsm.Grant{Access: token}}); err != nil {
		s.Log.WarnContext(r.Context(), "cannot create the token of an invited user", "user", session.User, "error", err)
		http.Redirect(w, r, "/settings", http.StatusSeeOther) // where they can create one
		return nil
	}
	s.showSignIn(w, r, http.StatusOK, signInPage{
		Welcome: message.New("api.page_welcome", "user", session.User).In(languageOf(r)),
		Token:   text, Login: loginCommand(r.Context(), s.Cluster), Next: s.destination("/", session.User),
	})
	return nil
}
