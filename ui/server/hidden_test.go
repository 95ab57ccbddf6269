package server

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// canary returns a value that looks like a key and is easy to search for.
func canary(n int) string { return fmt.Sprintf("c4n4ry%02dA1b2C3d4E5f6G7", n) }

// secretive submits experiments with a canary in every place where users put keys. It returns the
// first two IDs and the number of canaries.
func secretive(t *testing.T, l *lab) (ids []uint64, canaries int) {
	t.Helper()
	next := func() string { canaries++; return canary(canaries) }
	config := fmt.Sprintf(`project: cats
run_name: "vit_{{wandb.api_key}}"
# the old key was WANDB_API_KEY=%s
wandb: {api_key: %s, entity: lab}
hf_token: "%s"
smtp:
  password: '%s'
storage: postgresql://optuna:%s@db.lab/study
api_key: [%s, %s]
lr: 0.1
num_tokens: 512
cvlab:
  command: python train.py --key {hf_token} --lr {lr} {--api_key} --secret=%s
  notify: ["https://hooks.slack.com/services/%s", "https://lab.example/hook/%s"]
  env:
    WANDB_API_KEY: %s
`, next(), next(), next(), next(), next(), next(), next(), next(), next(), next(), next())
	body := func(v any) string {
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, q := range []api.AddRequest{
		{Config: config, Env: map[string]string{"OTHER_API_KEY": next()}, Set: []string{"mail.password=" + next()}},
		{Command: []string{"python", "train.py", "--api-key", next(), "--token=" + next(), "OPENAI_API_KEY=" + next()}, Project: "cats"},
	} {
		w := l.ask("POST", "/api/queue/add", tokenAna, body(q))
		if w.Code != 201 || strings.Contains(w.Body.String(), "c4n4ry") {
			t.Fatalf("%d: %s", w.Code, w.Body)
		}
		added := decoded[api.Added](t, w)
		if !strings.Contains(fmt.Sprint(added.Warnings), "the submission contains secrets") {
			t.Errorf("nobody is warned: %+v", added.Warnings)
		}
		for _, e := range added.Experiments {
			ids = append(ids, e.ID)
		}
	}
	return ids, canaries
}

// No response contains the keys from a submission, for any caller. The routes come from the router,
// so a new route that leaks them fails this test.
func TestNoAnswerHasASecret(t *testing.T) {
	synctest.Test(t, noAnswerHasASecret) // each event stream is read until its deadline
}

func noAnswerHasASecret(t *testing.T) {
	l := newLab(t)
	ids, canaries := secretive(t, l)
	if len(ids) != 3 || canaries < 15 {
		t.Fatal(ids, canaries)
	}
	for _, id := range ids[:2] {
		token := l.start(id)
		text := "Namespace(api_key='" + canary(2) + "')\nlr 0.1\n"
		l.write(token, text)
		l.files = map[fsm.Token]fstest.MapFS{token: {
			"config.yaml": {Data: []byte("wandb: {api_key: " + canary(2) + "}\nlr: 0.1\n")}, "a/b.pt": {Data: []byte(text)}, ".env": {Data: []byte(canary(3))}, "pipe": {Mode: fs.ModeNamedPipe},
		}}
		if id == ids[0] {
			l.finish(token, fsm.ClassUserError, 1)
		}
	}
	paths := map[string]bool{}
	for _, d := range doors(t, l) {
		if d.row == nil || d.method != "GET" {
			continue
		}
		for _, id := range ids {
			path := strings.NewReplacer("/queue/1", fmt.Sprint("/queue/", id), "/diff/1", fmt.Sprint("/diff/", ids[2])).Replace(d.path)
			paths[path] = true
			for _, query := range d.row.query {
				value := map[string]string{"id": fmt.Sprintf("%d&id=%d", ids[0], ids[2]), "text": canary(2), "sha256": "3", "cursor": "", "sort": "id", "status": "running"}[query]
				if value == "" {
					value = "1"
				}
				paths[path+"?"+query+"="+value] = true
			}
		}
	}
	for _, must := range []string{"/api/queue", fmt.Sprint("/api/queue/", ids[0]), fmt.Sprintf("/api/queue/%d/config?copy=1", ids[0]), fmt.Sprintf("/api/differences?id=%d&id=%d", ids[0], ids[2]), "/api/audit", "/api/events"} {
		if !paths[must] {
			t.Errorf("%s is not asked", must)
		}
	}
	answered := 0
	for path := range paths {
		for who, token := range map[string]string{"a viewer": tokenViewer, "another member": tokenBob, "the owner": tokenAna, "an administrator": tokenAdmin} {
			// The owner may read a run's files unmasked.
			isOwnFile := (token == tokenAna || token == tokenAdmin) && (strings.Contains(path, "/files/") || strings.Contains(path, "/zip"))
			if strings.HasPrefix(path, "/api/cluster/backup") || isOwnFile || (path == "/api/events" && token != tokenViewer) {
				continue
			}
			w := l.ask("GET", path, token, "")
			if w.Code == 200 {
				answered++
			}
			if i := strings.Index(w.Body.String(), "c4n4ry"); i >= 0 && !strings.Contains(path, "text=") {
				t.Errorf("%s tells %s: …%s", path, who, w.Body.String()[max(0, i-80):min(w.Body.Len(), i+30)])
			}
		}
	}
	if answered < 150 {
		t.Errorf("only %d answers", answered)
	}
	if q := decoded[api.Queue](t, l.ask("GET", "/api/queue?text="+canary(2), tokenViewer, "")); len(q.Experiments) > 0 {
		t.Error("a search finds a secret")
	}
	for line := range strings.Lines(l.logged()) {
		// The caller's own search text.
		if strings.Contains(line, "c4n4ry") && !strings.Contains(line, "text=c4n4ry") {
			t.Errorf("the log of the node has a secret: %s", line)
		}
	}
}

// The owner's copy of a config runs with the real values, even after editing. Another user is told
// which values to supply.
func TestCopiesUseTheRealValues(t *testing.T) {
	l := newLab(t)
	ids, _ := secretive(t, l)
	text := l.ask("GET", fmt.Sprintf("/api/queue/%d/config?copy=1", ids[0]), tokenAna, "").Body.String()
	if !strings.Contains(text, "hidden_value_1_") || !strings.Contains(text, "num_tokens: 512") {
		t.Fatal(text)
	}
	edited, err := json.Marshal(api.AddRequest{Config: "# a new line\nseed: 7\n" + strings.Replace(text, "lr: 0.1", "lr: 0.2", 1)})
	if err != nil {
		t.Fatal(err)
	}
	w := l.ask("POST", "/api/queue/add", tokenAna, string(edited))
	if w.Code != 201 {
		t.Fatal(w.Body)
	}
	v := l.state.View()
	got, was := v.Spec(v.Experiment(decoded[api.Added](t, w).Experiments[0].ID)), v.Spec(v.Experiment(ids[0]))
	want := "# a new line\nseed: 7\n" + strings.Replace(was.Config, "lr: 0.1", "lr: 0.2", 1)
	if got.Config != want {
		t.Errorf("got\n%s\nwant\n%s", got.Config, want)
	}
	w = l.ask("POST", "/api/queue/add", tokenBob, string(edited))
	if w.Code != 403 || !strings.Contains(w.Body.String(), "contains ana's secrets") {
		t.Errorf("another member: %d, %s", w.Code, w.Body)
	}
	rerun := fmt.Sprintf("/api/queue/%d/rerun", ids[2])
	if w := l.ask("POST", rerun, tokenAna, "{}"); w.Code != 201 {
		t.Errorf("the owner's rerun: %d, %s", w.Code, w.Body)
	}
	if w := l.ask("POST", rerun, tokenBob, "{}"); w.Code != 403 || !strings.Contains(w.Body.String(), "api-key, token and OPENAI_API_KEY") {
		t.Errorf("another member's rerun: %d, %s", w.Code, w.Body)
	}
	id := l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"a"}, Config: "wandb: {api_key: " + canary(1) + "}\nlr: 0.1\n"})
	rerun = fmt.Sprintf("/api/queue/%d/rerun", id)
	if w := l.ask("POST", rerun, tokenBob, `{}`); w.Code != 403 || !strings.Contains(w.Body.String(), "--set wandb.api_key=VALUE") {
		t.Errorf("another member's rerun: %d, %s", w.Code, w.Body)
	}
	if w := l.ask("POST", rerun, tokenBob, `{"set": ["wandb.api_key=mine"]}`); w.Code != 201 {
		t.Errorf("with a key of their own: %d, %s", w.Code, w.Body)
	}
}
