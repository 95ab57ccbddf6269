package server

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func TestLogFiles(t *testing.T) {
	l := labWithMedia(t, map[string]string{
		runs.Output: "", "train.log": "key " + canary(1) + "\ngain is 0.5\n", "other.log": "x", "kaggle.json": "{}",
	})
	token := l.state.View().Experiment(1).Token
	l.apply(&fsm.Observe{Token: token, Node: nodeA, Logs: []string{"train.log", "kaggle.json"}})
	for route, want := range map[string]string{
		"":                                            `"train.log"`,
		"/logs?file=train.log":                        "***\ngain",
		"/logs?file=train.log&from=12&max=3":          "***",
		"/logs?file=train.log&tail=1":                 "gain is 0.5",
		"/logs/lines?file=train.log":                  `"lines":[2]`,
		"/logs/find?file=train.log&text=gain":         `"lines":[1]`,
		"/logs/find?file=train.log&text=" + canary(1): `"lines":[]`,
	} {
		if got := l.want(200, "GET", api.QueuePath(1, route), tokenBob, "").Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", route, got, want)
		}
	}
	l.want(404, "GET", "/api/queue/1/logs?file=other.log", tokenAna, "")
	l.want(403, "GET", "/api/queue/1/logs?file=kaggle.json", tokenBob, "")
	w := l.want(200, "POST", "/api/rules/preview", tokenAna, `{"project": "cats", "rules": ["gain is {gain}"]}`)
	if got := decoded[api.RulesPreview](t, w); got.Rules[0].Matches != 1 {
		t.Errorf("the preview is %+v, want one match", got)
	}
}

func TestFollowATruncatedLogFile(t *testing.T) {
	l := labWithMedia(t, nil)
	token := l.state.View().Experiment(1).Token
	l.apply(&fsm.Observe{Token: token, Node: nodeA, Logs: []string{"train.log"}})
	f := startFollow(t, l.client(l.serve(), tokenAna), 1, client.LogOptions{File: "train.log"})
	for _, step := range []struct{ content, want string }{{"a\n", "a\n"}, {"a\nb\n", "a\nb\n"}, {"c\n", "a\nb\nc\n"}} {
		l.mu.Lock()
		l.files[token] = fstest.MapFS{"train.log": {Data: []byte(step.content)}}
		l.mu.Unlock()
		within(t, step.want, func() bool { s, _ := f.so(); return s == step.want })
	}
	l.finish(token, fsm.ClassCompleted, 0)
	if err := f.group.Wait(); err != nil || len(f.notes) != 1 {
		t.Errorf("ended with %v and the notes %q, want one note", err, f.notes)
	}
}
