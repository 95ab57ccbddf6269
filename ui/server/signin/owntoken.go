package signin

import (
	"cmp"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// ownTokenLife is the longest lifetime of a token that users create for themselves.
const ownTokenLife = 90 * 24 * time.Hour

// OwnTokens lists the caller's tokens without their secrets.
func (s *Users) OwnTokens(w http.ResponseWriter, r *http.Request) error {
	out := api.TokensAnswer{Tokens: []api.TokenInfo{}}
	who := handler.CallerOf(r).User
	now := s.Cluster.Now()
	view := s.Cluster.State().View()
	for a := range view.AllAccess() {
		if a.Kind != fsm.AccessUser || a.User != who {
			continue
		}
		if info := tokenInfo(view, a, now); !info.Expired {
			out.Tokens = append(out.Tokens, info)
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// CreateOwnToken creates a token for the caller's CLI and scripts. It grants the caller's
// permissions and no more.
func (s *Users) CreateOwnToken(w http.ResponseWriter, r *http.Request) error {
	var q api.OwnTokenRequest
	if err := handler.ReadBody(r, &q, true); err != nil {
		return err
	}
	who := handler.CallerOf(r)
	role := cmp.Or(q.Role, who.Role)
	switch {
	case !role.Valid():
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.role_unknown", "role", message.Clip(string(role), 50)))
	case !who.Role.Allows(role):
		return api.NewError(http.StatusForbidden, message.New("api.role_too_low", "role", message.Word(who.Role), "needed", message.Word(role)), message.New("api.ask_for_role"))
	}
	life := ownTokenLife
	if q.TTL > 0 {
		life = min(life, time.Duration(q.TTL))
	}
	text, a := NewUserToken(who.User, role, s.Cluster.Ends(life))
	if err := derive(s.Cluster.State().View(), s.Local, &a, who.Access); err != nil {
		return err
	}
	if _, err := s.Propose(w, r, fsm.Entry{By: who.User, At: time.Now(), Command: &fsm.Grant{Access: a}}); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusCreated, api.NewToken{Token: text, ID: a.ID, Expires: api.TimeOrNull(a.ExpiresAt), Role: a.Role, Login: loginCommand(r.Context(), s.Cluster)})
}

// CreateOwnLink creates a one-time code that signs a browser in as the caller. The code and its
// session derive from the caller's token. A browser session is refused, because it may have no
// token that would limit them.
func (s *Users) CreateOwnLink(w http.ResponseWriter, r *http.Request) error {
	who := handler.CallerOf(r)
	view := s.Cluster.State().View()
	if who.Access.Kind != fsm.AccessUser {
		return api.NewError(http.StatusUnprocessableEntity, message.New("welcome.link_needs_token"))
	}
	code, a := newAccess(fsm.AccessLogin, loginPrefix, who.User, who.Role, s.Cluster.Ends(linkLife))
	if err := derive(view, s.Local, &a, who.Access); err != nil {
		return err
	}
	grant := &fsm.Grant{Access: a, Tidy: manyExpired(view, s.Cluster.Now())}
	if _, err := s.Propose(w, r, fsm.Entry{By: who.User, At: time.Now(), Command: grant}); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusCreated, api.NewToken{Token: code, ID: a.ID, Expires: api.TimeOrNull(a.ExpiresAt)})
}

// RevokeOwnToken revokes one of the caller's tokens.
func (s *Users) RevokeOwnToken(w http.ResponseWriter, r *http.Request) error {
	a := s.Cluster.State().View().AccessByID(handler.PathValue(r, "token"))
	if a == nil || a.Kind != fsm.AccessUser || a.User != handler.CallerOf(r).User {
		return api.NewError(http.StatusNotFound, message.New("api.token_not_yours"), message.Plain("cvlab token list, or GET /api/me/tokens"))
	}
	return s.RevokeToken(w, r)
}
