package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// expect sends an administrator's request, and checks the status and a part of the response.
func (l *lab) expect(method, path, body string, status int, want string) *httptest.ResponseRecorder {
	l.t.Helper()
	w := l.ask(method, path, tokenAdmin, body)
	if w.Code != status || !strings.Contains(w.Body.String(), want) {
		l.t.Errorf("%s %s %s: %d %s; want %d and %q", method, path, body, w.Code, w.Body, status, want)
	}
	return w
}

// invite creates an invitation and returns its code.
func (l *lab) invite(body string) string {
	l.t.Helper()
	made := decoded[api.Invitation](l.t, l.expect("POST", "/api/users", body, http.StatusCreated, "http://example.com/login?code="))
	_, code, _ := strings.Cut(made.URL, "code=")
	return code
}

// accept submits the form of an invitation's page, and returns the token that it shows, or "".
func (l *lab) accept(code string) string {
	w := l.ask("POST", "/login", "", url.Values{"code": {code}}.Encode(), "Content-Type: application/x-www-form-urlencoded")
	return regexp.MustCompile(`cvu_\w+`).FindString(w.Body.String())
}

func (l *lab) expectUser(name string, status api.UserStatus, role fsm.Role) {
	l.t.Helper()
	if u := l.listedUser(tokenAdmin, name); u.Status != status || u.AssignedRole != role {
		l.t.Errorf("%s is listed as %s (%s), want %s (%s)", name, u.Status, u.AssignedRole, status, role)
	}
}

func TestAnInvitationGivesLastingAccessOnce(t *testing.T) {
	l := newEmptyLab(t)
	replaced := l.invite(`{"user": " dan ", "role": "admin"}`)
	l.expectUser("dan", api.UserInvited, fsm.Admin)
	l.patchUser("dan", `{"role": "viewer"}`, http.StatusOK)
	l.expect("POST", "/api/users", `{"user": "dan"}`, http.StatusConflict, "--again")
	code := l.invite(`{"user": "dan", "again": true}`)
	l.expect("GET", "/login?code="+code, "", http.StatusOK, "invited as dan, with the viewer role")

	token := l.accept(code)
	if me := decoded[api.Me](t, l.ask("GET", "/api/me", token, "")); me.User != "dan" || me.Role != fsm.Viewer || me.Expires != nil {
		t.Errorf("the token belongs to %+v", me)
	}
	l.expectUser("dan", api.UserActive, fsm.Viewer)
	l.expect("POST", "/api/users", `{"user": "dan", "role": "admin", "again": true}`, http.StatusConflict, "cvlab user role dan")
	removed := l.invite(`{"user": "dan", "again": true}`)
	l.expect("DELETE", "/api/users/dan", "", http.StatusOK, `"tokens":2,"sessions":1`)
	plain := l.mint(rootHeader, "/api/tokens", `{"kind": "login", "user": "root", "role": "admin"}`).Token
	for name, code := range map[string]string{"used": code, "replaced": replaced, "removed": removed, "sign-in": plain} {
		if l.accept(code) != "" {
			t.Errorf("a %s link yields a token", name)
		}
	}
	for _, body := range []string{`{"user": " "}`, `{"user": "root"}`, `{"user": "x", "role": "boss"}`, `{"user": "x", "ttl": "8d"}`} {
		l.expect("POST", "/api/users", body, http.StatusUnprocessableEntity, "")
	}

	l.apply(&fsm.SetDelivery{Address: new("https://lab.uni.example/")})
	l.expect("POST", "/api/users", `{"user": "eve"}`, http.StatusCreated, `"role":"member","url":"https://lab.uni.example/login?code=`)
}

func TestTheLabKeepsItsAdministrators(t *testing.T) {
	l := newLab(t)
	l.invite(`{"user": "dan", "role": "admin"}`) // may never be accepted
	own := fsm.Access{ID: "node-" + nodeA[:12], Kind: fsm.AccessUser, User: "ops", Role: fsm.Admin, Secret: signin.SecretOf("local")}
	if r, err := l.Commit(fsm.Entry{By: nodeA, At: time.Now(), Command: &fsm.Grant{Access: own}}); err != nil || r.Refused() {
		t.Fatal(err, r.Message)
	}
	l.expect("PATCH", "/api/users/ops", `{"role": "member"}`, http.StatusConflict, "runs cvlab on gpu1")
	l.expect("GET", "/api/users/ops/removal", "", http.StatusOK, `"machines":["gpu1"]`)
	l.expect("PATCH", "/api/users/root", `{"role": "member"}`, http.StatusConflict, "last administrator")
	l.expect("GET", "/api/users/root/removal", "", http.StatusConflict, "last administrator")
	l.expect("DELETE", "/api/users/root", "", http.StatusConflict, "last administrator")
	l.patchUser("ana", `{"role": "admin"}`, http.StatusOK)
	l.expect("DELETE", "/api/users/root", "", http.StatusOK, "removed root")
}

func TestARoleOutlastsSingleSignOn(t *testing.T) {
	l := newLab(t)
	const rules = `{"who": "@uni.example", "role": "admin"}`
	u := l.withUniversity(rules, "")
	chris := verified("1", "chris", "chris@uni.example")
	session := u.admits(l, chris, "chris", fsm.Admin)
	l.expect("GET", "/api/limits", "", http.StatusOK, `"user":"chris"`)
	l.expect("PATCH", "/api/users/chris", `{"role": "viewer"}`, http.StatusOK, "chris=viewer")
	if me := decoded[api.Me](t, l.ask("GET", "/api/me", "", "", session)); me.Role != fsm.Viewer {
		t.Errorf("the session has the role %s", me.Role)
	}
	l.ask("POST", "/logout", "", "", session)
	l.expectUser("chris", api.UserSignedOut, fsm.Viewer)
	l.patchUser("chris", `{"role": "member"}`, http.StatusOK)
	u.admits(l, chris, "chris", fsm.Member)
	u.admits(l, verified("2", "kim", "kim@uni.example"), "kim", fsm.Admin)
	if got := l.state.View().IdentityProvider().Admit; len(got) != 2 {
		t.Errorf("the rules are %v", got)
	}
	l.expect("POST", "/api/cluster/identity-provider", `{"issuer": "`+u.URL+`", "client_id": "cvlab", "admit": [`+rules+`]}`, http.StatusOK, "next sign-in: chris")

	l.submit("gone", fsm.Spec{})
	l.expect("PATCH", "/api/users/gone", `{"role": "viewer"}`, http.StatusNotFound, "cvlab user invite gone --again --role viewer")
}

func TestExpiredTokensStayVisible(t *testing.T) {
	l := newLab(t)
	token := l.mint(rootHeader, "/api/tokens", `{"kind": "user", "user": "kim", "role": "viewer", "ttl": "90s"}`)
	grantExpired := func(i int) {
		id := "old-" + strconv.Itoa(i)
		l.apply(&fsm.Grant{Access: fsm.Access{ID: id, Kind: fsm.AccessUser, User: "lee", Role: fsm.Member, Secret: signin.SecretOf(id), ExpiresAt: time.Now().Add(-time.Hour)}})
	}
	grantExpired(0)
	l.Ahead = time.Hour
	cookieOf(t, l, `{"token":"`+tokenAna+`"}`)
	l.expectUser("kim", api.UserExpired, fsm.Viewer)
	l.expectUser("lee", api.UserExpired, fsm.Member)
	if w := l.ask("GET", "/api/me", token.Token, ""); w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "kim's token expired on "+token.Expires.UTC().Format(time.DateOnly)) {
		t.Errorf("an expired token: %d %s", w.Code, w.Body)
	}

	// They do not accumulate without bound.
	for i := range 500 {
		grantExpired(i + 1)
	}
	cookieOf(t, l, `{"token":"`+tokenAna+`"}`)
	if n := len(decoded[api.TokensAnswer](t, l.ask("GET", "/api/tokens", tokenAdmin, "")).Tokens); n > 500 {
		t.Errorf("%d tokens are left", n)
	}
}

// rootNode is a lab whose node runs as root, and runs experiments as their owners.
type rootNode struct{ *lab }

func (rootNode) Status(context.Context) api.ClusterStatus {
	return api.ClusterStatus{Answered: api.NodeRef{Name: "gpu1"}, Accounts: api.Accounts{Rule: fsm.AccountOfPerson, Account: "root"}}
}

func TestUsersAreListedWithTheAccountTheyRunAs(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Cluster = rootNode{l} })
	l.srv.users.FindAccount = func(_ context.Context, name string) (*account.Person, error) {
		switch name {
		case "ana":
			return &account.Person{Name: name, UID: 1001}, nil
		case "root":
			return nil, account.ErrSilent
		}
		return nil, account.ErrUnknown
	}
	l.apply(&fsm.SetAccounts{Rule: fsm.AccountOfPerson})
	l.apply(&fsm.SetPerson{Name: "vera", Account: new("v.lee")})
	l.start(l.submit("bob", fsm.Spec{}))
	l.start(l.submit("ana", fsm.Spec{}))
	for name, want := range map[string]*api.UnixAccount{
		"ana":  {Machine: "gpu1", Name: "ana", UID: 1001},
		"bob":  {Machine: "gpu1", UID: 2_100_000_000},
		"vera": {Machine: "gpu1", Name: "v.lee", Missing: true},
		"root": nil,
	} {
		if diff := cmp.Diff(want, l.listedUser(tokenAdmin, name).RunsAs); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if got := l.listedUser(tokenBob, "ana").RunsAs; got != nil {
		t.Errorf("a member sees %+v", got)
	}
}

func TestGroupsAreReadFromEveryUsualClaim(t *testing.T) {
	l := newLab(t)
	u := l.withUniversity(`{"who": "group:vision", "role": "member"}, {"who": "@uni.example", "role": "viewer"}`, "")
	for claim, value := range map[string]any{
		"groups":          "vision",
		"isMemberOf":      []string{"staff", "vision"},
		"resource_access": map[string]any{"cvlab": map[string]any{"roles": []string{"vision"}}},
	} {
		u.admits(l, map[string]any{"sub": "1", "preferred_username": "cy", claim: value}, "cy", fsm.Member)
	}
	otherClient := map[string]any{"wiki": map[string]any{"roles": []string{"vision"}}}
	u.refuses(l, map[string]any{"sub": "248", "resource_access": otherClient}, "248 is not allowed to sign in here · the identity provider sent no email")
}

func TestProviderSettingsAreCheckedInADryRun(t *testing.T) {
	l := newLab(t)
	const path = "/api/cluster/identity-provider?dry_run=true"
	common := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if _, err := w.Write([]byte(`{"issuer": "http://` + r.Host + `/{tenantid}/v2.0"}`)); err != nil {
			t.Error(err)
		}
	}))
	defer common.Close()
	l.expect("POST", path, `{"issuer": "`+common.URL+`/common/v2.0"}`, http.StatusBadGateway, "issuer of your tenant")
	issuer := `{"issuer": "` + newUniversity(t).URL + `", "client_id": "cvlab", `
	l.expect("POST", path, issuer+`"admit": [{"who": "*", "role": "boss"}]}`, http.StatusUnprocessableEntity, "requires a role")
	l.expect("POST", path, issuer+`"address": "https://lab.uni.example/cvlab"}`, http.StatusUnprocessableEntity, "invalid address")
	l.expect("POST", path, issuer+`"address": "lab.uni.example", "admit": [{"who": "*", "role": " Member"}]}`, http.StatusOK, "only when someone signs in")
	if l.state.View().IdentityProvider() != nil {
		t.Error("a dry run has set the provider")
	}
}

func TestUnsettingTheLastLimitOfAProject(t *testing.T) {
	l := newLab(t)
	l.expect("PATCH", "/api/limits", `{"project": "vision", "gpus": 2}`, http.StatusOK, `"limit":2`)
	l.expect("PATCH", "/api/limits", `{"project": "vision", "unset": ["gpus"]}`, http.StatusOK, `"gpus":{"limit":null`)
}
