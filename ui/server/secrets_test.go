package server

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Users can list and change their own secrets and those of projects, but cannot make other users'
// runs execute their code.
func TestWhoMaySetSecrets(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Secrets = sealer })
	for _, c := range []struct {
		token, body string
		code        int
	}{
		{tokenAna, `{"name": "WANDB_API_KEY", "value": "canary-1234"}`, 200},
		{tokenAna, `{"name": "PATH", "value": "/home/ana/bin"}`, 200}, // affects only her own runs
		{tokenAna, `{"name": "DB_PASSWORD", "value": "canary-5678", "project": "cats"}`, 200},
		// Set by ana.
		{tokenBob, `{"name": "DB_PASSWORD", "value": "canary-9", "project": "cats"}`, 403},
		{tokenBob, `{"name": "LD_PRELOAD", "value": "/tmp/x.so", "project": "cats"}`, 403},
		{tokenAdmin, `{"name": "PIP_INDEX_URL", "value": "https://pypi.lab/simple", "project": "cats"}`, 200},
		// All users' runs would get it.
		{tokenBob, `{"name": "HF_TOKEN", "value": "canary-10", "project": "default"}`, 403},
		{tokenViewer, `{"name": "A_KEY", "value": "canary"}`, 403},
		{tokenAna, `{"name": "CVLAB_X", "value": "canary"}`, 422},
		{tokenAna, `{"name": "EMPTY_KEY", "value": ""}`, 422},
		// These could not be masked.
		{tokenAna, `{"name": "SHORT_KEY", "value": "x9!"}`, 422},
		{tokenAna, `{"name": "PIN_KEY", "value": "4821"}`, 422},
	} {
		if w := l.ask("POST", "/api/secrets", c.token, c.body); w.Code != c.code || strings.Contains(w.Body.String(), "canary") {
			t.Errorf("%s: %d, want %d: %s", c.body, w.Code, c.code, w.Body)
		}
	}
	names := func(token string) (all string) {
		for _, s := range decoded[api.SecretsAnswer](t, l.ask("GET", "/api/secrets", token, "")).Secrets {
			all += s.Name + " "
		}
		return all
	}
	if ana, bob := names(tokenAna), names(tokenBob); ana != "DB_PASSWORD PIP_INDEX_URL PATH WANDB_API_KEY " || bob != "DB_PASSWORD PIP_INDEX_URL " {
		t.Errorf("ana sees %s, bob sees %s", ana, bob)
	}
	for path, code := range map[string]int{"/api/secrets/DB_PASSWORD?project=cats": 403, "/api/secrets/WANDB_API_KEY": 404} {
		if w := l.ask("DELETE", path, tokenBob, ""); w.Code != code {
			t.Errorf("bob removes %s: %d, want %d: %s", path, w.Code, code, w.Body)
		}
	}
	if w := l.ask("DELETE", "/api/secrets/DB_PASSWORD?project=cats", tokenAna, ""); w.Code != 200 || strings.Contains(names(tokenAna), "DB_PASSWORD") {
		t.Errorf("ana removes her own: %d, %s", w.Code, w.Body)
	}
}

// A secret that a member set on the default project under an earlier release stays visible and can
// be removed, but not replaced.
func TestSubmissionsListTheirSecrets(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Secrets = sealer })
	sealed := []fsm.SealedCopy{{Node: nodeA, Data: []byte("sealed")}}
	l.apply(&fsm.SetSecret{Secret: fsm.SecretName{Project: "cats", Name: "OTHER_KEY"}, Copies: sealed})
	if _, err := l.Propose(t.Context(), fsm.Entry{By: "bob", Command: &fsm.SetSecret{Secret: fsm.SecretName{Project: "default", Name: "OLD_KEY"}, Copies: sealed}}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"HF_TOKEN", "OWN_KEY", "GIVEN_KEY"} {
		l.want(200, "POST", "/api/secrets", tokenAna, `{"name": "`+name+`", "value": "canary-1234"}`)
	}
	l.want(200, "POST", "/api/secrets", tokenAdmin, `{"name": "HF_TOKEN", "value": "canary-5678", "project": "default"}`)
	const submission = `{"command": ["true"], "env": {"GIVEN_KEY": "x"}}`
	const all = "HF_TOKEN (your own), OLD_KEY (project default, set by bob), OWN_KEY (your own)"
	want := func(what string, got []api.ReceivedSecret, want string) {
		t.Helper()
		if text := api.SecretsText(got); text != want {
			t.Errorf("%s lists %q, want %q", what, text, want)
		}
	}
	shown := func(token string) []api.ReceivedSecret {
		return decoded[api.Detail](t, l.ask("GET", "/api/queue/1", token, "")).Secrets
	}
	want("a preview", decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenAna, submission)).Secrets, all)
	want("a submission", decoded[api.Added](t, l.ask("POST", "/api/queue/add", tokenAna, submission)).Secrets, all)
	want("a rerun", decoded[api.Added](t, l.ask("POST", "/api/queue/1/rerun", tokenAna, "{}")).Secrets, all)
	want("the waiting run", shown(tokenAna), all)
	want("the run, to another user,", shown(tokenBob), "OLD_KEY (project default, set by bob)")
	l.start(1)
	l.want(200, "POST", "/api/secrets", tokenAna, `{"name": "LATER_KEY", "value": "canary-1234"}`)
	want("the started run", shown(tokenAna), all)

	l.want(403, "POST", "/api/secrets", tokenBob, `{"name": "OLD_KEY", "value": "canary-9012", "project": "default"}`)
	l.want(200, "DELETE", "/api/secrets/OLD_KEY?project=default", tokenBob, "")
}
