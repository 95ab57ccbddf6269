package server

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func cloneBody(t *testing.T, d api.Draft) string {
	t.Helper()
	body, err := json.Marshal(api.CloneRequest{Config: d.Config, Name: d.Name, Code: d.Code, KeepEnv: d.Env})
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestCloneKeepsVariablesAndSecretsForTheirOwner(t *testing.T) {
	l := newLab(t)
	const key = `c4n4ry,with\back]slash`
	added := decoded[api.Added](t, l.want(201, "POST", "/api/queue/add", tokenAna,
		fmt.Sprintf(`{"command": ["python", "train.py", "{--lr}", "--api-key", %q], "set": ["lr=[0.1, 0.01]"], "env": {"MODE": "c4n4ry-mode"}, "priority": "high"}`, key)))
	id := added.Experiments[1].ID
	w := l.want(200, "GET", api.QueuePath(id, "/draft?set=lr%3D0.5"), tokenAna, "")
	d := decoded[api.Draft](t, w)
	if strings.Contains(w.Body.String(), "c4n4ry") || !d.Own || !slices.Equal(d.Env, []string{"MODE"}) || !slices.Equal(d.Secrets, []string{"api-key"}) || d.Count != 2 {
		t.Fatal(w.Body)
	}

	made := decoded[api.Added](t, l.want(201, "POST", api.QueuePath(id, "/clone"), tokenAna, cloneBody(t, d))).Experiments
	v := l.state.View()
	got, was := v.Spec(v.Experiment(made[0].ID)), v.Spec(v.Experiment(id))
	if len(made) != 1 || !slices.Equal(got.Command, was.Command) || !reflect.DeepEqual(got.Env, was.Env) || got.Priority != was.Priority || got.Rerun != id || !strings.HasPrefix(got.Config, "lr: 0.5\n") {
		t.Errorf("%d were made of %+v", len(made), got)
	}
	for _, path := range []string{"", "/config", "/draft"} {
		if body := l.want(200, "GET", api.QueuePath(made[0].ID, path), tokenBob, "").Body.String(); strings.Contains(body, "c4n4ry") {
			t.Errorf("%s of the clone tells another member: %s", path, body)
		}
	}

	d = decoded[api.Draft](t, l.want(200, "GET", api.QueuePath(id, "/draft?whole=1"), tokenBob, ""))
	if d.Own || !strings.Contains(d.Config, "lr: [0.1, 0.01]") {
		t.Errorf("the whole sweep for another member: %+v", d)
	}
	l.want(403, "POST", api.QueuePath(id, "/clone"), tokenBob, cloneBody(t, api.Draft{Config: d.Config}))
	dropped := l.want(201, "POST", api.QueuePath(id, "/clone"), tokenBob, `{"command": ["env"], "keep_env": ["MODE"]}`)
	if body := dropped.Body.String(); !strings.Contains(body, "does not get ana's private variables") {
		t.Errorf("another member is not told of the variables: %s", body)
	}
	if v := l.state.View(); len(v.Spec(v.Experiment(made[0].ID+1)).Env) > 0 {
		t.Error("another member's clone has the variables")
	}
	l.want(400, "GET", api.QueuePath(id, "/draft?set=lr"), tokenAna, "")
}

func TestCheckAnswersAMistakeWithoutAnErrorStatus(t *testing.T) {
	l := newLab(t)
	const half = `{"config": "lr: [0.1,"}`
	refused := decoded[api.Error](t, l.want(400, "POST", "/api/queue/preview", tokenViewer, half))
	if got := decoded[api.Checked](t, l.want(200, "POST", "/api/queue/check", tokenViewer, half)); !reflect.DeepEqual(got.Problem, &refused) {
		t.Errorf("the check says %+v, the preview %+v", got.Problem, refused)
	}
	if got := decoded[api.Checked](t, l.want(200, "POST", "/api/queue/check", tokenViewer, `{"config": "lr: [1, 2]"}`)); got.Problem != nil || got.Count != 2 {
		t.Errorf("a good config: %+v", got)
	}
}
