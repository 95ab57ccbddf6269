package signin

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Users serves the routes that manage users, their tokens and their sessions.
type Users struct {
	*handler.Base
	Joins JoinTokens
	// FindAccount looks up a Unix account on this machine.
	FindAccount func(ctx context.Context, name string) (*account.Person, error)
	// JoinCommand returns the command that adds a machine with a join token, or "".
	JoinCommand func(token string) string
}

// JoinTokens creates the tokens with which machines join.
type JoinTokens interface {
	// CreateJoinToken creates and commits a token. Its text is returned only once and is never
	// stored.
	CreateJoinToken(ctx context.Context, by string, uses int, ttl time.Duration) (token string, access *fsm.Access, err error)
}

// Me describes the caller and their token.
func (s *Users) Me(w http.ResponseWriter, r *http.Request) error {
	c := handler.CallerOf(r)
	return handler.Answer(w, http.StatusOK, api.Me{User: c.User, Role: c.Role, Token: c.Access.ID, Expires: api.TimeOrNull(c.Access.ExpiresAt), Experiment: c.Experiment,
		Urgent: handler.MayPassOthers(s.Cluster.State().View(), c), High: handler.MayUseHigh(s.Cluster.State().View(), c)})
}

// ListTokens lists tokens without their secrets.
func (s *Users) ListTokens(w http.ResponseWriter, _ *http.Request) error {
	out := api.TokensAnswer{Tokens: []api.TokenInfo{}}
	view := s.Cluster.State().View()
	now := s.Cluster.Now()
	for a := range view.AllAccess() {
		out.Tokens = append(out.Tokens, tokenInfo(view, a, now))
	}
	slices.SortStableFunc(out.Tokens, func(a, b api.TokenInfo) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return handler.Answer(w, http.StatusOK, out)
}

// Limits of a join token.
const (
	maxUses    = 1000
	maxJoinTTL = 30 * 24 * time.Hour
	// maxLoginTTL allows for an invitation by email.
	maxLoginTTL = 7 * 24 * time.Hour
)

// CreateToken creates a user token, a login code or a join token.
func (s *Users) CreateToken(w http.ResponseWriter, r *http.Request, q api.TokenRequest) error {
	switch q.Kind {
	case fsm.AccessJoin:
		return s.createJoinToken(w, r, q)
	case fsm.AccessUser, fsm.AccessLogin:
		return s.createUserToken(w, r, q)
	}
	return api.NewError(http.StatusUnprocessableEntity, message.New("api.token_kind_unknown", "kind", message.Clip(string(q.Kind), 50)))
}

func (s *Users) createJoinToken(w http.ResponseWriter, r *http.Request, q api.TokenRequest) error {
	uses, ttl := cmp.Or(q.Uses, 1), cmp.Or(time.Duration(q.TTL), time.Hour)
	if q.User != "" || q.Role != "" {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.join_token_with_user"))
	}
	if uses < 1 || uses > maxUses || ttl > maxJoinTTL {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.join_token_limits", "limit", maxUses))
	}
	who := handler.CallerOf(r)
	by := who.User
	view := s.Cluster.State().View()
	if n := machineOf(view, view.AccessByID(who.Access.ID)); n != nil {
		by = n.ID // so that removing the machine revokes the token
	}
	text, a, err := s.Joins.CreateJoinToken(r.Context(), by, uses, ttl)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusCreated, api.NewToken{Token: text, ID: a.ID, Expires: api.TimeOrNull(a.ExpiresAt), Install: s.JoinCommand(text)})
}

func (s *Users) createUserToken(w http.ResponseWriter, r *http.Request, q api.TokenRequest) error {
	if err := handler.CheckText("user", q.User, 64); err != nil {
		return err
	}
	if strings.TrimSpace(q.User) != q.User || q.User == "" {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.user_missing"), message.Plain("cvlab token create --user NAME --role member"))
	}
	if !q.Role.Valid() {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.role_unknown", "role", message.Clip(string(q.Role), 50)))
	}
	if q.Uses != 0 {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.user_token_with_uses"))
	}
	if err := s.checkTokenRole(r, q.User, q.Role); err != nil {
		return err
	}
	var ends time.Time
	if q.TTL > 0 {
		ends = s.Cluster.Ends(time.Duration(q.TTL))
	}
	text, a := NewUserToken(q.User, q.Role, ends)
	if q.Kind == fsm.AccessLogin {
		if time.Duration(q.TTL) > maxLoginTTL {
			return api.NewError(http.StatusUnprocessableEntity, message.New("api.login_code_limit"))
		}
		text, a = newAccess(fsm.AccessLogin, loginPrefix, q.User, q.Role, s.Cluster.Ends(cmp.Or(time.Duration(q.TTL), linkLife)))
	}
	if who := handler.CallerOf(r); who.User == q.User {
		if err := derive(s.Cluster.State().View(), s.Local, &a, who.Access); err != nil {
			return err
		}
	}
	// Omit the caller's idempotency key: each request generates a new secret, so a repeat is a
	// different command.
	if _, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: &fsm.Grant{Access: a}}); err != nil {
		return err
	}
	made := api.NewToken{Token: text, ID: a.ID, Expires: api.TimeOrNull(a.ExpiresAt)}
	if q.Kind == fsm.AccessUser {
		made.Login = loginCommand(r.Context(), s.Cluster)
	}
	return handler.Answer(w, http.StatusCreated, made)
}

// loginCommand returns the command that signs another computer's CLI in to this node. The node's ID
// serves as its fingerprint.
func loginCommand(ctx context.Context, cluster handler.Cluster) string {
	id := cluster.Status(ctx).Answered.ID
	if n := cluster.State().View().Node(id); n != nil && n.HTTP != "" {
		return "cvlab login https://" + n.HTTP + " --fingerprint " + id
	}
	return ""
}

// sessionsOfOld returns a user's sessions that were created before sessions recorded their parent
// token.
func (s *Users) sessionsOfOld(user string) (ids []string) {
	now := s.Cluster.Now()
	for a := range s.Cluster.State().View().SessionsFrom("") {
		if a.User == user && !a.Expired(now) {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

// ListSessions lists the caller's sessions, newest first.
func (s *Users) ListSessions(w http.ResponseWriter, r *http.Request) error {
	who := handler.CallerOf(r)
	all := handler.Flag(r, "all")
	if all && !who.Role.Allows(fsm.Admin) {
		return api.NewError(http.StatusForbidden, message.New("api.sessions_of_others"))
	}
	out := api.SessionsAnswer{Sessions: []api.Session{}}
	now := s.Cluster.Now()
	for a := range s.Cluster.State().View().AllAccess() {
		if a.Kind == fsm.AccessSession && !a.Expired(now) && (all || a.User == who.User) {
			out.Sessions = append(out.Sessions, api.Session{
				ID: a.ID, User: a.User, Role: a.Role, CreatedAt: a.CreatedAt, Expires: a.ExpiresAt, Current: a.ID == who.Access.ID,
			})
		}
	}
	slices.SortStableFunc(out.Sessions, func(a, b api.Session) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return handler.Answer(w, http.StatusOK, out)
}

// RevokeSession signs a browser out.
func (s *Users) RevokeSession(w http.ResponseWriter, r *http.Request) error {
	id := handler.PathValue(r, "session")
	who := handler.CallerOf(r)
	a := s.Cluster.State().View().AccessByID(id)
	if a == nil || a.Kind != fsm.AccessSession || (a.User != who.User && !who.Role.Allows(fsm.Admin)) {
		return api.NewError(http.StatusNotFound, message.New("api.session_not_found"), message.New("api.list_sessions"))
	}
	if _, err := s.Commit(w, r, &fsm.Revoke{ID: id}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.session_revoked"))
}

// PatchUser changes a user's role or account.
func (s *Users) PatchUser(w http.ResponseWriter, r *http.Request, p api.RolePatch) error {
	name := handler.PathValue(r, "name")
	if p.Account != nil || p.AllowSetuid != nil || p.SignsInAs != nil || p.Subject != nil || p.Blocked != nil {
		return s.patchAccount(w, r, name, p)
	}
	return s.changeRole(w, r, name, p.Role)
}

// patchAccount changes a user's Unix account, or their account at the identity provider.
func (s *Users) patchAccount(w http.ResponseWriter, r *http.Request, name string, p api.RolePatch) error {
	view := s.Cluster.State().View()
	c := &fsm.SetPerson{Name: name, Account: p.Account, MayGain: p.AllowSetuid, Blocked: p.Blocked}
	if err := bindingOf(view, p, c); err != nil {
		return err
	}
	announces := c.SignsInAs != nil && *c.SignsInAs != ""
	switch {
	case p.Role != "": // two changes would not be atomic
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.role_and_account"))
	case p.Account != nil && *p.Account != "" && !account.ValidName(*p.Account):
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.account_name", "account", message.Clip(*p.Account, 64)))
	case !announces && c.Subject == "" && !view.Knows(name):
		return api.NewError(http.StatusNotFound, message.New("api.user_unknown", "user", name), message.Plain("cvlab user list"))
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	if c.SignsInAs != nil || c.Subject != "" {
		if err := s.signOutUnbound(w, r, view, name); err != nil {
			return err
		}
	}
	now := cmp.Or(s.Cluster.State().View().Person(name), &fsm.Person{})
	switch {
	case announces:
		return handler.Done(w, message.New("api.sign_in_announced", "user", name, "account", *c.SignsInAs))
	case c.Subject != "":
		issuer, subject := now.Identity()
		return handler.Done(w, message.New("api.user_bound", "user", name, "issuer", issuer, "subject", subject))
	case c.SignsInAs != nil:
		return handler.Done(w, message.New("api.user_unbound", "user", name))
	case p.Blocked != nil && !*p.Blocked:
		return handler.Done(w, message.New("api.user_unblocked", "user", name))
	case now.OnlyID():
		return handler.Done(w, message.New("api.account_only_id", "user", name))
	}
	return handler.Done(w, message.New("api.account_changed", "user", name, "account", cmp.Or(now.Account, name)))
}
