package server

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// shareCode shares ana's code in a project.
func (l *lab) shareCode(project string) {
	l.t.Helper()
	if w := l.ask("PATCH", "/api/projects/"+project, tokenAna, `{"share_code": true}`); w.Code != http.StatusOK {
		l.t.Fatalf("share the code: %d, %s", w.Code, w.Body)
	}
}

// Shared code lacks its owner's credential files and keys, in listings, files and patches.
func TestCredentialsInCodeStayWithTheirOwner(t *testing.T) {
	l := newLab(t)
	c := l.client(l.serve(), tokenAna)
	ship := func(key string) string {
		t.Helper()
		env := "API_KEY=" + key + "\n"
		s, open := tree(t, map[string]string{".env": env, "server.key": "-----BEGIN PRIVATE KEY-----\n" + env, "train.py": "login('" + key + "')\n"})
		s.Diff = "diff --git a/.env b/.env\n+" + env + "diff --git a/train.py b/train.py\n+login('" + key + "')\n"
		sent, err := c.ShipCode(t.Context(), s, open)
		if err != nil {
			t.Fatal(err)
		}
		return sent.Digest
	}
	first, second := ship("canary-0001"), ship("canary-0002")
	// Releases recorded no owner. The code then belongs to its first user.
	old := l.snapshots[second]
	old.Owner = ""
	l.snapshots[second] = old
	l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"a"}, Code: first})
	l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"a"}, Code: second})
	l.shareCode("cats")

	for token, sees := range map[string]bool{tokenAna: true, tokenAdmin: true, tokenBob: false, tokenViewer: false} {
		for _, path := range []string{"/api/code/" + first, "/api/code/" + second, "/api/code/" + second + "/files/train.py", "/api/queue/1/diff/2"} {
			w := l.ask("GET", path, token, "")
			if got := strings.Contains(w.Body.String(), "canary"); w.Code != http.StatusOK || got != sees {
				t.Errorf("%s as %s: %d, %s", path, token, w.Code, w.Body)
			}
			if !sees && strings.Contains(w.Body.String(), "server.key") {
				t.Errorf("%s as %s names server.key", path, token)
			}
		}
		if w := l.ask("GET", "/api/code/"+first+"/files/.env", token, ""); (w.Code == http.StatusOK) != sees {
			t.Errorf(".env as %s: %d", token, w.Code)
		}
	}
	// The checksum of the unmasked file would let him claim it in an upload.
	listed := decoded[api.CodeSnapshot](t, l.ask("GET", "/api/code/"+first, tokenBob, "")).Files
	if want := fmt.Sprintf("%x", sha256.Sum256([]byte("login('***********')\n"))); len(listed) != 1 || listed[0].SHA256 != want {
		t.Errorf("bob lists %+v", listed)
	}
	for _, submission := range []struct{ path, body string }{
		{"/api/queue/add", `{"command": ["cat", ".env"], "code": "` + first + `"}`},
		{"/api/queue/2/rerun", `{}`},
	} {
		for token, borrows := range map[string]bool{tokenBob: true, tokenAna: false} {
			w := l.ask("POST", submission.path, token, submission.body)
			isWarned := strings.Contains(w.Body.String(), ".env, server.key and train.py")
			v := l.state.View()
			if got := v.Spec(v.Experiment(decoded[api.Added](t, w).Experiments[0].ID)).BorrowedCode; got != borrows || isWarned != borrows {
				t.Errorf("%s as %s borrows: %v; is warned: %v", submission.path, token, got, isWarned)
			}
		}
	}
}

// Whoever has rerun code keeps it when its owner stops sharing, but cannot pass it on.
func TestOnlyItsAuthorSharesCode(t *testing.T) {
	l := newLab(t)
	l.snapshots["one"] = api.CodeSnapshot{Owner: "ana"}
	l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"a"}, Code: "one"})
	l.shareCode("cats")
	for _, step := range []struct{ token, method, path, body string }{
		{tokenBob, "POST", "/api/queue/1/rerun", ""},
		{tokenBob, "PATCH", "/api/projects/cats", `{"share_code": true}`},
		{tokenAna, "PATCH", "/api/projects/cats", `{"share_code": false}`},
	} {
		if w := l.ask(step.method, step.path, step.token, step.body); w.Code/100 != 2 {
			t.Fatalf("%+v: %d, %s", step, w.Code, w.Body)
		}
	}
	for token, want := range map[string]int{tokenAna: http.StatusOK, tokenBob: http.StatusOK, tokenViewer: http.StatusForbidden} {
		if w := l.ask("GET", "/api/code/one", token, ""); w.Code != want {
			t.Errorf("as %s: %d, want %d", token, w.Code, want)
		}
	}
}

// Without the code, nobody knows which values its credential files have.
func TestOutputIsClosedWhileItsCodeIsUnavailable(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", fsm.Spec{Command: []string{"a"}, Code: "offline"})
	l.finish(l.start(id), fsm.ClassCompleted, 0)
	for token, isClosed := range map[string]bool{tokenAna: false, tokenAdmin: false, tokenBob: true} {
		if w := l.ask("GET", api.QueuePath(id, "/logs"), token, ""); (w.Code == http.StatusServiceUnavailable) != isClosed {
			t.Errorf("as %s: %d, %s", token, w.Code, w.Body)
		}
	}
}

// A release has stored the end of a failed run's output with the keys that it could not know.
func TestStoredErrorsHideKeys(t *testing.T) {
	const line = "Error: hf_0123456789abcdefCANARY was refused"
	l := newLab(t)
	id := l.submit("ana", fsm.Spec{Command: []string{"a"}})
	token := l.start(id)
	l.apply(&fsm.Finish{
		Token: token, Node: l.state.View().Attempt(token).Node, Class: fsm.ClassUserError, ExitCode: new(1),
		Message: message.Plain(line), Results: &fsm.Results{Tail: line},
	})
	for _, path := range []string{"/api/queue", "/api/queue/1", "/api/queue/1/why", "/api/queue/list", "/api/export"} {
		body := l.ask("GET", path, tokenBob, "").Body.String()
		if strings.Contains(body, "CANARY") || !strings.Contains(body, "*** was refused") {
			t.Errorf("%s: %s", path, body)
		}
	}
}
