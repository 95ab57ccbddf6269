package signin

import (
	"crypto/rand"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Times of signing in.
const (
	linkLife    = 15 * time.Minute
	sessionLife = 30 * 24 * time.Hour
	maxLinks    = 100
)

// adminUser is who a login link signs in: whoever could read it off the node's own terminal or log.
const adminUser = "admin"

// loginLinks are the one-time codes of this node; they live in memory, so a restart ends them.
type loginLinks struct {
	mu    sync.Mutex
	until map[string]time.Time // by the hash of the code
}

func newLoginLinks() *loginLinks { return &loginLinks{until: map[string]time.Time{}} }

func (l *loginLinks) create() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	oldest := ""
	for h, until := range l.until {
		if now.After(until) {
			delete(l.until, h)
		} else if oldest == "" || until.Before(l.until[oldest]) {
			oldest = h
		}
	}
	if len(l.until) >= maxLinks {
		delete(l.until, oldest)
	}
	code := strings.ToLower(rand.Text())
	l.until[string(SecretOf(code))] = now.Add(linkLife)
	return code
}

// spend says whether the code is good, and makes it good no more.
func (l *loginLinks) spend(code string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := string(SecretOf(code))
	until, found := l.until[h]
	delete(l.until, h)
	return found && time.Now().Before(until)
}

// restore puts a code back whose session could not be stored, so that the person can try again.
func (l *loginLinks) restore(code string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until[string(SecretOf(code))] = time.Now().Add(time.Minute)
}

// credential is what signs in: a one-time code or a user's token.
type credential struct {
	Code  string `json:"code,omitempty"`
	Token string `json:"token,omitempty"`
	// Next is the page that the person came from.
	Next string `json:"-"`
}

// Login exchanges a code or a token for a session's cookie. Who sent the page's form gets the page again when that fails.
func (s *Handlers) Login(w http.ResponseWriter, r *http.Request) error {
	got, wantsJSON, err := readCredential(r)
	if err == nil {
		err = s.signIn(w, r, got, wantsJSON)
	}
	if err != nil && !wantsJSON {
		return s.signInAgain(w, r, got, err)
	}
	return err
}

func (s *Handlers) signIn(w http.ResponseWriter, r *http.Request, got credential, wantsJSON bool) error {
	user, role, spend := "", fsm.Role(""), ""
	var with *fsm.Access
	local := got.Code != "" && s.links.spend(got.Code)
	if !local {
		if e := s.WaitUntilFresh(r.Context()); e != nil {
			return e
		}
	}
	if local {
		user, role = adminUser, fsm.Admin
	} else if c := s.holder(got.Code, fsm.AccessLogin); got.Code != "" && c.Access != nil {
		user, role, spend, with = c.User, c.Role, c.Access.ID, c.Access // any node takes it, and one of them only
	} else if c := s.holder(got.Token, fsm.AccessUser); got.Token != "" && c.Access != nil {
		user, role, with = c.User, c.Role, c.Access
	}
	if now, _ := s.Cluster.Freshness(); user == "" && now == cluster.Stale {
		return handler.NotReady(message.New("start.token"))
	}
	if user == "" {
		return s.rejectToken(r, got.Token, message.New("api.sign_in_failed"))
	}
	access, err := s.startSession(w, r, session{user: user, role: role, from: fsm.FromLink, with: with, spend: spend, ends: s.Cluster.Ends(sessionLife)})
	if err != nil {
		if local {
			s.links.restore(got.Code)
		}
		return err
	}
	if wantsJSON {
		return handler.Answer(w, http.StatusOK, api.Me{User: user, Role: role, Token: access.ID, Expires: api.TimeOrNull(access.ExpiresAt)})
	}
	if with != nil && isInvitation(with) {
		return s.welcome(w, r, access)
	}
	w.Header().Set("Location", s.destination(got.Next, user))
	w.WriteHeader(http.StatusSeeOther)
	return nil
}

// session is a browser that signs in.
type session struct {
	user  string
	role  fsm.Role
	from  string      // the origin, unless with leads to a token
	with  *fsm.Access // the token or login code that signs in, or nil
	spend string      // the ID of a login code
	ends  time.Time
}

// startSession stores a session, and gives the browser its cookie.
func (s *Handlers) startSession(w http.ResponseWriter, r *http.Request, n session) (fsm.Access, error) {
	text, access := newAccess(fsm.AccessSession, sessionPrefix, n.user, n.role, n.ends)
	access.From = n.from
	if n.with != nil {
		if err := derive(s.Cluster.State().View(), s.Local, &access, n.with); err != nil {
			return access, err
		}
	}
	tidy := manyExpired(s.Cluster.State().View(), s.Cluster.Now())
	if _, err := s.Propose(w, r, fsm.Entry{By: n.user, At: time.Now(), Command: &fsm.Grant{Access: access, Spend: n.spend, Tidy: tidy}}); err != nil {
		return access, err
	}
	http.SetCookie(w, &http.Cookie{
		Name: cookieName, Value: text, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil, MaxAge: max(1, int(access.ExpiresAt.Sub(s.Cluster.Now()).Seconds())),
	})
	return access, nil
}

// readCredential reads a form (the page's) or JSON.
func readCredential(r *http.Request) (c credential, isJSON bool, err error) {
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if media == "application/json" {
		return c, true, handler.ReadBody(r, &c, false)
	}
	data, err := io.ReadAll(io.LimitReader(r.Body, 8<<10))
	if err != nil {
		return c, false, api.NewError(http.StatusBadRequest, message.New("api.request_incomplete"), message.New("api.send_again"))
	}
	form, err := url.ParseQuery(string(data))
	if err != nil {
		return c, false, api.NewError(http.StatusBadRequest, message.New("api.form_invalid"))
	}
	return credential{Code: form.Get("code"), Token: strings.TrimSpace(form.Get("token")), Next: form.Get("next")}, false, nil
}

// Logout ends the session of the cookie; without one it does nothing.
func (s *Handlers) Logout(w http.ResponseWriter, r *http.Request) error {
	if c := handler.CallerOf(r); c.Access != nil && c.Access.Kind == fsm.AccessSession {
		if _, err := s.Commit(w, r, &fsm.Revoke{ID: c.Access.ID}); err != nil {
			return err
		}
	}
	http.SetCookie(w, &http.Cookie{Name: cookieName, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil, MaxAge: -1})
	w.Header().Set("Location", "/login")
	w.WriteHeader(http.StatusSeeOther)
	return nil
}
