package server

import (
	"encoding/json"
	"math"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// A list is written by hand, and must be what encoding/json writes.
func TestQueueIsWrittenAsJSON(t *testing.T) {
	at, n, code, left := time.Date(2026, 3, 1, 12, 0, 0, 5000, time.UTC), uint64(7), -1, 1e-9
	full := api.Experiment{
		ID: 1, Name: "한글 <b>\"x\"\u2028", Project: "p\\q", User: "ana", Status: fsm.Running, Priority: fsm.Urgent, Reason: "a\tb", Sweep: &n,
		Params: api.Params{{Key: "lr", Value: json.RawMessage(`0.1`)}, {Key: "m<", Value: json.RawMessage(`"a & b"`)}}, Node: "gpu1", NodeID: "N", GPUs: []string{"GPU-1", "GPU-2"},
		Attempt: 2, Progress: &api.Progress{Epoch: 1, Epochs: 3, Fraction: 1.0 / 3, Left: &left, Basis: "b", Codes: api.Codes{"basis": message.New("state.held_by", "user", "<한>")}}, Position: 4,
		Metrics:   map[string]api.Value{"z": {Last: 1e21, Min: api.Number(math.NaN()), Max: api.Number(math.Inf(1))}, "a\"": {Last: -0.5}, "d": {Diverged: new(api.Number)}},
		ErrorLine: "e", ExitCode: &code, Class: fsm.ClassUserError, Message: "m\x7f", Cancelling: true, Tags: []string{"t"},
		CreatedAt: at, StartedAt: &at, EndedAt: &at, FrozenSince: &at, Index: 9,
		Codes: api.Codes{"reason": message.New("state.held_by", "user", "a & b"), "message": message.New("state.restarted"), "error_line": message.Plain("a\"b\"")},
	}
	plain := api.Experiment{Params: api.Params{{Key: "seed", Value: json.RawMessage(`7`)}, {Key: "amp", Value: json.RawMessage(`true`)}}, Progress: &api.Progress{Fraction: 1}}
	q := api.Queue{Experiments: []api.Experiment{full, {}, plain}, Next: "abc", Counts: map[fsm.Status]int{fsm.Running: 1}}
	want, err := json.Marshal(q)
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	if err := answerQueue(w, q); err != nil || w.Body.String() != string(want)+"\n" {
		t.Errorf("%v\ngot  %s\nwant %s", err, w.Body, want)
	}
	job := &api.UpstreamJob{UID: "1", StartedAt: new("now"), Progress: 0.5, CurrentMetrics: map[string]any{"b": 1.5, "a<": nil}, Tags: []string{}}
	for _, added := range []api.Added{
		{}, {Experiments: []api.Experiment{{Tags: []string{}}}, Warnings: []api.Problem{}, Job: &api.UpstreamJob{}},
		{Experiments: q.Experiments, Sweep: &n, Job: job, Warnings: []api.Problem{{Line: 2, Message: "한", Hint: "h", Codes: full.Codes}, {}}, Index: 3},
	} {
		want, err := json.Marshal(added)
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		if err := answerAdded(w, added); err != nil || w.Body.String() != string(want)+"\n" {
			t.Errorf("%v\ngot  %s\nwant %s", err, w.Body, want)
		}
	}
}
