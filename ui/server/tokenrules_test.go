package server

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

func TestATokenNeverChangesTheListedRole(t *testing.T) {
	l := newLab(t)
	l.invite(`{"user": "dan", "role": "member"}`)
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "old", Kind: fsm.AccessUser, User: "eve", Role: fsm.Member, Secret: signin.SecretOf("cvu_old"), ExpiresAt: time.Now().Add(-time.Hour)}})
	l.apply(&fsm.SetIdentityProvider{Provider: &fsm.IdentityProvider{Issuer: "https://login.example", ClientID: "cvlab", Admit: []fsm.Admission{{Who: "*", Role: fsm.Member}}}})
	l.patchUser("sso", `{"signs_in_as": "sso@uni.example"}`, http.StatusOK)
	for _, c := range []struct {
		user, kind   string
		role, listed fsm.Role
		isRefused    bool
	}{
		{"ana", "user", fsm.Admin, fsm.Member, true},
		{"ana", "login", fsm.Admin, fsm.Member, true},
		{"vera", "user", fsm.Member, fsm.Viewer, true},
		{"ana", "user", fsm.Viewer, fsm.Member, false},
		{"dan", "user", fsm.Admin, fsm.Member, true}, // invited
		{"dan", "user", fsm.Viewer, fsm.Member, true},
		{"dan", "user", fsm.Member, fsm.Member, false},
		{"eve", "user", fsm.Admin, fsm.Member, true}, // expired
		{"eve", "user", fsm.Member, fsm.Member, false},
		{"sso", "user", fsm.Admin, "", true},
		{"new", "user", fsm.Admin, fsm.Admin, false},
	} {
		status := http.StatusCreated
		says := `"token"`
		if c.isRefused {
			status = http.StatusConflict
			says = fmt.Sprintf("cvlab user role %s %s", c.user, c.role)
		}
		l.expect("POST", "/api/tokens", fmt.Sprintf(`{"kind": %q, "user": %q, "role": %q}`, c.kind, c.user, c.role), status, says)
		if got := l.listedUser(tokenAdmin, c.user).AssignedRole; got != c.listed {
			t.Errorf("after %+v, the user is listed as %q", c, got)
		}
	}
	for _, user := range []string{"ana", "sso"} { // the refusal's advice
		l.patchUser(user, `{"role": "admin"}`, http.StatusOK)
		l.expect("POST", "/api/tokens", fmt.Sprintf(`{"kind": "user", "user": %q, "role": "admin"}`, user), http.StatusCreated, `"token"`)
	}
}

func TestJoinTokensEndWithTheirUsesOrTheirMachine(t *testing.T) {
	l := newLab(t)
	valid := func() (list []string) {
		for _, a := range decoded[api.TokensAnswer](t, l.want(200, "GET", "/api/tokens", tokenAdmin, "")).Tokens {
			if a.Kind == fsm.AccessJoin && !a.Expired {
				list = append(list, a.ID+" by "+a.By)
			}
		}
		slices.Sort(list)
		return list
	}
	l.want(201, "POST", "/api/tokens", tokenAdmin, `{"kind": "join"}`)
	l.apply(&fsm.Admit{Node: fsm.Node{ID: "second", Name: "gpu2"}, Access: "join1"})
	l.Apply(t, "second", &fsm.Grant{Access: fsm.Access{ID: "node-second", Kind: fsm.AccessUser, User: "root", Role: fsm.Admin, Secret: signin.SecretOf("cvu_second")}})
	l.want(201, "POST", "/api/tokens", "cvu_second", `{"kind": "join"}`)
	l.want(201, "POST", "/api/tokens", tokenAdmin, `{"kind": "join"}`)
	if got := valid(); !slices.Equal(got, []string{"join2 by gpu2", "join3 by root"}) {
		t.Errorf("valid tokens: %q", got)
	}
	l.apply(&fsm.Remove{Node: "second"})
	if got := valid(); !slices.Equal(got, []string{"join3 by root"}) {
		t.Errorf("valid tokens after the removal: %q", got)
	}
}
