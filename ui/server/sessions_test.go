package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// cookieOf signs in and gives the header line that a browser sends from then on.
func cookieOf(t *testing.T, l *lab, body string) string {
	t.Helper()
	w := l.ask("POST", "/login", "", body)
	if w.Code != http.StatusOK {
		t.Fatalf("sign in with %s: %d %s", body, w.Code, w.Body)
	}
	return "Cookie: " + strings.Split(w.Header().Get("Set-Cookie"), ";")[0]
}

// An invited person signs in with a code that any node takes, once.
func TestInvitation(t *testing.T) {
	l := newLab(t)
	w := l.ask("POST", "/api/tokens", tokenAdmin, `{"kind":"login","user":"dan","role":"member"}`)
	code := decoded[api.NewToken](t, w)
	if w.Code != 201 || code.Expires == nil {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if w := l.ask("GET", "/api/me", code.Token, ""); w.Code != 401 {
		t.Errorf("the code opens the API by itself: %d", w.Code)
	}
	other := newLab(t) // another node of the same cluster: the same state, nothing else
	other.setState(l.state)
	other.srv.Cluster = other
	cookie := cookieOf(t, other, `{"code":"`+code.Token+`"}`)
	if me := decoded[api.Me](t, other.ask("GET", "/api/me", "", "", cookie)); me.User != "dan" || me.Role != fsm.Member {
		t.Errorf("signed in as %+v", me)
	}
	if w := l.ask("POST", "/login", "", `{"code":"`+code.Token+`"}`); w.Code != 401 {
		t.Errorf("the code works again: %d", w.Code)
	}
	for _, bad := range []string{`{"kind":"login","user":"dan","role":"member","ttl":"200h"}`, `{"kind":"login","role":"member"}`} {
		if w := l.ask("POST", "/api/tokens", tokenAdmin, bad); w.Code != 422 {
			t.Errorf("%s: %d", bad, w.Code)
		}
	}
}

func TestSessionsAreListedAndEnded(t *testing.T) {
	l := newLab(t)
	ana, bob := cookieOf(t, l, `{"token":"`+tokenAna+`"}`), cookieOf(t, l, `{"token":"`+tokenBob+`"}`)
	cookieOf(t, l, `{"token":"`+tokenAna+`"}`)
	mine := decoded[api.SessionsAnswer](t, l.ask("GET", "/api/sessions", "", "", ana)).Sessions
	if len(mine) != 2 || mine[0].Current == mine[1].Current || mine[0].User != "ana" {
		t.Fatalf("ana has %+v", mine)
	}
	if w := l.ask("GET", "/api/sessions?all=1", "", "", ana); w.Code != 403 {
		t.Errorf("ana sees everybody's: %d", w.Code)
	}
	if all := decoded[api.SessionsAnswer](t, l.ask("GET", "/api/sessions?all=1", tokenAdmin, "")).Sessions; len(all) != 3 {
		t.Errorf("there are %+v", all)
	}
	other := mine[0]
	if other.Current {
		other = mine[1]
	}
	if w := l.ask("DELETE", "/api/sessions/"+other.ID, "", "", bob, "Sec-Fetch-Site: same-origin"); w.Code != 404 {
		t.Errorf("bob ends ana's session: %d", w.Code)
	}
	if w := l.ask("DELETE", "/api/sessions/id-bob", tokenAdmin, ""); w.Code != 404 {
		t.Errorf("a token is no session: %d", w.Code)
	}
	if w := l.ask("DELETE", "/api/sessions/"+other.ID, "", "", ana, "Sec-Fetch-Site: same-origin"); w.Code != 200 {
		t.Errorf("ana ends her own: %d %s", w.Code, w.Body)
	}
	if w := l.ask("PATCH", "/api/users/ana", tokenAdmin, `{"role":"viewer"}`); w.Code != 200 {
		t.Errorf("ana becomes a viewer: %d %s", w.Code, w.Body)
	}
	if me := decoded[api.Me](t, l.ask("GET", "/api/me", "", "", ana)); me.Role != fsm.Viewer {
		t.Errorf("her session is that of a %s", me.Role)
	}
	if w := l.ask("DELETE", "/api/users/ana", tokenAdmin, ""); w.Code != 200 {
		t.Errorf("ana is removed: %d", w.Code)
	}
	if w := l.ask("GET", "/api/me", "", "", ana); w.Code != 401 {
		t.Errorf("her session goes on: %d", w.Code)
	}
}

func TestReindexSaysWhatWasFound(t *testing.T) {
	l := newLab(t)
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: []byte("sixteen bytes at least"), Uses: 1}})
	l.apply(&fsm.Admit{Node: fsm.Node{ID: nodeB, Name: "gpu2"}, Access: "j"})
	got := decoded[api.ReindexAnswer](t, l.ask("POST", "/api/projects/reindex", tokenAna, "")).Nodes
	if len(got) != 2 || got[0].Name != "gpu1" || got[0].Series != 12 || got[0].Error != "" || got[1].Error == "" {
		t.Errorf("%+v", got)
	}
}
