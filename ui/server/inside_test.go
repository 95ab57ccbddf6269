package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// echoSessions opens sessions that echo their input.
type echoSessions struct {
	Attachments
	t *testing.T
}

func (e echoSessions) Session(context.Context, string, fsm.Token) (net.Conn, error) {
	near, far := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(far, far) // until near is closed
	}()
	e.t.Cleanup(func() { <-done })
	return near, nil
}

// sessionLab has one running experiment of ana.
func sessionLab(t *testing.T) (*lab, fsm.Token) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Attachments = echoSessions{t: t} })
	return l, l.start(l.submit("ana", fsm.Spec{Command: []string{"true"}}))
}

func (l *lab) accesses() (users []string) {
	for a := range l.state.View().Audit(0) {
		if a.Kind == "access" {
			users = append(users, a.By)
		}
	}
	return users
}

func TestWhoMayOpenASession(t *testing.T) {
	l, _ := sessionLab(t)
	l.submit("ana", fsm.Spec{Command: []string{"true"}})
	cookie := "Cookie: " + signIn(t, l)
	for _, c := range []struct {
		name, path, token, body string
		header                  []string
		want                    int
	}{
		{"owner", "1/ssh", tokenAna, "", nil, 200},
		{"administrator", "1/ssh", tokenAdmin, "", nil, 200},
		{"another member", "1/ssh", tokenBob, "", nil, 403},
		{"another member's shell", "1/shell", tokenBob, "", nil, 403},
		{"another member's command", "1/exec", tokenBob, `{"command": ["id"]}`, nil, 403},
		{"viewer", "1/shell", tokenViewer, "", nil, 403},
		{"browser", "1/shell", "", "", []string{cookie}, 200},
		{"browser over SSH", "1/ssh", "", "", []string{cookie}, 403},
		{"another website", "1/shell", "", "", []string{cookie, "Upgrade: websocket", "Origin: https://other.example"}, 403},
		{"sandboxed page", "1/shell", "", "", []string{cookie, "Upgrade: websocket", "Origin: null"}, 403},
		{"no origin", "1/shell", "", "", []string{cookie, "Upgrade: websocket"}, 403},
		{"another website's command", "1/exec", "", `{"command": ["id"]}`, []string{cookie, "Sec-Fetch-Site: cross-site"}, 403},
		{"pending", "2/ssh", tokenAna, "", nil, 409},
		{"unknown rank", "1/ssh?rank=1", tokenAna, "", nil, 400},
		{"negative rank", "1/exec", tokenAna, `{"command": ["id"], "rank": -1}`, nil, 400},
		{"no command", "1/exec", tokenAna, `{}`, nil, 422},
		{"zero byte", "1/exec", tokenAna, `{"command": ["a\u0000b"]}`, nil, 422},
		{"long timeout", "1/exec", tokenAna, `{"command": ["id"], "timeout": 601}`, nil, 422},
	} {
		method := "GET"
		if c.body != "" {
			method = "POST"
		}
		if w := l.ask(method, "/api/queue/"+c.path, c.token, c.body, c.header...); w.Code != c.want {
			t.Errorf("%s: status %d, want %d: %s", c.name, w.Code, c.want, w.Body)
		}
	}
	if users := l.accesses(); len(users) > 0 {
		t.Errorf("probes and rejected requests were audited as access by %q", users)
	}
}

// dialSession opens a tunnel to experiment 1 and checks that it carries data.
func dialSession(t *testing.T, l *lab, token string) net.Conn {
	t.Helper()
	conn, err := l.client(l.serve(), token).SSH(t.Context(), 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	echo := make([]byte, 4)
	if _, err = io.WriteString(conn, "ping"); err == nil {
		_, err = io.ReadFull(conn, echo)
	}
	if err != nil || string(echo) != "ping" {
		t.Fatalf("read %q, %v", echo, err)
	}
	return conn
}

func TestSessionsEndWithTheRightOrTheRun(t *testing.T) {
	needs.Slow(t)
	for name, end := range map[string]func(*lab, fsm.Token){
		"user removed":     func(l *lab, _ fsm.Token) { l.apply(&fsm.SetRole{User: "ana"}) },
		"user made viewer": func(l *lab, _ fsm.Token) { l.apply(&fsm.SetRole{User: "ana", Role: fsm.Viewer}) },
		"run ended":        func(l *lab, attempt fsm.Token) { l.finish(attempt, fsm.ClassCompleted, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, attempt := sessionLab(t)
			conn := dialSession(t, l, tokenAna)
			if got := fmt.Sprint(l.accesses()); got != "[ana]" {
				t.Errorf("audited %s", got)
			}
			end(l, attempt)
			giveUp := time.AfterFunc(time.Minute, func() { _ = conn.Close() })
			if _, err := conn.Read(make([]byte, 1)); !giveUp.Stop() || err == nil {
				t.Errorf("the session stayed open: %v", err)
			}
		})
	}
}

func TestOnlyOwnersEnterUnaudited(t *testing.T) {
	l, _ := sessionLab(t)
	l.Before = func(int) error { return cluster.ErrNoLeader }
	dialSession(t, l, tokenAna)
	w := l.ask("POST", "/api/queue/1/exec", tokenAdmin, `{"command": ["id"]}`)
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(decoded[api.Error](t, w).Detail, "audit log") {
		t.Errorf("administrator: status %d: %s", w.Code, w.Body)
	}
}

func TestOwnPagesOpenAShellWithTheCookie(t *testing.T) {
	l, _ := sessionLab(t)
	server := l.serve()
	ws, _, err := websocket.Dial(t.Context(), server+"/api/queue/1/shell", &websocket.DialOptions{
		HTTPHeader: http.Header{"Cookie": {signIn(t, l)}, "Origin": {server}},
	})
	if err != nil {
		t.Fatal(err)
	}
	_ = ws.CloseNow() // the server may have closed it already
	if users := l.accesses(); len(users) != 1 {
		t.Errorf("audited %q", users)
	}
}
