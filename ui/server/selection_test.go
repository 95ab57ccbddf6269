package server

import (
	"net/http"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestSelectFields(t *testing.T) {
	l := newLab(t)
	l.submit("ana", fsm.Spec{Name: "vit", Project: "p"})
	l.submit("ana", fsm.Spec{Name: "resnet", Project: "p"})
	l.submit("bob", fsm.Spec{Name: "vit", Project: "p"})
	for _, c := range []struct {
		token, selection string
		status           int
		want             []uint64
	}{
		{tokenAna, `{"mine":true}`, http.StatusOK, []uint64{1, 2}},
		{tokenBob, `{"user":"me"}`, http.StatusOK, []uint64{3}},
		{tokenAna, `{"text":"name:vit"}`, http.StatusOK, []uint64{1}},
		{tokenAdmin, `{"text":"name:vit"}`, http.StatusOK, []uint64{1, 3}},
		{tokenAdmin, `{"ids":[2,3],"user":"ana"}`, http.StatusOK, []uint64{2}},
		{tokenAdmin, `{"mine":true,"project":"p"}`, http.StatusNotFound, nil},
		{tokenAna, `{"ids":[3]}`, http.StatusNotFound, nil},
		{tokenAdmin, `{"text":" \"\" "}`, http.StatusBadRequest, nil},
		{tokenAdmin, `{"zone":"UTC"}`, http.StatusBadRequest, nil},
		{tokenAdmin, `{"text":"ended>7d"}`, http.StatusBadRequest, nil},
	} {
		w := l.ask("POST", "/api/queue/bulk", c.token, `{"action":"patch","patch":{"add_tags":["x"]},"select":`+c.selection+`}`)
		if w.Code != c.status {
			t.Errorf("%s: status %d, want %d: %s", c.selection, w.Code, c.status, w.Body)
		} else if c.want != nil && !slices.Equal(decoded[api.Changed](t, w).Experiments, c.want) {
			t.Errorf("%s: got %s, want %v", c.selection, w.Body, c.want)
		}
	}
}

func TestOwnerLearnsWhoStoppedHerRun(t *testing.T) {
	l := newLab(t)
	for range 4 {
		l.submit("ana", fsm.Spec{Project: "p"})
	}
	attempt := l.start(4)
	l.ask("POST", "/api/queue/bulk", tokenAdmin, `{"action":"hold","ids":[1],"reason":"too large"}`)
	l.ask("POST", "/api/queue/bulk", tokenAdmin, `{"action":"cancel","ids":[2],"reason":"too large"}`)
	l.ask("POST", "/api/queue/bulk", tokenAna, `{"action":"cancel","ids":[3],"reason":"a typo"}`)
	l.ask("POST", "/api/queue/bulk", tokenAdmin, `{"action":"cancel","ids":[4]}`)
	l.finish(attempt, fsm.ClassCancelled, 143)
	admin := decoded[api.Me](t, l.ask("GET", "/api/me", tokenAdmin, "")).User
	for id, want := range map[uint64]string{
		1: "Held by " + admin + ": too large",
		2: "cancelled by " + admin + ": too large",
		3: "a typo",
		4: "cancelled by " + admin,
	} {
		if got := decoded[api.Detail](t, l.ask("GET", api.QueuePath(id, ""), tokenAna, "")).Message; got != want {
			t.Errorf("run %d: message %q, want %q", id, got, want)
		}
	}
}
