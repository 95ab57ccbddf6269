package server

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// withUniversity configures a new identity provider with admission rules and additional JSON
// fields.
func (l *lab) withUniversity(rules, fields string) *university {
	l.t.Helper()
	l.restart(func(o *Options) { o.Secrets = sealer })
	u := newUniversity(l.t)
	body := `{"issuer": "` + u.URL + `", "client_id": "cvlab", "client_secret": "client-secret", ` + fields + `"admit": [` + rules + `]}`
	if w := l.ask("POST", "/api/cluster/identity-provider", tokenAdmin, body); w.Code != http.StatusOK {
		l.t.Fatalf("set the provider: %d %s", w.Code, w.Body)
	}
	return u
}

func (l *lab) patchUser(name, body string, want int) {
	l.t.Helper()
	if w := l.ask("PATCH", "/api/users/"+name, tokenAdmin, body); w.Code != want {
		l.t.Fatalf("PATCH %s %s: status %d, want %d: %s", name, body, w.Code, want, w.Body)
	}
}

func (l *lab) listedUser(token, name string) api.User {
	l.t.Helper()
	for _, u := range decoded[api.UsersAnswer](l.t, l.ask("GET", "/api/users", token, "")).Users {
		if u.Name == name {
			return u
		}
	}
	l.t.Fatalf("%s is not in the list of users", name)
	return api.User{}
}

func verified(subject, name, email string) map[string]any {
	return map[string]any{"sub": subject, "preferred_username": name, "email": email, "email_verified": true}
}

func unverified(subject, name, email string) map[string]any {
	return map[string]any{"sub": subject, "preferred_username": name, "email": email, "email_verified": false}
}

// sessionCookie returns the request header for the session that a response has started, or "".
func sessionCookie(w *httptest.ResponseRecorder) string {
	for _, c := range w.Result().Cookies() {
		if c.Name == "cvlab_session" {
			return "Cookie: " + c.Name + "=" + c.Value
		}
	}
	return ""
}

// admits checks the user and role that an account signs in as, and returns the header for its
// session.
func (u *university) admits(l *lab, claims map[string]any, user string, role fsm.Role) string {
	u.t.Helper()
	u.claims = claims
	w := u.visit(l, nil)
	if me := signedIn(u.t, l, w); me.User != user || me.Role != role {
		u.t.Errorf("%v signs in as %s (%s), want %s (%s)", claims, me.User, me.Role, user, role)
	}
	return sessionCookie(w)
}

// refuses checks that an account gets no session, and that the page contains want.
func (u *university) refuses(l *lab, claims map[string]any, want string) {
	u.t.Helper()
	u.claims = claims
	if w := u.visit(l, nil); w.Code < 400 || sessionCookie(w) != "" || !strings.Contains(w.Body.String(), want) {
		u.t.Errorf("%v: status %d, want a refusal with %q: %s", claims, w.Code, want, w.Body)
	}
}

func TestOnlyVerifiedAddressesMatchAdmissionRules(t *testing.T) {
	l := newLab(t)
	const rules = `{"who": "kate@uni.example", "role": "admin"}, {"who": "dean", "role": "admin"}, {"who": "@uni.example", "role": "member"}`
	u := l.withUniversity(rules, "")
	u.refuses(l, unverified("1", "kate@uni.example", "eve@other.example"), "not allowed")
	u.refuses(l, verified("1", "kate@uni.example", "eve@other.example"), "not allowed")
	u.refuses(l, unverified("1", "eve", "kate@uni.example"), "--trust-email")
	u.admits(l, verified("1", "eve", "\u212aate@uni.example"), "eve", fsm.Member)
	u.admits(l, verified("2", "k", "Kate@Uni.example"), "k", fsm.Admin)

	// A rule with a name applies to the user of that name. Claiming the name grants neither the
	// role nor the name.
	u.refuses(l, verified("3", "dean", "tim@other.example"), "cvlab user sign-in dean tim@other.example")
	u.refuses(l, verified("3", "dean", "tim@uni.example"), "already taken")
	u.admits(l, verified("1", "dean", "eve@uni.example"), "eve", fsm.Member)
	l.patchUser("dean", `{"signs_in_as": "dean@other.example"}`, http.StatusOK)
	u.admits(l, verified("4", "d", "dean@other.example"), "dean", fsm.Admin)

	// The user info verifies only its own address.
	u.info = verified("5", "tim", "tim@other.example")
	u.refuses(l, map[string]any{"sub": "5", "email": "kate@uni.example"}, "not allowed")
	u.info = map[string]any{"sub": "5", "email": "kate@uni.example"}
	u.refuses(l, map[string]any{"sub": "5", "email_verified": true}, "not allowed")
	u.info = verified("5", "tim", "tim@uni.example")
	u.admits(l, map[string]any{"sub": "5", "email": "tim@uni.example"}, "tim", fsm.Member)

	u = l.withUniversity(rules, `"trust_email": true,`)
	u.admits(l, map[string]any{"sub": "6", "preferred_username": "cy", "email": "cy@uni.example"}, "cy", fsm.Member)
	u.refuses(l, unverified("7", "kate@uni.example", "eve@other.example"), "not allowed")
}

func TestALoginTakesOverNobody(t *testing.T) {
	l := newEmptyLab(t)
	u := l.withUniversity(`{"who": "*", "role": "member"}`, "")
	l.submit("ana", fsm.Spec{})
	l.apply(&fsm.SetReaders{Project: "thesis", Add: []string{"bob"}, Admin: true})
	u.refuses(l, verified("1", "ana", "ana@other.example"), "already taken")
	u.refuses(l, verified("1", "Bob@other.example", "bob@other.example"), "already taken")
	u.refuses(l, unverified("auth0|1", "ana", "ana@uni.example"), "cvlab user bind ana &#39;auth0|1&#39;")
	u.refuses(l, verified("", "tim", "tim@uni.example"), "no subject")

	// Only a verified address matches signs_in_as. Plain names are not accepted.
	l.patchUser("kim", `{"signs_in_as": "kim2031"}`, http.StatusUnprocessableEntity)
	l.apply(&fsm.SetPerson{Name: "old", SignsInAs: new("old2031")})
	u.refuses(l, verified("1", "old2031", "eve@other.example"), "does not identify")
	l.patchUser("kim", `{"signs_in_as": "kim2031@uni.example"}`, http.StatusOK)
	u.refuses(l, verified("1", "kim2031@uni.example", "eve@other.example"), "does not identify")
	u.refuses(l, unverified("1", "kim", "kim2031@uni.example"), "already taken")
	u.admits(l, verified("2", "k", "kim2031@uni.example"), "kim", fsm.Member)

	// From then on only the issuer and subject matter.
	u.admits(l, verified("2", "ana", "married@uni.example"), "kim", fsm.Member)
	u.refuses(l, verified("3", "kim", "kim2031@uni.example"), "already taken")
	l.patchUser("new", `{"signs_in_as": "new@uni.example"}`, http.StatusOK)
	l.submit("new", fsm.Spec{})
	l.ask("DELETE", "/api/users/new", tokenAdmin, "")
	u.refuses(l, verified("4", "new", "new@uni.example"), "cvlab user unblock new")
	u = l.withUniversity(`{"who": "*", "role": "member"}`, "")
	u.refuses(l, verified("2", "kim", "kim2031@uni.example"), "already taken")
}

func TestARegisteredUserGetsNoUnixAccountByName(t *testing.T) {
	l := newEmptyLab(t)
	l.apply(&fsm.SetAccounts{Rule: fsm.AccountOfPerson})
	u := l.withUniversity(`{"who": "*", "role": "member"}`, "")
	l.apply(&fsm.SetPerson{Name: "old", SignsInAs: new("old@uni.example")})
	u.admits(l, verified("2", "lee@other.example", "lee@other.example"), "lee", fsm.Member)
	u.admits(l, verified("1", "renamed", "old@uni.example"), "old", fsm.Member)

	runsAs := func(user string) *fsm.RunAs {
		token := l.start(l.submit(user, fsm.Spec{}))
		return l.state.View().Attempt(token).RunAs
	}
	if as := runsAs("lee"); !as.OnlyID || as.ID == 0 || !l.listedUser(tokenAdmin, "lee").OnlyUserID {
		t.Errorf("lee runs as %+v, want only a user ID", as)
	}
	if as := runsAs("old"); as.OnlyID {
		t.Errorf("an announced user runs as %+v, want the account of their name", as)
	}
	l.patchUser("lee", `{"account": "lee"}`, http.StatusOK)
	if as := runsAs("lee"); as.OnlyID || as.Account != "lee" {
		t.Errorf("with an account, lee runs as %+v", as)
	}
}

func TestAdministratorsBindListAndRemoveUsers(t *testing.T) {
	l := newLab(t)
	l.patchUser("ana", `{"subject": "1"}`, http.StatusConflict) // no provider
	u := l.withUniversity(`{"who": "*", "role": "member"}`, "")
	l.patchUser("ana", `{"subject": "1", "signs_in_as": "ana@uni.example"}`, http.StatusUnprocessableEntity)
	l.patchUser("ana", `{"subject": "1"}`, http.StatusOK)
	l.patchUser("bob", `{"subject": "1"}`, http.StatusConflict)
	l.patchUser("nobody", `{"subject": ""}`, http.StatusNotFound)
	session := u.admits(l, map[string]any{"sub": "1"}, "ana", fsm.Member)
	if got := l.listedUser(tokenAdmin, "ana"); got.Issuer != u.URL || got.Subject != "1" {
		t.Errorf("an administrator sees %+v", got)
	}
	if got := l.listedUser(tokenBob, "ana"); got.Issuer != "" || got.Subject != "" {
		t.Errorf("a member sees %+v", got)
	}
	l.patchUser("ana", `{"subject": "1"}`, http.StatusOK)
	if w := l.ask("GET", "/api/me", "", "", session); w.Code != http.StatusOK {
		t.Errorf("after binding the same account again: status %d", w.Code)
	}
	l.patchUser("ana", `{"subject": ""}`, http.StatusOK)
	if w := l.ask("GET", "/api/me", "", "", session); w.Code != http.StatusUnauthorized {
		t.Errorf("after unbinding: status %d", w.Code)
	}
	u.refuses(l, verified("1", "ana", "ana@uni.example"), "already taken")

	// A user who has only an account at the provider is listed, even when signed out.
	chris := verified("2", "chris", "chris@uni.example")
	session = u.admits(l, chris, "chris", fsm.Member)
	if got := l.listedUser(tokenViewer, "chris"); got.Role != fsm.Member {
		t.Errorf("chris is listed as %+v", got)
	}
	l.ask("POST", "/logout", "", "", session)
	l.ask("DELETE", "/api/users/chris", tokenAdmin, "")
	if got := l.listedUser(tokenAdmin, "chris"); !got.Removed || !got.Blocked {
		t.Errorf("after the removal chris is listed as %+v", got)
	}
	u.refuses(l, verified("2", "other", "other@uni.example"), "cvlab user unblock chris")
}
