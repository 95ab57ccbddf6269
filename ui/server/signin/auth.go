package signin

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// cookieName is the cookie that carries a browser's session.
const cookieName = "cvlab_session"

// Token prefixes, so that users and secret scanners can recognize them.
const (
	userPrefix    = "cvu_"
	sessionPrefix = "cvs_"
	loginPrefix   = "cvl_"
)

// Handlers authenticates requests, and serves the routes for signing in and out.
type Handlers struct {
	*handler.Base
	NodeName string
	// Secrets stores the client secret for the identity provider. It is nil if no secrets are
	// stored.
	Secrets ClientSecrets
	links   *loginLinks
	failed  *failures
}

// ClientSecrets stores the secret with which the cluster authenticates to its identity provider.
type ClientSecrets interface {
	Seal(name fsm.SecretName, value string, only ...string) ([]fsm.SealedCopy, error)
	Value(name fsm.SecretName) (string, error)
}

// New returns Handlers with no recorded failures and no login links. secrets may be nil.
func New(base *handler.Base, nodeName string, secrets ClientSecrets) *Handlers {
	return &Handlers{Base: base, NodeName: nodeName, Secrets: secrets, links: newLoginLinks(), failed: newFailures()}
}

// NewLink returns a path that signs a browser in as the administrator. It works once, within 15
// minutes, and only on this node.
func (s *Handlers) NewLink() string { return "/login?code=" + s.links.create() }

// NewUserToken creates a token for a user. It returns the text, to be shown once, and the record to
// commit with fsm.Grant. If ends is zero, the token does not expire.
func NewUserToken(user string, role fsm.Role, ends time.Time) (text string, access fsm.Access) {
	return newAccess(fsm.AccessUser, userPrefix, user, role, ends)
}

func newAccess(kind fsm.AccessKind, prefix, user string, role fsm.Role, ends time.Time) (string, fsm.Access) {
	text := prefix + strings.ToLower(rand.Text()+rand.Text()) // 2 × 130 bits
	return text, fsm.Access{ID: strings.ToLower(rand.Text()[:10]), Kind: kind, User: user, Role: role, Secret: SecretOf(text), ExpiresAt: ends}
}

// SecretOf returns the hash that the state stores for a token. A single SHA-256 is enough: the text
// has 256 random bits, so it cannot be guessed, and a lookup by hash leaks nothing through timing.
func SecretOf(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

// Identified is middleware that identifies the caller. It rejects no request, since some routes are
// open; serve enforces roles.
func (s *Handlers) Identified(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c handler.Caller
		if !isProbe(r.URL.Path) {
			c = s.identify(r)
		}
		next.ServeHTTP(w, handler.WithCaller(r, c))
	})
}

// isProbe reports whether path is a health probe, which must not wait for the cluster.
func isProbe(path string) bool { return path == "/healthz" || path == "/readyz" }

func (s *Handlers) identify(r *http.Request) handler.Caller {
	for name := range r.URL.Query() {
		if SecretKey(name) && r.URL.Path != "/login" {
			return handler.Caller{Refused: api.NewError(http.StatusUnauthorized, message.New("api.token_in_url"), message.New("api.send_authorization"))}
		}
	}
	text, kind, refused := credentials(r)
	if refused != nil || text == "" {
		return handler.Caller{Refused: refused}
	}
	if kind == fsm.AccessUser && strings.HasPrefix(text, api.AttemptTokenPrefix) {
		return s.identifyAttempt(r, text)
	}
	if !s.isLocal(text) {
		if err := s.WaitUntilFresh(r.Context()); err != nil {
			return handler.Caller{Refused: err}
		}
	}
	if c := s.holder(text, kind); c.Access != nil {
		return c
	}
	if now, _ := s.Cluster.Freshness(); now == cluster.Stale {
		return handler.Caller{Refused: handler.NotReady(message.New("start.token"))}
	}
	if kind == fsm.AccessSession {
		// Do not count this as a failure. A browser sends an expired cookie with every request, and
		// must not lock itself out of signing in.
		return handler.Caller{Refused: api.NewError(http.StatusUnauthorized, message.New("api.session_ended"), message.New("api.sign_in_again"))}
	}
	// It may just have been created on another node.
	if strings.HasPrefix(text, userPrefix) && !s.failed.refuses(AddressOf(r)) {
		if err := s.CatchUpWithLeader(r.Context()); err != nil {
			return handler.Caller{Refused: err}
		}
		if c := s.holder(text, kind); c.Access != nil {
			return c
		}
	}
	return handler.Caller{Refused: s.rejectToken(r, text, message.New("api.token_unknown"))}
}

// rejectToken counts a failure and returns its error. The reason is unknown, unless the token has
// expired; only a holder of the secret can learn that.
func (s *Handlers) rejectToken(r *http.Request, text string, unknown message.Message) *api.Error {
	e := s.failed.add(AddressOf(r), unknown)
	a := s.Cluster.State().View().AccessBySecret(SecretOf(text))
	if e.Status != http.StatusUnauthorized || a == nil || a.Kind != fsm.AccessUser || !a.Expired(s.Cluster.Now()) {
		return e
	}
	expired := message.New("api.token_expired_at", "user", a.User, "time", a.ExpiresAt.UTC().Format("2006-01-02 15:04"))
	return api.NewError(http.StatusUnauthorized, expired, message.New("api.token_renew", "user", cmdline.ShellWord(a.User)))
}

// credentials returns the token text and its expected kind. An Authorization header takes
// precedence over the cookie.
func credentials(r *http.Request) (string, fsm.AccessKind, *api.Error) {
	if header := r.Header.Get("Authorization"); header != "" {
		scheme, text, _ := strings.Cut(header, " ")
		if !strings.EqualFold(scheme, "Bearer") || strings.TrimSpace(text) == "" {
			return "", "", api.NewError(http.StatusUnauthorized, message.New("api.authorization_invalid"))
		}
		return strings.TrimSpace(text), fsm.AccessUser, nil
	}
	cookie, err := r.Cookie(cookieName)
	if err != nil {
		return "", "", nil
	}
	return cookie.Value, fsm.AccessSession, nil
}

// holder returns the holder of a currently valid token, or the zero Caller.
func (s *Handlers) holder(text string, kind fsm.AccessKind) handler.Caller {
	view := s.Cluster.State().View()
	a := view.AccessBySecret(SecretOf(text))
	if a == nil && s.isLocal(text) {
		a = s.Local
	}
	if a == nil || a.Kind != kind || a.Expired(s.Cluster.Now()) || view.Orphaned(a) {
		return handler.Caller{}
	}
	return handler.Caller{User: a.User, Role: a.Role, Access: a}
}

// isLocal reports whether text is the token of local programs.
func (s *Handlers) isLocal(text string) bool {
	return s.Local != nil && subtle.ConstantTimeCompare(s.Local.Secret, SecretOf(text)) == 1
}

// Allowed returns an error unless the caller has the needed role.
func (s *Handlers) Allowed(need fsm.Role, r *http.Request) error {
	c := handler.CallerOf(r)
	switch {
	case need == Anyone:
		return nil
	case c.Refused != nil:
		return c.Refused
	case c.Access == nil:
		return api.NewError(http.StatusUnauthorized, message.New("api.sign_in_first"), message.New("api.how_to_sign_in"))
	case !c.Role.Allows(need):
		return api.NewError(http.StatusForbidden, message.New("api.role_too_low", "role", message.Word(c.Role), "needed", message.Word(need)), message.New("api.ask_for_role"))
	}
	return nil
}

// SecretKey reports whether name is a query parameter commonly used for secrets, which do not
// belong in a URL.
func SecretKey(name string) bool {
	switch strings.ToLower(name) {
	case "token", "access_token", "api_key", "apikey", "code", "auth", "password", "secret", "bearer":
		return true
	}
	return false
}

// AddressOf returns the remote address of a request, without the port.
func AddressOf(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}

// Anyone is the role of the few open routes, which reveal nothing about the lab.
const Anyone fsm.Role = ""
