package server

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin/providertest"
)

// university is an identity provider on loopback. It signs in every visitor with the configured
// claims.
type university struct {
	*providertest.Provider
	t      testing.TB
	claims map[string]any // of the user at the browser
	info   map[string]any // the response of the user info endpoint
}

func newUniversity(t testing.TB) *university {
	return &university{t: t, Provider: providertest.New(t, providertest.Options{ClientID: "cvlab", Scopes: []string{"openid", "profile", "email", "groups"}})}
}

// visit follows the redirects to the provider and back, as a browser would, and returns the final
// response.
func (u *university) visit(l *lab, change func(back url.Values)) *httptest.ResponseRecorder {
	u.t.Helper()
	w := l.ask("GET", "/login/provider?next=/queue", "", "")
	there, err := url.Parse(w.Header().Get("Location"))
	if err != nil || w.Code != http.StatusSeeOther || !strings.HasPrefix(there.String(), u.URL+"/authorize") {
		u.t.Fatalf("to the provider: %d, %q, %v: %s", w.Code, there, err, w.Body)
	}
	u.SetAccount(u.claims, u.info)
	authorized := httptest.NewRecorder()
	u.Config.Handler.ServeHTTP(authorized, httptest.NewRequest("GET", there.String(), nil))
	to, err := url.Parse(authorized.Header().Get("Location"))
	if err != nil || to.Path != "/login/callback" {
		u.t.Fatalf("the provider is told to send people to %q: %v", to, err)
	}
	cookie, _, _ := strings.Cut(w.Header().Get("Set-Cookie"), ";")
	back := to.Query()
	if change != nil {
		change(back)
	}
	return l.ask("GET", "/login/callback?"+back.Encode(), "", "", "Cookie: "+cookie)
}

// signedIn returns the user that a browser is signed in as after a visit.
func signedIn(t testing.TB, l *lab, w *httptest.ResponseRecorder) api.Me {
	t.Helper()
	for _, c := range w.Result().Cookies() {
		if c.Name == "cvlab_session" {
			return decoded[api.Me](t, l.ask("GET", "/api/me", "", "", "Cookie: "+c.Name+"="+c.Value))
		}
	}
	t.Errorf("nobody is signed in: %d %s", w.Code, w.Body)
	return api.Me{}
}

func TestPeopleSignInAtTheirUniversity(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Secrets = sealer })
	u := newUniversity(t)
	if w := l.ask("GET", "/login", "", ""); strings.Contains(w.Body.String(), "/login/provider") {
		t.Error("the sign-in page offers a provider, and none is set")
	}
	set := func(token, issuer string) *httptest.ResponseRecorder {
		return l.ask("POST", "/api/cluster/identity-provider", token, `{"issuer": "`+issuer+`", "client_id": "cvlab", "client_secret": "client-secret", "title": "Uni",
			"admit": [{"who": "group:admins", "role": "admin"}, {"who": "@uni.example", "role": "member"}, {"who": "guest", "role": "viewer"}]}`)
	}
	if w := set(tokenAna, u.URL); w.Code != 403 {
		t.Errorf("a member sets the provider: %d", w.Code)
	}
	if w := set(tokenAdmin, u.URL+"/wrong"); w.Code != 502 {
		t.Errorf("a provider that does not answer: %d %s", w.Code, w.Body)
	}
	if w := set(tokenAdmin, "http://login.uni.example"); w.Code != 502 || !strings.Contains(w.Body.String(), "https://") {
		t.Errorf("a provider without encryption: %d %s", w.Code, w.Body)
	}
	if w := set(tokenAdmin, u.URL); w.Code != 200 {
		t.Fatalf("set the provider: %d %s", w.Code, w.Body)
	}
	if w := l.ask("GET", "/api/cluster/identity-provider", tokenAdmin, ""); strings.Contains(w.Body.String(), "client-secret") {
		t.Errorf("the secret is told: %s", w.Body)
	}
	if w := l.ask("GET", "/login", "", ""); !strings.Contains(w.Body.String(), "Sign in with Uni") {
		t.Error("the sign-in page does not offer the provider")
	}

	// A new user signs in, and stays the same user after a name change at the provider.
	u.claims = map[string]any{"sub": "17", "preferred_username": "Chris@uni.example", "email": "chris@uni.example", "email_verified": true}
	w := u.visit(l, nil)
	if me := signedIn(t, l, w); me.User != "chris" || me.Role != fsm.Member || !strings.Contains(w.Body.String(), "/queue") {
		t.Errorf("signed in as %+v: %s", me, w.Body)
	}
	u.claims["preferred_username"] = "christine"
	u.claims["groups"] = []string{"admins"}
	if me := signedIn(t, l, u.visit(l, nil)); me.User != "chris" || me.Role != fsm.Admin {
		t.Errorf("after a new name and group: %+v", me)
	}

	// The user creates a CLI token, which grants no more than their own permissions.
	cookie, _, _ := strings.Cut(w.Header().Get("Set-Cookie"), ";")
	for _, c := range w.Result().Cookies() {
		if c.Name == "cvlab_session" {
			cookie = c.Name + "=" + c.Value
		}
	}
	own := decoded[api.NewToken](t, l.ask("POST", "/api/me/tokens", "", "", "Cookie: "+cookie))
	if me := decoded[api.Me](t, l.ask("GET", "/api/me", own.Token, "")); me.User != "chris" || me.Role != fsm.Member {
		t.Errorf("the own token is %+v's", me)
	}
	if w := l.ask("DELETE", "/api/me/tokens/"+own.ID, tokenAna, ""); w.Code != 404 {
		t.Errorf("ana revokes chris's token: %d", w.Code)
	}
	if w := l.ask("DELETE", "/api/me/tokens/"+own.ID, own.Token, ""); w.Code != 200 {
		t.Errorf("chris revokes it: %d %s", w.Code, w.Body)
	}

	refused := func(what, want string, change func(url.Values)) {
		t.Helper()
		if w := u.visit(l, change); w.Code < 400 || !strings.Contains(w.Body.String(), want) || strings.Contains(w.Header().Get("Set-Cookie"), "cvs_") {
			t.Errorf("%s: %d, want %q: %s", what, w.Code, want, w.Body)
		}
	}
	refused("another browser's sign-in", "sign in again", func(back url.Values) { back.Set("state", "x") })
	refused("a code that is not known", "invalid_grant", func(back url.Values) { back.Set("code", "x") })

	// ana already has a token here, so the provider's ana maps to her only after an administrator
	// allows it.
	u.claims = map[string]any{"sub": "18", "preferred_username": "ana", "email": "ana@uni.example", "email_verified": true}
	refused("somebody else's name", "cvlab user sign-in ana ana@uni.example", nil)
	if w := l.ask("PATCH", "/api/users/ana", tokenAdmin, `{"signs_in_as": "ana@uni.example"}`); w.Code != 200 {
		t.Fatalf("announce ana: %d %s", w.Code, w.Body)
	}
	if me := signedIn(t, l, u.visit(l, nil)); me.User != "ana" || me.Role != fsm.Member {
		t.Errorf("announced: %+v", me)
	}

	// An unverified address is ignored, root is not a valid user name, and a removed user cannot
	// sign in.
	u.claims = map[string]any{"sub": "19", "preferred_username": "eve", "email": "eve@uni.example"}
	refused("an address that is not verified", "not allowed to sign in", nil)
	u.claims = map[string]any{"sub": "20", "preferred_username": "root", "email": "root@uni.example", "email_verified": true}
	refused("root", "cannot be used", nil)
	if w := l.ask("DELETE", "/api/users/chris", tokenAdmin, ""); w.Code != 200 {
		t.Fatalf("remove chris: %d %s", w.Code, w.Body)
	}
	u.claims = map[string]any{"sub": "17", "preferred_username": "chris", "email": "chris@uni.example", "email_verified": true}
	refused("a removed person", "cvlab user unblock chris", nil)
	if w := l.ask("PATCH", "/api/users/chris", tokenAdmin, `{"signs_in_as": "chris@uni.example"}`); w.Code != 200 {
		t.Fatalf("announce chris: %d %s", w.Code, w.Body)
	}
	refused("a removed person whose account was announced anew", "cvlab user unblock chris", nil)
	if w := l.ask("PATCH", "/api/users/chris", tokenAdmin, `{"blocked": false}`); w.Code != 200 {
		t.Fatalf("unblock chris: %d %s", w.Code, w.Body)
	}
	if me := signedIn(t, l, u.visit(l, nil)); me.User != "chris" {
		t.Errorf("unblocked: %+v", me)
	}

	// When the provider is down, tokens still work and the sign-in page shows the error.
	u.Close()
	if w := l.ask("GET", "/login/provider", "", ""); w.Code != 502 || !strings.Contains(w.Body.String(), `name="token"`) {
		t.Errorf("without the provider: %d %s", w.Code, w.Body)
	}
}
