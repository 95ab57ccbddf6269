package signin

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// providerSessionLife is shorter than the lifetime of other sessions, since a user's membership in
// the lab is checked with the provider only at sign-in.
const providerSessionLife = 7 * 24 * time.Hour

// triedCookie stores a pending sign-in while the browser is at the provider, so that any machine
// behind the same host name can complete it.
const (
	triedCookie = "cvlab_sign_in"
	triedLife   = 15 * time.Minute
)

// tried is a sign-in in progress.
type tried struct {
	State    string `json:"state"`
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"`
	Next     string `json:"next"`
	// Groups reports that the optional scope "groups" was requested.
	Groups bool `json:"groups,omitempty"`
}

// ToProvider redirects a browser to the identity provider.
func (s *Handlers) ToProvider(w http.ResponseWriter, r *http.Request) error {
	return s.toProvider(w, r, r.URL.Query().Get("next"), true)
}

// toProvider starts a sign-in. If groups is set, it requests that scope where a rule may need it.
func (s *Handlers) toProvider(w http.ResponseWriter, r *http.Request, next string, groups bool) error {
	t := tried{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Next: ownPath(next), Groups: groups}
	address, err := s.addressAtProvider(r, &t)
	if err != nil {
		return s.signInAgain(w, r, credential{Next: t.Next}, err)
	}
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	s.setTried(w, r, base64.RawURLEncoding.EncodeToString(text), triedLife)
	http.Redirect(w, r, address, http.StatusSeeOther)
	return nil
}

// addressAtProvider returns the URL that starts the sign-in t. It clears t.Groups if that scope is
// not requested.
func (s *Handlers) addressAtProvider(r *http.Request, t *tried) (string, error) {
	p := s.Cluster.State().View().IdentityProvider()
	if p == nil {
		return "", api.NewError(http.StatusNotFound, message.New("api.no_provider"))
	}
	ctx, err := contextFor(r.Context(), p)
	if err != nil {
		return "", providerFailed(err)
	}
	found, way, err := s.provider(ctx, r, p)
	if err != nil {
		return "", err
	}
	t.Groups = t.Groups && needsGroupsScope(p, found)
	if t.Groups {
		way.Scopes = append(way.Scopes, "groups")
	}
	return way.AuthCodeURL(t.State, oidc.Nonce(t.Nonce), oauth2.S256ChallengeOption(t.Verifier)), nil
}

// setTried sets triedCookie with SameSite=Lax, because the browser returns from another site.
func (s *Handlers) setTried(w http.ResponseWriter, r *http.Request, value string, life time.Duration) {
	http.SetCookie(w, &http.Cookie{Name: triedCookie, Value: value, Path: "/login", HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.TLS != nil, MaxAge: int(life.Seconds())})
}

// FromProvider signs in a browser that returns from the identity provider.
func (s *Handlers) FromProvider(w http.ResponseWriter, r *http.Request) error {
	var t tried
	if c, err := r.Cookie(triedCookie); err == nil {
		if text, err := base64.RawURLEncoding.DecodeString(c.Value); err == nil {
			_ = json.Unmarshal(text, &t) // a corrupt cookie has no state and is rejected below
		}
	}
	// Keycloak advertises every scope of the realm, but rejects those that this client lacks. A
	// mapper may send the groups anyway.
	if q := r.URL.Query(); t.Groups && q.Get("error") == "invalid_scope" && q.Get("state") == t.State {
		return s.toProvider(w, r, t.Next, false)
	}
	s.setTried(w, r, "", -time.Second)
	user, role, err := s.personFrom(w, r, t)
	if err == nil {
		_, err = s.startSession(w, r, session{user: user, role: role, from: fsm.FromProvider, ends: s.Cluster.Ends(providerSessionLife)})
	}
	if err != nil {
		return s.signInAgain(w, r, credential{Next: t.Next}, err)
	}
	// Browsers withhold the session cookie while following a cross-site redirect, so navigate from
	// an intermediate page instead.
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; base-uri 'none'")
	w.WriteHeader(http.StatusOK)
	// Fails only if the client has disconnected.
	_ = arrived().Execute(w, s.destination(t.Next, user))
	return nil
}

func arrived() *template.Template {
	return template.Must(template.New("arrived").Parse(`<!doctype html><title>cvlab</title><meta http-equiv="refresh" content="0;url={{.}}"><a href="{{.}}">cvlab</a>`))
}

// personFrom returns the user and role of a browser that returns from the provider.
func (s *Handlers) personFrom(w http.ResponseWriter, r *http.Request, t tried) (string, fsm.Role, error) {
	q := r.URL.Query()
	if t.State == "" || subtle.ConstantTimeCompare([]byte(t.State), []byte(q.Get("state"))) != 1 {
		return "", "", api.NewError(http.StatusBadRequest, message.New("api.provider_state"))
	}
	if problem := q.Get("error"); problem != "" {
		return "", "", api.NewError(http.StatusForbidden, message.New("api.provider_refused", "error", message.Clip(strings.TrimSpace(problem+" "+q.Get("error_description")), 300)))
	}
	if err := s.WaitUntilFresh(r.Context()); err != nil {
		return "", "", err
	}
	p := s.Cluster.State().View().IdentityProvider()
	if p == nil {
		return "", "", api.NewError(http.StatusNotFound, message.New("api.no_provider"))
	}
	ctx, err := contextFor(r.Context(), p)
	if err != nil {
		return "", "", providerFailed(err)
	}
	who, err := s.askProvider(ctx, r, p, t, q.Get("code"))
	if err != nil {
		return "", "", err
	}
	return s.userFor(w, r, p, who)
}

// known holds the provider's claims about an account.
type known struct {
	issuer, subject string
	name            string
	email           string // empty unless verified
	unverified      string // the address, if it is not verified
	groups          []string
	groupsOmitted   bool // Entra ID omits the groups of an account that has too many
}

func (k known) identity() string { return fsm.Identity(k.issuer, k.subject) }

// called returns the account's display name.
func (k known) called() string { return cmp.Or(k.email, k.unverified, k.name, k.subject) }

// as returns the addresses for which an administrator may have announced the account.
func (k known) as() []string {
	if k.email == "" {
		return nil
	}
	return []string{k.email}
}

// askProvider exchanges an authorization code for the provider's claims about the account.
func (s *Handlers) askProvider(ctx context.Context, r *http.Request, p *fsm.IdentityProvider, t tried, code string) (known, error) {
	provider, way, err := s.provider(ctx, r, p)
	if err != nil {
		return known{}, err
	}
	token, err := way.Exchange(ctx, code, oauth2.VerifierOption(t.Verifier))
	if err != nil {
		return known{}, providerFailed(err)
	}
	text, _ := token.Extra("id_token").(string)
	id, err := provider.VerifierContext(ctx, &oidc.Config{ClientID: p.ClientID}).Verify(ctx, text)
	if err != nil {
		return known{}, providerFailed(err)
	}
	if id.Nonce != t.Nonce {
		return known{}, api.NewError(http.StatusBadRequest, message.New("api.provider_state"))
	}
	if id.Subject == "" {
		return known{}, providerFailed(errors.New("the ID token has no subject"))
	}
	claims := map[string]any{}
	if err := id.Claims(&claims); err != nil {
		return known{}, providerFailed(err)
	}
	// Some providers return additional claims only from the user info endpoint.
	if provider.UserInfoEndpoint() != "" {
		if info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(token)); err == nil && info.Subject == id.Subject {
			more := map[string]any{}
			if info.Claims(&more) == nil {
				merge(claims, more)
			}
		}
	}
	return read(p, id, claims), nil
}

// merge adds the user info to the claims of an ID token. email_verified applies only to the address
// that it came with.
func merge(claims, info map[string]any) {
	own, _ := claims["email"].(string)
	if other, _ := info["email"].(string); own == "" {
		delete(claims, "email")
		delete(claims, "email_verified")
	} else if own != other {
		delete(info, "email_verified")
	}
	for key, value := range info {
		if _, present := claims[key]; !present {
			claims[key] = value
		}
	}
}

// read extracts the claims that cvlab uses.
func read(p *fsm.IdentityProvider, id *oidc.IDToken, claims map[string]any) known {
	k := known{issuer: id.Issuer, subject: id.Subject, groupsOmitted: claimAt(claims, "_claim_names", "groups") != nil}
	address, _ := claims["email"].(string)
	if p.TrustEmail || claims["email_verified"] == true || claims["email_verified"] == "true" {
		k.email = address
	} else {
		k.unverified = address
	}
	k.name, _ = claims[cmp.Or(p.Claim, "preferred_username")].(string)
	if k.name == "" && p.Claim == "" { // Google sends no user name
		k.name = address
	}
	for _, path := range [][]string{{"groups"}, {"roles"}, {"isMemberOf"}, {"realm_access", "roles"}, {"resource_access", p.ClientID, "roles"}} {
		value := claimAt(claims, path...)
		list, isList := value.([]any)
		if !isList { // some providers send a single group as a string
			list = []any{value}
		}
		for _, g := range list {
			if name, is := g.(string); is {
				k.groups = append(k.groups, strings.TrimPrefix(name, "/")) // Keycloak writes a path
			}
		}
	}
	return k
}

// claimAt returns a nested claim, or nil if it is absent.
func claimAt(claims map[string]any, path ...string) any {
	var value any = claims
	for _, key := range path {
		object, _ := value.(map[string]any)
		value = object[key]
	}
	return value
}
