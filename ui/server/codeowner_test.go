package server

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Credential files in shipped code are available only to the user who shipped them. This applies to
// listings, patches, and other users' runs of the same code.
func TestCredentialsInCodeStayWithTheirOwner(t *testing.T) {
	l := newLab(t)
	c := l.client(l.serve(), tokenAna)
	ship := func(env string) string {
		t.Helper()
		s, open := tree(t, map[string]string{".env": env, "server.key": "-----BEGIN PRIVATE KEY-----\n" + env, "train.py": "print(1)\n"})
		s.Diff = "diff --git a/.env b/.env\n+" + env + "diff --git a/train.py b/train.py\n+print(1)\n"
		sent, err := c.ShipCode(t.Context(), s, open)
		if err != nil {
			t.Fatal(err)
		}
		return sent.Digest
	}
	first, second := ship("KEY=canary-1\n"), ship("KEY=canary-2\n")
	// Earlier versions recorded no owner. The code then belongs to its first user.
	old := l.snapshots[second]
	old.Owner = ""
	l.snapshots[second] = old
	l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"a"}, Code: first})
	l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"a"}, Code: second})

	for token, sees := range map[string]bool{tokenAna: true, tokenAdmin: true, tokenBob: false, tokenViewer: false} {
		for _, path := range []string{"/api/code/" + first, "/api/code/" + second, "/api/queue/1/diff/2"} {
			w := l.ask("GET", path, token, "")
			if got := strings.Contains(w.Body.String(), "canary"); w.Code != 200 || got != sees {
				t.Errorf("%s as %s: %d, %s", path, token, w.Code, w.Body)
			}
			if got := strings.Contains(w.Body.String(), "server.key"); got != sees {
				t.Errorf("%s as %s tells of server.key: %v", path, token, got)
			}
		}
	}
	for i, submission := range []struct{ path, body string }{
		{"/api/queue/add", `{"command": ["cat", ".env"], "code": "` + first + `"}`},
		{"/api/queue/2/rerun", `{}`},
	} {
		w := l.ask("POST", submission.path, tokenBob, submission.body)
		var added api.Added
		if err := json.Unmarshal(w.Body.Bytes(), &added); err != nil || w.Code != 201 || !strings.Contains(fmt.Sprint(added.Warnings), ".env and server.key") {
			t.Fatalf("%s: %d, %s", submission.path, w.Code, w.Body)
		}
		v := l.state.View()
		code := l.snapshots[v.Spec(v.Experiment(added.Experiments[0].ID)).Code]
		if len(code.Files) != 1 || code.Files[0].Path != "train.py" {
			t.Errorf("%d: runs %+v", i, code)
		}
		if w := l.ask("POST", submission.path, tokenAna, submission.body); w.Code != 201 || strings.Contains(w.Body.String(), ".env and") {
			t.Errorf("the owner: %d, %s", w.Code, w.Body)
		}
	}
}
