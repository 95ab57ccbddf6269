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

// Revoking a token signs out its browser sessions on every node. The user's other sessions remain.
func TestRevokedTokenSignsItsBrowsersOut(t *testing.T) {
	l := newLab(t)
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "id-ana-2", Kind: fsm.AccessUser, User: "ana", Role: fsm.Member, Secret: signin.SecretOf("cvu_second")}})
	leaked, other := cookieOf(t, l, `{"token":"`+tokenAna+`"}`), cookieOf(t, l, `{"token":"cvu_second"}`)
	old := fsm.Access{ID: "old", Kind: fsm.AccessSession, User: "ana", Role: fsm.Member, Secret: signin.SecretOf("cvs_old"), ExpiresAt: time.Now().Add(time.Hour)}
	l.apply(&fsm.Grant{Access: old})

	w := l.ask("DELETE", "/api/tokens/id-ana", tokenAdmin, "")
	said := decoded[api.MessageAnswer](t, w).Message
	if w.Code != http.StatusOK || !strings.Contains(said, "signed out its browser sessions: 1") || !strings.HasSuffix(said, "cvlab token revoke old") {
		t.Errorf("revoking says %d %q; want what has ended, and how to end the session of before", w.Code, said)
	}
	node2 := newLab(t) // another node of the same cluster
	node2.setState(l.state)
	node2.srv.Cluster = node2
	for _, node := range []*lab{l, node2} {
		for cookie, want := range map[string]int{leaked: http.StatusUnauthorized, other: http.StatusOK, "Cookie: cvlab_session=cvs_old": http.StatusOK} {
			if w := node.ask("GET", "/api/me", "", "", cookie); w.Code != want {
				t.Errorf("%s: status %d, want %d", cookie, w.Code, want)
			}
		}
	}
	if w := l.ask("DELETE", "/api/tokens/old", tokenAdmin, ""); w.Code != http.StatusOK {
		t.Errorf("the command that it names does not work: %d %s", w.Code, w.Body)
	}
}

// A session does not outlive the token that created it.
func TestSessionsEndWithTheirTokensTime(t *testing.T) {
	l := newLab(t)
	ends := time.Now().Add(time.Hour).UTC()
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "short", Kind: fsm.AccessUser, User: "eve", Role: fsm.Viewer, Secret: signin.SecretOf("cvu_short"), ExpiresAt: ends}})
	w := l.ask("POST", "/login", "", `{"token":"cvu_short"}`)
	if me := decoded[api.Me](t, w); me.Expires == nil || !me.Expires.Equal(ends) || !strings.Contains(w.Header().Get("Set-Cookie"), "Max-Age=3") {
		t.Errorf("the session of a token that ends at %s: %+v, %s", ends, me, w.Header().Get("Set-Cookie"))
	}
}
