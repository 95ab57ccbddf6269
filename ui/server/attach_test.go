package server

import (
	"net/http"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// attachmentsOf records the requested connections.
type attachmentsOf struct {
	Attachments
	led *[]string
}

func (a attachmentsOf) Terminal(w http.ResponseWriter, _ *http.Request, node string, attempt fsm.Token, visitor string) error {
	*a.led = append(*a.led, "terminal of "+attempt.String()+" on "+node+" for "+visitor)
	w.WriteHeader(http.StatusOK)
	return nil
}

func (a attachmentsOf) Port(w http.ResponseWriter, _ *http.Request, node string, attempt fsm.Token, port uint16) error {
	*a.led = append(*a.led, "port of "+attempt.String()+" on "+node)
	w.WriteHeader(http.StatusOK)
	return nil
}

// Only the owner and administrators may attach, and only with a token, because any website can open
// a WebSocket with a browser's cookie.
func TestWhoIsLedToTerminals(t *testing.T) {
	l := newLab(t)
	var led []string
	l.restart(func(o *Options) { o.Attachments = attachmentsOf{led: &led} })
	shell := l.submit("ana", fsm.Spec{Interactive: true, Command: []string{"sh"}})
	token := l.start(shell)
	batch := l.submit("ana", fsm.Spec{Command: []string{"true"}})
	l.start(batch)
	cookie := "Cookie: " + signIn(t, l)
	for _, c := range []struct {
		name, path, token string
		header            []string
		want              int
		led               string
	}{
		{"owner", "/api/queue/1/terminal", tokenAna, nil, 200, "terminal of " + token.String() + " on " + nodeA + " for "},
		{"administrator", "/api/queue/1/terminal", tokenAdmin, nil, 200, "terminal of " + token.String() + " on " + nodeA + " for root"},
		{"another member", "/api/queue/1/terminal", tokenBob, nil, 403, ""},
		{"a viewer", "/api/queue/1/terminal", tokenViewer, nil, 403, ""},
		{"a browser", "/api/queue/1/terminal", "", []string{cookie}, 403, ""},
		{"another website", "/api/queue/1/terminal", "", []string{cookie, "Origin: https://evil.example", "Connection: Upgrade", "Upgrade: websocket"}, 403, ""},
		{"owner's port", "/api/queue/2/ports/8888", tokenAna, nil, 200, "port of 1-"},
		{"another member's port", "/api/queue/2/ports/8888", tokenBob, nil, 403, ""},
		{"a browser's port", "/api/queue/2/ports/8888", "", []string{cookie}, 403, ""},
		{"no port", "/api/queue/2/ports/70000", tokenAna, nil, 400, ""},
		{"a batch job", "/api/queue/2/terminal", tokenAna, nil, 422, ""},
		{"none", "/api/queue/9/terminal", tokenAna, nil, 404, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			led = nil
			w := l.ask("GET", c.path, c.token, "", c.header...)
			if w.Code != c.want || (c.led == "") != (len(led) == 0) || (c.led != "" && led[0][:min(len(c.led), len(led[0]))] != c.led) {
				t.Errorf("status %d, led to %q; want %d, %q\n%s", w.Code, led, c.want, c.led, w.Body)
			}
		})
	}
}
