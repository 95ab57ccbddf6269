package signin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// callbackPath is the path to which the identity provider redirects browsers.
const callbackPath = "/login/callback"

// Provider serves the identity provider configuration to an administrator.
func (s *Handlers) Provider(w http.ResponseWriter, r *http.Request) error {
	p := s.Cluster.State().View().IdentityProvider()
	if p == nil {
		return handler.Answer(w, http.StatusOK, api.IdentityProvider{Admit: []api.Admission{}, Redirects: s.redirects(r, "")})
	}
	out := api.IdentityProvider{
		Issuer: p.Issuer, ClientID: p.ClientID, Title: p.Title, Claim: p.Claim, Address: p.Address, TrustEmail: p.TrustEmail, Authorities: p.Authorities,
		Admit: []api.Admission{}, Redirects: s.redirects(r, p.Address),
	}
	for _, a := range p.Admit {
		out.Admit = append(out.Admit, api.Admission(a))
	}
	return handler.Answer(w, http.StatusOK, out)
}

// redirects returns the possible redirect URLs: that of a proxy, or else one per machine.
func (s *Handlers) redirects(r *http.Request, address string) []string {
	if address != "" {
		return []string{strings.TrimRight(address, "/") + callbackPath}
	}
	all := []string{ownAddress(r, "") + callbackPath}
	for n := range s.Cluster.State().View().Nodes() {
		if _, port, err := net.SplitHostPort(n.HTTP); err == nil && !n.Removed && !n.NoUI {
			all = append(all, "https://"+net.JoinHostPort(n.Name, port)+callbackPath)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// ownAddress returns the URL of the web UI as the browser sees it.
func ownAddress(r *http.Request, proxy string) string {
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	if proxy != "" {
		return strings.TrimRight(proxy, "/")
	}
	return scheme + r.Host
}

// SetProvider configures the identity provider after checking that it responds correctly.
func (s *Handlers) SetProvider(w http.ResponseWriter, r *http.Request, q api.IdentityProvider) error {
	p, err := providerOf(q)
	if err != nil {
		return err
	}
	ctx, err := contextFor(r.Context(), &p)
	if err == nil {
		_, err = oidc.NewProvider(ctx, p.Issuer)
	}
	if err != nil && strings.Contains(err.Error(), "{tenantid}") { // Entra ID's "common" endpoint
		return api.NewError(http.StatusBadGateway, message.New("api.provider_failed", "error", message.Clip(err.Error(), 300)), message.New("api.provider_multitenant"))
	}
	if err != nil {
		return providerFailed(err)
	}
	if handler.Flag(r, "dry_run") {
		return handler.Done(w, message.New("api.provider_answers", "provider", p.Issuer))
	}
	if q.ClientSecret != "" {
		if s.Secrets == nil {
			return handler.Unavailable(message.New("api.no_secrets"))
		}
		copies, err := s.Secrets.Seal(fsm.ClientSecret(), q.ClientSecret)
		if err != nil {
			return err
		}
		// Omit the request's idempotency key, which belongs to the second change.
		if _, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: &fsm.SetSecret{Secret: fsm.ClientSecret(), Copies: copies}}); err != nil {
			return err
		}
	}
	said := []message.Message{message.New("api.provider_set", "provider", p.Issuer)}
	if users := usersLosingRules(s.Cluster.State().View(), &p); len(users) > 0 {
		said = append(said, message.New("api.provider_rules_dropped", "users", users))
	}
	if _, err := s.Commit(w, r, &fsm.SetIdentityProvider{Provider: &p}); err != nil {
		return err
	}
	return handler.Done(w, message.All(said))
}

// providerOf validates a request and returns the record to store.
func providerOf(q api.IdentityProvider) (fsm.IdentityProvider, error) {
	p := fsm.IdentityProvider{
		Issuer: withScheme(q.Issuer), ClientID: strings.TrimSpace(q.ClientID), Title: q.Title, Claim: strings.TrimSpace(q.Claim),
		Address: withScheme(q.Address), TrustEmail: q.TrustEmail, Authorities: q.Authorities,
	}
	u, err := url.Parse(p.Address)
	isWeb := err == nil && (u.Scheme == "https" || u.Scheme == "http")
	if p.Address != "" && (!isWeb || u.Host == "" || strings.Trim(u.RequestURI(), "/") != "") {
		return p, api.NewError(http.StatusUnprocessableEntity, message.New("api.address_invalid"))
	}
	for _, a := range q.Admit {
		rule := fsm.Admission{Who: strings.TrimSpace(a.Who), Role: fsm.Role(strings.ToLower(strings.TrimSpace(string(a.Role))))}
		if rule.Who == "" || !rule.Role.Valid() {
			return p, api.NewError(http.StatusUnprocessableEntity, message.New("state.admission_invalid", "who", message.Clip(rule.Who, 100)))
		}
		p.Admit = append(p.Admit, rule)
	}
	return p, handler.CheckText("title", q.Title, api.MaxName)
}

// withScheme completes a bare host name to an HTTPS URL.
func withScheme(address string) string {
	address = strings.TrimSpace(address)
	if address != "" && !strings.Contains(address, "://") {
		return "https://" + address
	}
	return address
}

// usersLosingRules returns the users who have an admission rule of their own in v, but not in next.
func usersLosingRules(v fsm.View, next *fsm.IdentityProvider) (users []string) {
	for p := range v.People() {
		if !p.Removed && ownRule(v.IdentityProvider(), p.Name) != "" && ownRule(next, p.Name) == "" {
			users = append(users, p.Name)
		}
	}
	return users
}

// RemoveProvider disables sign-in through the identity provider.
func (s *Handlers) RemoveProvider(w http.ResponseWriter, r *http.Request) error {
	if s.Cluster.State().View().Secret(fsm.ClientSecret()) != nil {
		if _, err := s.Propose(w, r, fsm.Entry{By: handler.CallerOf(r).User, At: time.Now(), Command: &fsm.RemoveSecret{Secret: fsm.ClientSecret()}}); err != nil {
			return err
		}
	}
	if _, err := s.Commit(w, r, &fsm.SetIdentityProvider{}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.provider_removed"))
}

func providerFailed(err error) error {
	return api.NewError(http.StatusBadGateway, message.New("api.provider_failed", "error", message.Clip(err.Error(), 300)), message.New("api.provider_hint"))
}

var errPlainIssuer = errors.New("the issuer URL must start with https://")

// contextFor returns the context for requests to the provider. They require TLS except on loopback,
// trust the configured certificate authorities, and have a timeout.
func contextFor(ctx context.Context, p *fsm.IdentityProvider) (context.Context, error) {
	u, err := url.Parse(p.Issuer)
	if err != nil {
		return nil, fmt.Errorf("parse the issuer URL: %w", err)
	}
	if ip := net.ParseIP(u.Hostname()); u.Scheme != "https" && (ip == nil || !ip.IsLoopback()) {
		return nil, errPlainIssuer
	}
	known, err := x509.SystemCertPool()
	if err != nil {
		known = x509.NewCertPool()
	}
	if p.Authorities != "" && !known.AppendCertsFromPEM([]byte(p.Authorities)) {
		return nil, errors.New("the certificate authorities are not valid PEM certificates")
	}
	return oidc.ClientContext(ctx, &http.Client{Timeout: 8 * time.Second, Transport: small{&http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSHandshakeTimeout: 5 * time.Second,
		DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext, TLSClientConfig: &tls.Config{RootCAs: known, MinVersion: tls.VersionTLS12},
	}}}), nil
}

// small limits the size of the provider's responses.
type small struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t small) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, 1<<20), resp.Body}
	}
	return resp, err
}

// provider returns the identity provider's discovered metadata and the cluster's OAuth2
// configuration for it.
func (s *Handlers) provider(ctx context.Context, r *http.Request, p *fsm.IdentityProvider) (*oidc.Provider, *oauth2.Config, error) {
	found, err := oidc.NewProvider(ctx, p.Issuer)
	if err != nil {
		return nil, nil, providerFailed(err)
	}
	secret := ""
	if s.Secrets != nil {
		if secret, err = s.Secrets.Value(fsm.ClientSecret()); err != nil {
			return nil, nil, api.NewError(http.StatusServiceUnavailable, message.New("api.provider_secret"), message.New("api.provider_secret_hint"))
		}
	}
	scopes := []string{oidc.ScopeOpenID, "profile", "email"}
	return found, &oauth2.Config{ClientID: p.ClientID, ClientSecret: secret, Endpoint: found.Endpoint(), RedirectURL: ownAddress(r, p.Address) + callbackPath, Scopes: scopes}, nil
}

// needsGroupsScope reports whether a rule admits a group and the provider offers the scope
// "groups".
func needsGroupsScope(p *fsm.IdentityProvider, found *oidc.Provider) bool {
	var offers struct {
		Scopes []string `json:"scopes_supported"`
	}
	return slices.ContainsFunc(p.Admit, isGroupRule) && found.Claims(&offers) == nil && slices.Contains(offers.Scopes, "groups")
}

func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return u.Host
	}
	return address
}
