package server

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// A long poll returns as soon as its response may have changed, and at the latest when it times
// out.
func TestReadsWaitForNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := story(t)
		index := l.ask("GET", "/api/queue?project=birds", tokenViewer, "").Header().Get(api.HeaderIndex)
		for _, c := range []struct {
			path string
			news func()
			want time.Duration
		}{
			{"/api/queue?project=birds", func() { l.submit("ana", fsm.Spec{Project: "birds"}) }, time.Second},
			{"/api/queue?project=birds", func() { l.submit("ana", fsm.Spec{Project: "dogs"}) }, 4 * time.Second},
			{"/api/queue?user=bob&status=running", func() { l.submit("bob", fsm.Spec{Project: "dogs"}) }, time.Second},
			{"/api/queue?sweep=6", func() { l.apply(&fsm.Cancel{Experiments: []uint64{8}}) }, time.Second},
			{"/api/queue/4", func() { l.apply(&fsm.Hold{Experiments: []uint64{4}}) }, time.Second},
			{"/api/queue/4", func() { l.apply(&fsm.Hold{Experiments: []uint64{7}}) }, 4 * time.Second},
		} {
			began := time.Now()
			mark := "?"
			if strings.Contains(c.path, "?") {
				mark = "&"
			}
			var w *httptest.ResponseRecorder
			var asking sync.WaitGroup
			asking.Go(func() { w = l.ask("GET", c.path+mark+"wait=4s&index="+index, tokenViewer, "") })
			time.Sleep(time.Second)
			c.news()
			asking.Wait()
			if took := time.Since(began); w.Code != 200 || took != c.want {
				t.Errorf("%s: %d after %s, want %s: %s", c.path, w.Code, took, c.want, w.Body)
			}
			index = w.Header().Get(api.HeaderIndex)
		}
		began := time.Now()
		l.ask("GET", "/api/queue/4?wait=4s&index=1", tokenViewer, "") // there is already a change
		w := l.ask("GET", "/api/queue/4?wait=4s&index=999999", tokenViewer, "")
		if took := time.Since(began); took != 0 || w.Header().Get(api.HeaderIndex) != fmt.Sprint(l.state.Index()) {
			t.Errorf("a place that this log has not reached: %s, index %s", took, w.Header().Get(api.HeaderIndex))
		}
		for query, want := range map[string]int{"index=3": 400, "wait=ever": 400, "wait=11m": 400, "wait=1s&index=x": 400, "wait=0s": 200} {
			if w := l.ask("GET", "/api/queue?"+query, tokenViewer, ""); w.Code != want {
				t.Errorf("%s: %d, want %d", query, w.Code, want)
			}
		}
		if w := l.ask("GET", "/api/devices?wait=1s", tokenViewer, ""); w.Code != 400 {
			t.Errorf("a route that cannot wait: %d", w.Code)
		}
	})
}

// A user who has not seen the newest notes cannot overwrite them, and individual tags are never
// lost.
func TestEditsDependOnWhatWasRead(t *testing.T) {
	l := story(t)
	for _, path := range []string{"/api/queue/1", "/api/projects/cats"} {
		edit := func(body, tag string) *httptest.ResponseRecorder {
			return l.ask("PATCH", path, tokenAdmin, body, "If-Match: "+tag)
		}
		seen := l.ask("GET", path, tokenAdmin, "").Header().Get("ETag")
		first := edit(`{"notes":"mine","add_tags":["a","b"]}`, seen)
		if first.Code != 200 || first.Header().Get("ETag") == seen || first.Header().Get("ETag") != l.ask("GET", path, tokenAdmin, "").Header().Get("ETag") {
			t.Errorf("%s: %d, %s", path, first.Code, first.Body)
		}
		if w := edit(`{"notes":"theirs"}`, seen); w.Code != 412 || !strings.Contains(w.Body.String(), "fetch it again") {
			t.Errorf("%s: an edit of what has changed: %d, %s", path, w.Code, w.Body)
		}
		if w := edit(`{"add_tags":["c"],"remove_tags":["a"]}`, "*"); w.Code != 200 {
			t.Errorf("%s: %d, %s", path, w.Code, w.Body)
		}
		if got := decoded[struct {
			Tags  []string
			Notes string
		}](t, l.ask("GET", path, tokenAdmin, "")); !slices.Equal(got.Tags, []string{"b", "c"}) || got.Notes != "mine" {
			t.Errorf("%s: %+v", path, got)
		}
		if w := edit(`{"notes":""}`, `"a", "b"`); w.Code != 400 {
			t.Errorf("two conditions: %d", w.Code)
		}
	}
}

// Scripts for cvlab-kit's server find the fields that they expect after a submission, and its other
// routes point to their replacements.
func TestScriptsOfUpstreamFindTheirWay(t *testing.T) {
	l := newLab(t)
	w := l.ask("POST", "/api/queue/add", tokenAna, `{"config":"project: cats\nlr: [0.1]\ncvlab: {command: train}\n","priority":"high","device":"any"}`)
	var added struct {
		Sweep uint64
		Job   struct {
			UID    string `json:"experiment_uid"`
			Status string
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &added); err != nil || added.Job.UID != "1" || added.Job.Status != "queued" {
		t.Fatalf("%v: %s", err, w.Body)
	}
	if q := decoded[api.Queue](t, l.ask("GET", fmt.Sprint("/api/queue?sweep=", added.Sweep), tokenAna, "")); len(q.Experiments) != 1 {
		t.Errorf("a sweep of one value finds %d experiments", len(q.Experiments))
	}
	if w := l.ask("POST", "/api/queue/experiment/"+added.Job.UID+"/cancel", tokenAna, ""); w.Code != 200 {
		t.Errorf("cancel: %d, %s", w.Code, w.Body)
	}
	for path, want := range map[string]string{
		"/api/queue/experiment/1": "GET /api/queue/1", "/api/queue/job/1/log": "GET /api/queue/1/logs", "/api/queue/job/1/priority": "PATCH /api/queue/1",
		"/api/events/stream": "GET /api/events", "/api/queue/experiments": "GET /api/queue/list", "/api/projects/": "/api/projects", "/api/runs/cats/a": "name:a",
		"/api/queue/cancel/7": "POST /api/queue/7/cancel", "/api/nonsense/": "GET /api/openapi.json",
	} {
		if w := l.ask("GET", path, tokenAna, ""); w.Code != 404 || !strings.Contains(decoded[api.Error](t, w).Hint, want) {
			t.Errorf("%s: %d, %s; want %s", path, w.Code, w.Body, want)
		}
	}
}

// A bulk action lists the experiments that it left unchanged.
func TestActionsNameTheUnchanged(t *testing.T) {
	l := story(t)
	changed := decoded[api.Changed](t, l.ask("POST", "/api/queue/bulk", tokenAdmin, `{"action":"cancel","ids":[4,1,400]}`))
	if len(changed.Unchanged) != 2 || changed.Unchanged[0].ID != 1 || *changed.Unchanged[0].Status != fsm.Completed || changed.Unchanged[1].ID != 400 || changed.Unchanged[1].Status != nil {
		t.Errorf("%+v", changed)
	}
}

// A long poll may outlast the server's read and write timeouts.
func TestWaitingReadsOutliveDeadlines(t *testing.T) {
	l := story(t)
	l.srv.bodyTime = 50 * time.Millisecond
	resp := openStream(t, l.serve()+"/api/queue/4?wait=2500ms", tokenViewer, "")
	defer resp.Body.Close()
	var d api.Detail
	if err := json.NewDecoder(resp.Body).Decode(&d); err != nil || d.ID != 4 {
		t.Errorf("%v: %+v", err, d)
	}
}
