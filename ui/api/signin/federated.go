package signin

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"html/template"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// fromProvider is the origin of sessions that were made with an account of the identity provider. They end sooner than others, since the
// provider is asked only at sign-in whether a person still belongs to the lab.
const (
	fromProvider        = "provider"
	providerSessionLife = 7 * 24 * time.Hour
)

// triedCookie remembers a sign-in while the browser is at the provider. So any machine of that name can finish it.
const (
	triedCookie = "cvlab_sign_in"
	triedLife   = 15 * time.Minute
)

// tried is a sign-in that has begun.
type tried struct {
	State    string `json:"state"`
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"`
	Next     string `json:"next"`
}

// ToProvider sends a browser to the identity provider.
func (s *Handlers) ToProvider(w http.ResponseWriter, r *http.Request) error {
	t := tried{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Next: ownPath(r.URL.Query().Get("next"))}
	address, err := s.addressAtProvider(r, t)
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

func (s *Handlers) addressAtProvider(r *http.Request, t tried) (string, error) {
	p := s.Cluster.State().View().IdentityProvider()
	if p == nil {
		return "", api.NewError(http.StatusNotFound, message.New("api.no_provider"))
	}
	ctx, err := contextFor(r.Context(), p)
	if err != nil {
		return "", providerFailed(err)
	}
	_, way, err := s.provider(ctx, r, p)
	if err != nil {
		return "", err
	}
	return way.AuthCodeURL(t.State, oidc.Nonce(t.Nonce), oauth2.S256ChallengeOption(t.Verifier)), nil
}

// setTried is Lax: the browser comes back from another site.
func (s *Handlers) setTried(w http.ResponseWriter, r *http.Request, value string, life time.Duration) {
	http.SetCookie(w, &http.Cookie{Name: triedCookie, Value: value, Path: "/login", HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.TLS != nil, MaxAge: int(life.Seconds())})
}

// FromProvider signs a browser in that comes back from the identity provider.
func (s *Handlers) FromProvider(w http.ResponseWriter, r *http.Request) error {
	var t tried
	if c, err := r.Cookie(triedCookie); err == nil {
		if text, err := base64.RawURLEncoding.DecodeString(c.Value); err == nil {
			_ = json.Unmarshal(text, &t) // what is not whole has no state, and is refused below
		}
	}
	s.setTried(w, r, "", -time.Second)
	user, role, err := s.personFrom(w, r, t)
	if err == nil {
		_, err = s.startSession(w, r, session{user: user, role: role, from: fromProvider, ends: s.Cluster.Ends(providerSessionLife)})
	}
	if err != nil {
		return s.signInAgain(w, r, credential{Next: t.Next}, err)
	}
	// Browsers withhold the session's cookie while they follow another site's redirect, so the page is opened by this one.
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; base-uri 'none'")
	w.WriteHeader(http.StatusOK)
	_ = arrived().Execute(w, s.destination(t.Next, user)) // the reader is gone; nobody is left to be told
	return nil
}

func arrived() *template.Template {
	return template.Must(template.New("arrived").Parse(`<!doctype html><title>cvlab</title><meta http-equiv="refresh" content="0;url={{.}}"><a href="{{.}}">cvlab</a>`))
}

// personFrom finds out who comes back, and what they may do.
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
	role := who.admitted(p)
	if role == "" {
		return "", "", api.NewError(http.StatusForbidden, message.New("api.not_admitted", "account", who.called()), message.New("api.ask_admission"))
	}
	name, err := s.nameFor(w, r, who)
	return name, role, err
}

// known is what the provider says of a person.
type known struct {
	subject string // with the issuer: another provider may have the same number
	name    string
	email   string // "" if it may be somebody else's
	groups  []string
}

// called is how people recognise the account.
func (k known) called() string {
	if k.email != "" {
		return k.email
	}
	return k.name
}

func (k known) as() []string {
	return slices.DeleteFunc([]string{k.email, k.name}, func(name string) bool { return name == "" })
}

// askProvider exchanges the code of a browser for what the provider says of its person.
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
	claims := map[string]any{}
	if err := id.Claims(&claims); err != nil {
		return known{}, providerFailed(err)
	}
	// Some providers tell more of a person only when they are asked again.
	if provider.UserInfoEndpoint() != "" {
		if info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(token)); err == nil && info.Subject == id.Subject {
			more := map[string]any{}
			if info.Claims(&more) == nil {
				for key, value := range more {
					if _, told := claims[key]; !told {
						claims[key] = value
					}
				}
			}
		}
	}
	return read(p, id, claims), nil
}

func read(p *fsm.IdentityProvider, id *oidc.IDToken, claims map[string]any) known {
	k := known{subject: id.Issuer + " " + id.Subject}
	claim := p.Claim
	if claim == "" {
		claim = "preferred_username"
	}
	k.name, _ = claims[claim].(string)
	if address, is := claims["email"].(string); is && (p.TrustEmail || claims["email_verified"] == true || claims["email_verified"] == "true") {
		k.email = address
	}
	for _, key := range []string{"groups", "roles"} {
		list, _ := claims[key].([]any)
		for _, g := range list {
			if name, is := g.(string); is {
				k.groups = append(k.groups, strings.TrimPrefix(name, "/")) // Keycloak writes a path
			}
		}
	}
	return k
}

// admitted gives the role of the first rule that fits, "" for none.
func (k known) admitted(p *fsm.IdentityProvider) fsm.Role {
	for _, a := range p.Admit {
		group, isGroup := strings.CutPrefix(a.Who, "group:")
		domain, isDomain := strings.CutPrefix(a.Who, "@")
		_, own, _ := strings.Cut(k.email, "@")
		switch {
		case a.Who == "*",
			isGroup && slices.Contains(k.groups, group),
			isDomain && own != "" && strings.EqualFold(own, domain),
			!isGroup && !isDomain && (strings.EqualFold(a.Who, k.name) || k.email != "" && strings.EqualFold(a.Who, k.email)):
			return a.Role
		}
	}
	return ""
}

// usual are names that Unix takes for people.
var usual = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z_][a-z0-9_.-]{0,31}$`) })

// nameFor gives the person's name in this lab. It is the one that the account has had before, or that an administrator has announced, or a new one.
func (s *Handlers) nameFor(w http.ResponseWriter, r *http.Request, k known) (string, error) {
	view := s.Cluster.State().View()
	p := view.PersonOf(k.subject)
	returns := p != nil // the account has a name here already
	if !returns {
		p = view.PersonAnnounced(k.as())
	}
	if p != nil && p.Blocked {
		return "", api.NewError(http.StatusForbidden, message.New("api.user_blocked", "user", p.Name), message.New("api.ask_unblock", "user", p.Name))
	}
	if returns {
		return p.Name, nil
	}
	name, _, _ := strings.Cut(strings.ToLower(k.name), "@")
	if p != nil {
		name = p.Name
	} else if !usual().MatchString(name) || name == adminUser || !account.ValidName(name) || name == "root" {
		return "", api.NewError(http.StatusForbidden, message.New("api.name_unusable", "name", message.Clip(k.name, 64)), message.New("api.announce", "account", k.called()))
	}
	_, err := s.Propose(w, r, fsm.Entry{By: name, At: time.Now(), Command: &fsm.SignIn{Name: name, Subject: k.subject, As: k.as()}})
	return name, err
}
