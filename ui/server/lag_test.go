package server

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// laggingCluster commits to the lab's state but serves reads from a replica that is stuck.
type laggingCluster struct {
	*lab
	replica *fsm.State
}

func (c laggingCluster) State() *fsm.State { return c.replica }

func (laggingCluster) Barrier(context.Context) error {
	return fmt.Errorf("wait for log index: %w", context.DeadlineExceeded)
}

// lag freezes the replica that the server reads, until catchUp is called.
func (l *lab) lag() (catchUp func()) {
	l.t.Helper()
	var b bytes.Buffer
	replica := fsm.New()
	if err := l.state.View().Write(&b); err != nil {
		l.t.Fatal(err)
	}
	if err := replica.Restore(&b); err != nil {
		l.t.Fatal(err)
	}
	l.srv.Cluster = laggingCluster{l, replica}
	return func() { l.srv.Cluster = l }
}

func TestSubmissionOnALaggingReplica(t *testing.T) {
	const search = `{"config": "cvlab:\n  search: {trials: 4, metric: loss, ranges: {lr: {min: 0.1, max: 1}}}\nlr: 1\n"}`
	for _, c := range []struct {
		name, path, body string
		count            int
	}{
		{"command", "/api/queue/add", `{"command": ["true"]}`, 1},
		{"held", "/api/queue/add", `{"command": ["true"], "hold": true}`, 1},
		{"sweep", "/api/queue/add", `{"config": "project: p\nlr: [1, 2, 3]\n", "name": "lr_{{lr}}"}`, 3},
		{"search", "/api/queue/add", search, 4},
		{"rerun", "/api/queue/1/rerun", `{}`, 1},
		{"clone", "/api/queue/1/clone", `{"config": "project: p\nlr: [4, 5]\n"}`, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLab(t)
			submit := func(path, body, key string) (added api.Added, location string) {
				t.Helper()
				w := l.ask("POST", path, tokenAna, body, api.HeaderKey+": "+key)
				if err := json.Unmarshal(w.Body.Bytes(), &added); err != nil || w.Code != http.StatusCreated {
					t.Fatalf("status %d, %v: %s", w.Code, err, w.Body)
				}
				return added, w.Header().Get("Location")
			}
			submit("/api/queue/add", `{"config": "project: p\nlr: 1\n"}`, "first")
			catchUp := l.lag()
			submit("/api/queue/add", `{"command": ["true"]}`, "unseen")
			got, location := submit(c.path, c.body, "k")
			repeated, _ := submit(c.path, c.body, "k")
			if len(got.Experiments) != c.count || got.Job == nil || location != "/api/queue/3" {
				t.Fatalf("got %+v at %q, want %d experiments from 3 on", got, location, c.count)
			}
			if w := l.ask("GET", location, tokenAna, ""); w.Code != http.StatusServiceUnavailable {
				t.Errorf("the lagging node answers %d for the new experiment, want 503", w.Code)
			}
			catchUp()
			want, _ := submit(c.path, c.body, "k")
			for _, added := range []api.Added{got, repeated} {
				if diff := cmp.Diff(want, added,
					cmpopts.IgnoreFields(api.Experiment{}, "CreatedAt", "Position", "WaitedSeconds", "Codes"),
					cmpopts.IgnoreFields(api.UpstreamJob{}, "CreatedAt", "QueuedAt"),
					cmpopts.IgnoreFields(api.Added{}, "Warnings"),
				); diff != "" {
					t.Errorf("(-caught up +lagging):\n%s", diff)
				}
			}
		})
	}
}

// A route that responds with the changed record must not respond with the old one, or with 404.
func TestChangeOnALaggingReplica(t *testing.T) {
	for _, c := range []struct {
		method, path, body string
		status             int
	}{
		{"POST", "/api/reports", `{"title": "Week 1", "text": "text"}`, 201},
		{"POST", "/api/views", `{"name": "Best", "address": "/projects/p?sort=loss"}`, 201},
		{"POST", "/api/reservations", `{"nodes": ["gpu1"], "to": "` + time.Now().Add(time.Hour).Format(time.RFC3339) + `"}`, 201},
		{"PATCH", "/api/limits", `{"user": "ana", "gpus": 2}`, 200},
		{"PATCH", "/api/projects/p", `{"notes": "see the wiki"}`, 200},
		{"PATCH", "/api/projects", `{"keep": "90d"}`, 200},
		{"PATCH", "/api/readers", `{"project": "p", "add": ["ana"]}`, 200},
		{"PATCH", "/api/scheduling", `{"packing": true}`, 200},
		{"PATCH", "/api/cluster/accounts", `{"rule": "person"}`, 200},
	} {
		t.Run(c.method+c.path, func(t *testing.T) {
			l := newLab(t)
			l.apply(&fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}}})
			catchUp := l.lag()
			w := l.ask(c.method, c.path, tokenAdmin, c.body, api.HeaderKey+": k")
			var problem api.Error
			err := json.Unmarshal(w.Body.Bytes(), &problem)
			if err != nil || w.Code != http.StatusServiceUnavailable || !problem.OutcomeUnknown() || problem.Key != "k" {
				t.Fatalf("status %d, %v: %s", w.Code, err, w.Body)
			}
			catchUp()
			if w := l.ask(c.method, c.path, tokenAdmin, c.body, api.HeaderKey+": k"); w.Code != c.status {
				t.Errorf("the repeat has status %d, want %d: %s", w.Code, c.status, w.Body)
			}
		})
	}
}
