// Package providertest runs an OpenID Connect provider on loopback, for tests of single sign-on.
package providertest

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Secret is the client secret that a Provider accepts.
const Secret = "client-secret"

// Claims are the claims of an ID token or of a user info response.
type Claims = map[string]any

// Options describes the provider and the one client that is registered with it.
type Options struct {
	// Path follows the server's URL in the issuer, such as "/realms/main".
	Path     string
	ClientID string
	// Redirect is the registered redirect URI. If it is empty, any is accepted.
	Redirect string
	// Scopes are advertised in the discovery document. A request for a scope that is not among
	// them, or that is in Denied, fails with invalid_scope.
	Scopes, Denied []string
}

// Provider signs in every visitor as the account that was last passed to SetAccount.
type Provider struct {
	*httptest.Server
	Issuer string

	t   testing.TB
	o   Options
	key *rsa.PrivateKey

	mu            sync.Mutex
	idToken, info Claims
	requests      map[string]url.Values // authorization requests by code
}

// signingKey returns the key of all providers, because generating one takes a tenth of a second.
var signingKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// New starts a provider, which stops when the test ends.
func New(t testing.TB, o Options) *Provider {
	t.Helper()
	key, err := signingKey()
	if err != nil {
		t.Fatal(err)
	}
	p := &Provider{t: t, o: o, key: key, requests: map[string]url.Values{}}
	routes := http.NewServeMux()
	routes.HandleFunc(o.Path+"/.well-known/openid-configuration", p.discovery)
	routes.HandleFunc("/authorize", p.authorize)
	routes.HandleFunc("/token", p.token)
	routes.HandleFunc("/userinfo", p.userInfo)
	routes.HandleFunc("/keys", p.keys)
	p.Server = httptest.NewUnstartedServer(routes)
	p.Issuer = "http://" + p.Listener.Addr().String() + o.Path
	p.Start()
	t.Cleanup(p.Close)
	return p
}

// SetAccount sets the claims of the ID token and of the user info for the next sign-ins.
func (p *Provider) SetAccount(idToken, info Claims) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idToken, p.info = maps.Clone(idToken), maps.Clone(info)
}

func (p *Provider) respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(body); err != nil {
		p.t.Error(err)
	}
}

func (p *Provider) discovery(w http.ResponseWriter, r *http.Request) {
	base := "http://" + r.Host
	p.respond(w, http.StatusOK, Claims{
		"issuer": p.Issuer, "authorization_endpoint": base + "/authorize", "token_endpoint": base + "/token",
		"userinfo_endpoint": base + "/userinfo", "jwks_uri": base + "/keys", "scopes_supported": p.o.Scopes,
	})
}

func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("client_id") != p.o.ClientID || (p.o.Redirect != "" && q.Get("redirect_uri") != p.o.Redirect) {
		http.Error(w, "unknown client or redirect URI", http.StatusBadRequest)
		return
	}
	back := url.Values{"state": {q.Get("state")}}
	invalid := func(scope string) bool {
		return !slices.Contains(p.o.Scopes, scope) || slices.Contains(p.o.Denied, scope)
	}
	if slices.ContainsFunc(strings.Fields(q.Get("scope")), invalid) {
		back.Set("error", "invalid_scope")
	} else {
		back.Set("code", rand.Text())
		p.mu.Lock()
		p.requests[back.Get("code")] = q
		p.mu.Unlock()
	}
	http.Redirect(w, r, q.Get("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	request := p.requests[r.FormValue("code")]
	proof := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	if _, secret, _ := r.BasicAuth(); request == nil || secret != Secret || encode(proof[:]) != request.Get("code_challenge") {
		p.respond(w, http.StatusBadRequest, Claims{"error": "invalid_grant"})
		return
	}
	claims := Claims{"iss": p.Issuer, "aud": p.o.ClientID, "exp": time.Now().Add(time.Hour).Unix(), "iat": time.Now().Unix(), "nonce": request.Get("nonce")}
	maps.Copy(claims, p.idToken)
	idToken, err := p.sign(claims)
	if err != nil {
		p.t.Error(err)
	}
	p.respond(w, http.StatusOK, Claims{"access_token": "opaque", "token_type": "Bearer", "id_token": idToken})
}

func (p *Provider) userInfo(w http.ResponseWriter, _ *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.respond(w, http.StatusOK, p.info)
}

func (p *Provider) keys(w http.ResponseWriter, _ *http.Request) {
	key := Claims{"kty": "RSA", "alg": "RS256", "use": "sig", "kid": "1", "n": encode(p.key.N.Bytes()), "e": encode(big.NewInt(int64(p.key.E)).Bytes())}
	p.respond(w, http.StatusOK, Claims{"keys": []Claims{key}})
}

// sign returns claims as a JSON Web Token.
func (p *Provider) sign(claims Claims) (string, error) {
	body, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}
	text := encode([]byte(`{"alg":"RS256","kid":"1"}`)) + "." + encode(body)
	sum := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(rand.Reader, p.key, crypto.SHA256, sum[:])
	return text + "." + encode(signature), err
}

func encode(data []byte) string { return base64.RawURLEncoding.EncodeToString(data) }
