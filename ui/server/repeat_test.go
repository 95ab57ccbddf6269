package server

import (
	"net/http"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// submitWithKey sends a submission under a key, and returns the IDs in the response.
func submitWithKey(t *testing.T, l *lab, path, body, key string) (ids []uint64) {
	t.Helper()
	w := l.ask("POST", path, tokenAna, body, api.HeaderKey+": "+key)
	if w.Code != http.StatusCreated || w.Header().Get(api.HeaderIndex) == "" {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	for _, e := range decoded[api.Added](t, w).Experiments {
		ids = append(ids, e.ID)
	}
	return ids
}

// The node lowers the priority of the repeat, but not of the original.
func TestRepeatWithAnotherDerivedCommand(t *testing.T) {
	const search = `{"command": ["train", "{lr}"], "priority": "high", "search": ["trials=2", "ranges.lr={min: 0.1, max: 0.9}"]}`
	for path, body := range map[string]string{
		"/api/queue/add":      `{"command": ["true"], "priority": "high"}`,
		"/api/queue/1/rerun":  `{"priority": "high"}`,
		"/api/queue/1/like":   `{"priority": "high"}`,
		"/api/queue/1/clone":  `{"config": "project: p\nlr: [4, 5]\n", "priority": "high"}`,
		"/api/queue/2/extend": `{"trials": 2}`,
	} {
		t.Run(path, func(t *testing.T) {
			l := newLab(t)
			l.want(http.StatusOK, "PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "high": true}`)
			submitWithKey(t, l, "/api/queue/add", `{"command": ["true"]}`, "first")
			submitWithKey(t, l, "/api/queue/add", search, "second")
			want := submitWithKey(t, l, path, body, "k")
			l.want(http.StatusOK, "PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "high": false}`)
			if got := submitWithKey(t, l, path, body, "k"); !slices.Equal(got, want) {
				t.Errorf("the repeat has %v, want %v", got, want)
			}
			if w := l.ask("POST", "/api/queue/add", tokenAna, `{"command": ["false"]}`, api.HeaderKey+": k"); w.Code != http.StatusConflict {
				t.Errorf("another request with the key has status %d", w.Code)
			}
		})
	}
}

// The second node lacks the code, and learns only from the leader that the first has queued the
// run.
func TestRepeatThatANodeWouldReject(t *testing.T) {
	l := newLab(t)
	const digest = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	const body = `{"config": "project: p\nlr: [1, 2]\ncvlab: {command: train}\n", "code": "` + digest + `", "key": "k"}`
	add := func() int { return l.ask("POST", "/api/queue/add", tokenAna, body).Code }
	if status := add(); status/100 != 4 {
		t.Fatalf("without the code: status %d", status)
	}
	l.OnBarrier.Store(new(func() {
		l.snapshots[digest] = api.CodeSnapshot{}
		if status := add(); status != http.StatusCreated {
			t.Errorf("on the first node: status %d", status)
		}
		delete(l.snapshots, digest)
	}))
	got := decoded[api.Added](t, l.want(http.StatusCreated, "POST", "/api/queue/add", tokenAna, body))
	if len(got.Experiments) != 2 || got.Experiments[0].ID != 1 || got.Sweep == nil || got.Job == nil {
		t.Errorf("the second node responds with %+v", got)
	}
	if status := l.ask("POST", "/api/queue/add", tokenBob, body).Code; status/100 != 4 {
		t.Errorf("another user with the key gets status %d", status)
	}
}

func TestRejectionWithAKeyNeedsTheLeader(t *testing.T) {
	l := newLab(t)
	l.SetLeader("")
	l.want(http.StatusServiceUnavailable, "POST", "/api/queue/add", tokenAna, `{"key": "k"}`)
	l.want(http.StatusBadRequest, "POST", "/api/queue/add", tokenAna, `{}`)
}

// Once they are requeued, the selection matches no experiments, or others.
func TestRepeatedRetryOfASelection(t *testing.T) {
	l := newLab(t)
	for _, failed := range []int{1, 0, 1} {
		for range failed {
			l.finish(l.start(l.submit("ana", fsm.Spec{Project: "p"})), fsm.ClassUserError, 1)
		}
		w := l.ask("POST", "/api/queue/bulk", tokenAna, `{"action": "retry", "select": {"status": ["failed"]}}`, api.HeaderKey+": k")
		if w.Code != http.StatusOK || !slices.Equal(decoded[api.Changed](t, w).Experiments, []uint64{1}) {
			t.Fatalf("status %d: %s", w.Code, w.Body)
		}
	}
}
