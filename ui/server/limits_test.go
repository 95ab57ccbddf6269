package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// command is the start of a submission's JSON body.
const command = `{"command": ["true"]`

// All users can read the limits. Administrators can change them and must specify the subject.
func TestLimitsForAllToRead(t *testing.T) {
	l := newLab(t)
	for _, c := range []struct {
		method, path, token, body string
		code                      int
	}{
		{"PATCH", "/api/limits", tokenAna, `{"everyone": true, "gpus": 4}`, 403},
		{"PATCH", "/api/limits", tokenAdmin, `{"gpus": 4}`, 400}, // no subject
		{"PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "project": "cats", "gpus": 4}`, 400},
		{"PATCH", "/api/limits", tokenAdmin, `{"user": "ana"}`, 400},
		{"PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "gpus": -2}`, 422},
		{"PATCH", "/api/limits", tokenAdmin, `{"project": "cats", "urgent": true}`, 422},
		{"PATCH", "/api/limits", tokenAdmin, `{"everyone": true, "gpus": 4, "waiting": 2}`, 200},
		{"PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "gpus": -1}`, 200},
		{"PATCH", "/api/limits", tokenAdmin, `{"project": "cats", "disk": 5000000000}`, 200},
		{"DELETE", "/api/limits", tokenAdmin, ``, 400},
		{"DELETE", "/api/limits?project=dogs", tokenAdmin, ``, 404},
	} {
		if w := l.ask(c.method, c.path, c.token, c.body); w.Code != c.code {
			t.Errorf("%s %s %s: %d, want %d: %s", c.method, c.path, c.body, w.Code, c.code, w.Body)
		}
	}
	var got []string
	amount := func(n *int64) string {
		if n == nil {
			return "-"
		}
		return fmt.Sprint(*n)
	}
	for _, x := range decoded[api.LimitsAnswer](t, l.ask("GET", "/api/limits", tokenViewer, "")).Limits {
		if x.Everyone || x.User == "ana" || x.User == "bob" || x.Project != "" {
			got = append(got, fmt.Sprintf("%s%s: %s %s %s %v", x.User, x.Project, amount(x.GPUs.Limit), amount(x.Waiting.Limit), amount(x.Disk.Limit), x.Set))
		}
	}
	want := ": 4 2 - [gpus waiting], ana: - 2 - [gpus], bob: 4 2 - [], cats: - - 5000000000 [disk]"
	if text := strings.Join(got, ", "); text != want {
		t.Errorf("got  %s\nwant %s", text, want)
	}
}

// A submission above a limit is rejected with a hint, and the preview warns of it.
func TestSubmissionAboveALimit(t *testing.T) {
	l := newLab(t)
	l.ask("PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "waiting": 0}`)
	if w := l.ask("POST", "/api/queue/preview", tokenAna, command+`}`); w.Code != 200 || !strings.Contains(w.Body.String(), "would be rejected: queue limit exceeded: ana has") {
		t.Errorf("the preview does not say it: %d %s", w.Code, w.Body)
	}
	if w := l.ask("POST", "/api/queue/add", tokenAna, command+`}`); w.Code != 409 || !strings.Contains(w.Body.String(), "ana's limit of 0") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if w := l.ask("POST", "/api/queue/add", tokenBob, command+`}`); w.Code != 201 {
		t.Errorf("bob has no limit: %d %s", w.Code, w.Body)
	}
}

// Without the permission, urgent is lowered to high, and users can reorder only their own
// experiments.
func TestUrgentAndPassingOthers(t *testing.T) {
	l := newLab(t)
	l.ask("PATCH", "/api/limits", tokenAdmin, `{"everyone": true, "urgent": false}`)
	add := func(token, priority string) api.Added {
		w := l.ask("POST", "/api/queue/add", token, command+`, "priority": "`+priority+`"}`)
		if w.Code != 201 {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		return decoded[api.Added](t, w)
	}
	lowered := add(tokenAna, "urgent")
	if e := lowered.Experiments[0]; e.Priority != fsm.High || !strings.Contains(fmt.Sprint(lowered.Warnings), "not allowed to use urgent") {
		t.Errorf("priority %s, %+v", e.Priority, lowered.Warnings)
	}
	if e := add(tokenAdmin, "urgent").Experiments[0]; e.Priority != fsm.Urgent {
		t.Errorf("an administrator's is %s", e.Priority)
	}
	first := add(tokenAna, "low").Experiments[0].ID
	bobs := add(tokenBob, "low").Experiments[0].ID
	last := add(tokenAna, "low").Experiments[0].ID
	order := func() (ids []uint64) {
		for _, e := range l.state.View().Queue() {
			if e.Priority == fsm.Low {
				ids = append(ids, e.ID)
			}
		}
		return ids
	}
	path := func(id uint64, action string) string { return fmt.Sprintf("/api/queue/%d%s", id, action) }
	for _, c := range []struct {
		method, path, token, body string
		code                      int
		want                      []uint64
	}{
		{"PATCH", path(last, ""), tokenAna, `{"priority": "urgent"}`, 403, []uint64{first, bobs, last}},
		{"POST", path(last, "/move"), tokenAna, `{"to": "top"}`, 200, []uint64{last, bobs, first}},
		{"POST", path(bobs, "/move"), tokenBob, `{"to": "top"}`, 403, []uint64{last, bobs, first}},
		{"POST", path(bobs, "/move"), tokenAdmin, `{"to": "top"}`, 200, []uint64{bobs, last, first}},
		{"PATCH", path(first, ""), tokenAna, `{"priority": "normal"}`, 200, []uint64{bobs, last}},
		// Back to its original position, and no further.
		{"PATCH", path(first, ""), tokenAna, `{"priority": "low", "order": [-99]}`, 200, []uint64{bobs, first, last}},
	} {
		w := l.ask(c.method, c.path, c.token, c.body)
		if got := order(); w.Code != c.code || fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s %s: %d, order %v, want %d, %v: %s", c.path, c.body, w.Code, got, c.code, c.want, w.Body)
		}
	}
	l.ask("PATCH", "/api/limits", tokenAdmin, `{"user": "ana", "urgent": true}`)
	if w := l.ask("PATCH", path(last, ""), tokenAna, `{"priority": "urgent"}`); w.Code != 200 {
		t.Errorf("a limit grants it: %d %s", w.Code, w.Body)
	}
	if !decoded[api.Me](t, l.ask("GET", "/api/me", tokenAna, "")).Urgent || decoded[api.Me](t, l.ask("GET", "/api/me", tokenBob, "")).Urgent {
		t.Error("ana may, bob may not")
	}
}
