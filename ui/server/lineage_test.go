package server

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// newEmptyLab returns a lab in which only root has a token.
func newEmptyLab(t *testing.T) *lab {
	t.Helper()
	l := newLab(t)
	l.setState(fsm.New())
	l.apply(&fsm.Found{Version: fsm.Newest, Cluster: "c1", Name: "vision", Node: fsm.Node{ID: nodeA, Name: "gpu1", CPUSlots: 4}})
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "id-root", Kind: fsm.AccessUser, User: "root", Role: fsm.Admin, Secret: signin.SecretOf(tokenAdmin)}})
	return l
}

func bearerOf(token api.NewToken) string { return "Authorization: Bearer " + token.Token }

// mint creates a token or login code with the credentials in header.
func (l *lab) mint(header, path, body string) api.NewToken {
	l.t.Helper()
	w := l.ask("POST", path, "", body, header)
	if w.Code != http.StatusCreated {
		l.t.Fatalf("POST %s %s: %d %s", path, body, w.Code, w.Body)
	}
	return decoded[api.NewToken](l.t, w)
}

const rootHeader = "Authorization: Bearer " + tokenAdmin

func TestNothingOutlivesTheTokenThatCreatedIt(t *testing.T) {
	l := newEmptyLab(t)
	const ownCode = `{"kind":"login","user":"kim","role":"admin","ttl":"48h"}`
	first := l.mint(rootHeader, "/api/tokens", `{"kind":"user","user":"kim","role":"admin","ttl":"1h"}`)
	child := l.mint(bearerOf(first), "/api/me/tokens", "")
	browser := cookieOf(t, l, `{"token":"`+first.Token+`"}`)
	linked := cookieOf(t, l, `{"code":"`+l.mint(bearerOf(child), "/api/tokens", ownCode).Token+`"}`)
	unspent := l.mint(browser, "/api/tokens", ownCode)
	derived := map[string]string{
		"child":                    bearerOf(child),
		"grandchild":               bearerOf(l.mint(bearerOf(child), "/api/me/tokens", "")),
		"administrator's route":    bearerOf(l.mint(bearerOf(first), "/api/tokens", `{"kind":"user","user":"kim","role":"member"}`)),
		"session":                  browser,
		"session of the child":     cookieOf(t, l, `{"token":"`+child.Token+`"}`),
		"token of the session":     bearerOf(l.mint(browser, "/api/me/tokens", "")),
		"session of a login code":  linked,
		"token after a login code": bearerOf(l.mint(linked, "/api/me/tokens", "")),
	}
	for name, header := range derived {
		if me := decoded[api.Me](t, l.ask("GET", "/api/me", "", "", header)); me.User != "kim" || me.Expires == nil || !me.Expires.Equal(*first.Expires) {
			t.Errorf("%s: %+v, want kim until %s", name, me, first.Expires)
		}
	}
	if !child.Expires.Equal(*first.Expires) || !unspent.Expires.Equal(*first.Expires) {
		t.Errorf("the responses promise %s and %s, want %s", child.Expires, unspent.Expires, first.Expires)
	}
	for _, path := range []string{"/api/tokens", "/api/me/tokens"} {
		parents := map[string]string{}
		for _, x := range decoded[api.TokensAnswer](t, l.ask("GET", path, first.Token, "")).Tokens {
			parents[x.ID] = x.Parent
		}
		if parents[child.ID] != first.ID || parents[first.ID] != "" {
			t.Errorf("%s lists the parents %v, want %s for %s", path, parents, first.ID, child.ID)
		}
	}
	colleague := l.mint(bearerOf(first), "/api/tokens", `{"kind":"user","user":"lee","role":"member"}`)

	said := decoded[api.MessageAnswer](t, l.ask("DELETE", "/api/tokens/"+first.ID, tokenAdmin, "")).Message
	if !strings.Contains(said, "signed out its browser sessions: 3") || !strings.Contains(said, child.ID) {
		t.Errorf("revoking says %q, want three sessions and %s", said, child.ID)
	}
	for name, header := range derived {
		if w := l.ask("GET", "/api/me", "", "", header); w.Code != http.StatusUnauthorized {
			t.Errorf("%s after the revocation: status %d", name, w.Code)
		}
	}
	for a := range l.state.View().AllAccess() {
		if a.User == "kim" {
			t.Errorf("the state still has the %s %s", a.Kind, a.ID)
		}
	}
	if me := decoded[api.Me](t, l.ask("GET", "/api/me", colleague.Token, "")); me.User != "lee" || me.Expires != nil {
		t.Errorf("a token created for somebody else: %+v, want lee, without an expiry", me)
	}
}

func TestTokensOfABrowserSignInKeepTheirLifetime(t *testing.T) {
	l := newEmptyLab(t)
	u := l.withUniversity(`{"who": "*", "role": "member"}`, "")
	l.patchUser("kim", `{"signs_in_as": "kim@uni.example"}`, http.StatusOK)
	u.claims = verified("1", "kim", "kim@uni.example")
	invitation := l.mint(rootHeader, "/api/tokens", `{"kind":"login","user":"dan","role":"member"}`)
	for name, cookie := range map[string]string{
		"invitation":  cookieOf(t, l, `{"code":"`+invitation.Token+`"}`),
		"node's link": cookieOf(t, l, `{"code":"`+strings.TrimPrefix(l.srv.LoginLink(), "/login?code=")+`"}`),
		"provider":    sessionCookie(u.visit(l, nil)),
	} {
		token := l.mint(cookie, "/api/me/tokens", "")
		l.ask("POST", "/logout", "", "", cookie)
		if w := l.ask("GET", "/api/me", "", "", cookie); w.Code != http.StatusUnauthorized {
			t.Errorf("%s: status %d after signing out", name, w.Code)
		}
		me := decoded[api.Me](t, l.ask("GET", "/api/me", token.Token, ""))
		if me.Expires == nil || me.Expires.Before(time.Now().Add(89*24*time.Hour)) {
			t.Errorf("%s: its token is %+v, want 90 days", name, me)
		}
	}
}

func TestOwnLinkGrantsNoMoreThanItsToken(t *testing.T) {
	l := newEmptyLab(t)
	for _, role := range []fsm.Role{fsm.Viewer, fsm.Member} {
		// The user's other token must not lend its role or its lifetime.
		l.mint(rootHeader, "/api/tokens", `{"kind":"user","user":"kim","role":"admin"}`)
		token := l.mint(rootHeader, "/api/tokens", `{"kind":"user","user":"kim","role":"`+string(role)+`","ttl":"5m"}`)
		link := l.mint(bearerOf(token), "/api/me/links", `{"user":"root","role":"admin","ttl":"48h"}`)
		unspent := l.mint(bearerOf(token), "/api/me/links", "")
		browser := cookieOf(t, l, `{"code":"`+link.Token+`"}`)
		child := bearerOf(l.mint(browser, "/api/me/tokens", ""))
		for _, header := range []string{browser, child} {
			me := decoded[api.Me](t, l.ask("GET", "/api/me", "", "", header))
			if me.User != "kim" || me.Role != role || me.Expires == nil || !me.Expires.Equal(*token.Expires) || !link.Expires.Equal(*token.Expires) {
				t.Errorf("%s: %+v by a link until %s, want kim until %s", role, me, link.Expires, token.Expires)
			}
		}
		refused := func(what string, want int, path, body string, headers ...string) {
			t.Helper()
			if w := l.ask("POST", path, "", body, headers...); w.Code != want {
				t.Errorf("%s, %s: status %d, want %d", role, what, w.Code, want)
			}
		}
		const asJSON = "Content-Type: application/json"
		refused("an administrator's route", http.StatusForbidden, "/api/tokens", `{"kind":"user","user":"kim","role":"admin"}`, browser)
		refused("a link for a session", http.StatusUnprocessableEntity, "/api/me/links", "", browser)
		refused("a code as a token", http.StatusUnauthorized, "/api/me/tokens", "", bearerOf(unspent))
		refused("a second use", http.StatusUnauthorized, "/login", `{"code":"`+link.Token+`"}`, asJSON)

		l.ask("DELETE", "/api/me/tokens/"+token.ID, token.Token, "")
		refused("the session after the revocation", http.StatusUnauthorized, "/api/me/tokens", "", browser)
		refused("its token after the revocation", http.StatusUnauthorized, "/api/me/tokens", "", child)
		refused("a link after the revocation", http.StatusUnauthorized, "/login", `{"code":"`+unspent.Token+`"}`, asJSON)
	}
}
