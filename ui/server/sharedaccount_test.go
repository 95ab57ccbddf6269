package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestASharedAccountNeedsAnAdministratorsConsent(t *testing.T) {
	l := newLab(t)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["true"], "device": "cpu"}`)
	l.finish(l.start(1), fsm.ClassCompleted, 0)
	gpu1 := *l.state.View().Node(nodeA)
	gpu1.Account = "adm"
	l.apply(&fsm.Update{Node: gpu1})
	l.apply(&fsm.SetAccounts{Rule: fsm.AccountOfPerson})
	refused := func(path, body string) {
		t.Helper()
		got := l.want(403, "POST", path, tokenAna, body).Body.String()
		if !strings.Contains(got, "ana cannot run on gpu1, where all runs use the account adm") || !strings.Contains(got, "--allow-shared") {
			t.Errorf("%s %s: %s", path, body, got)
		}
	}
	refused("/api/queue/add", `{"command": ["true"]}`)
	refused("/api/queue/add", `{"interactive": true}`)
	refused("/api/queue/add", `{"command": ["true"], "gpus": 8}`)
	refused("/api/queue/1/rerun", `{}`)
	refused("/api/queue/1/like", `{}`)
	isClosed := func(body string) bool {
		t.Helper()
		return decoded[api.Invitation](t, l.want(http.StatusCreated, "POST", "/api/users", tokenAdmin, body)).Closed != nil
	}
	if !isClosed(`{"user": "cy"}`) || isClosed(`{"user": "guest", "role": "viewer"}`) {
		t.Error("only a member's invitation must name the closed machines")
	}

	// A machine with root takes what it can.
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "join", Kind: fsm.AccessJoin, Secret: []byte("0123456789abcdef"), Uses: 1}})
	l.apply(&fsm.Admit{Node: fsm.Node{ID: nodeB, Name: "gpu2", CPUSlots: 1, Account: "root"}, Access: "join"})
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["true"], "device": "cpu"}`)
	refused("/api/queue/add", `{"command": ["true"]}`) // only gpu1 has a GPU
	refused("/api/queue/add", `{"command": ["true"], "device": "gpu1"}`)

	l.want(403, "PATCH", "/api/cluster/accounts", tokenAna, `{"allow_shared": true}`)
	l.want(200, "PATCH", "/api/cluster/accounts", tokenAdmin, `{"allow_shared": true}`)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command": ["true"]}`)
	if isClosed(`{"user": "dee"}`) {
		t.Error("an invitation asks again")
	}
	l.expect("GET", "/api/audit", "", 200, "allowed members to run under the account")
}
