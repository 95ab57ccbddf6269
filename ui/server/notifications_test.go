package server

import (
	"strings"
	"testing"
)

// Notification addresses and the mail server's password are secret.
func TestAddressesOfNotificationsAreSecret(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Secrets = sealer })
	for _, body := range []string{`{"url": "https://hooks.example/s3cret-own"}`, `{"url": "https://hooks.example/s3cret-team", "project": "cats", "on": ["failed"]}`} {
		if w := l.ask("POST", "/api/notifications", tokenAna, body); w.Code != 201 {
			t.Fatalf("%s: %d %s", body, w.Code, w.Body)
		}
	}
	if w := l.ask("PATCH", "/api/notifications/delivery", tokenAdmin, `{"mail_server": "smtp://me:s3cret-mail@mail.lab:587", "mail_from": "cvlab@lab.example"}`); w.Code != 200 {
		t.Fatalf("delivery: %d %s", w.Code, w.Body)
	}
	for token, want := range map[string][]string{tokenAna: {"s3cret-own", "s3cret-team"}, tokenBob: {}, tokenAdmin: {"s3cret-own", "s3cret-team"}} {
		said := l.ask("GET", "/api/notifications", token, "").Body.String()
		if n := strings.Count(said, "s3cret"); n != len(want) || !strings.Contains(said, "smtp://mail.lab:587") || !strings.Contains(said, "hooks.example") {
			t.Errorf("%s reads %s", token, said)
		}
	}
	id := ""
	for s := range l.state.View().Subscriptions() {
		id = s.ID
	}
	if w := l.ask("DELETE", "/api/notifications/"+id, tokenBob, ""); w.Code != 404 {
		t.Errorf("bob removes what is ana's: %d", w.Code)
	}
	if w := l.ask("DELETE", "/api/notifications/"+id, tokenAna, ""); w.Code != 200 {
		t.Errorf("ana removes her own: %d %s", w.Code, w.Body)
	}
	for _, body := range []string{`{"url": "file:///etc/passwd"}`, `{"url": "https://x.example", "on": ["always"]}`, `{}`} {
		if w := l.ask("POST", "/api/notifications", tokenAna, body); w.Code != 422 {
			t.Errorf("%s: %d", body, w.Code)
		}
	}
}
