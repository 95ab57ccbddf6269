package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// An experiment that names a file of an unfinished run waits for it. A file that can never exist is
// rejected at submission.
func TestFilesOfEarlierRuns(t *testing.T) {
	l := newLab(t)
	first := l.submit("ana", fsm.Spec{Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}})
	w := l.ask("POST", "/api/queue/add", tokenAna, `{"command":["evaluate"],"files":{"init.pt":"1/checkpoints/latest.pt"}}`)
	if w.Code != http.StatusCreated {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if s := l.state.View().Batch(2).Spec; len(s.After) != 1 || s.After[0] != first || len(s.Files) != 1 || s.Files[0] != (fsm.EarlierFile{Name: "init.pt", Experiment: 1, Path: "checkpoints/latest.pt", Deferred: true}) {
		t.Errorf("stored as %+v", s)
	}
	if d := decoded[api.Detail](t, l.ask("GET", "/api/queue/2", tokenAna, "")); d.Spec.Files["init.pt"] != "1/checkpoints/latest.pt" {
		t.Errorf("shown as %v", d.Spec.Files)
	}
	for body, says := range map[string]string{
		`{"command":["x"],"files":{"a":"9/b"}}`:       "run 9, which does not exist",
		`{"command":["x"],"files":{"../a":"1/b"}}`:    "is not a valid destination",
		`{"command":["x"],"files":{"a":"latest"}}`:    "does not refer to a file of an earlier run",
		`{"command":["x"],"files":{"a":"1/../../b"}}`: "does not refer to a file of an earlier run",
	} {
		if w := l.ask("POST", "/api/queue/add", tokenAna, body); w.Code/100 != 4 || !strings.Contains(w.Body.String(), says) {
			t.Errorf("%s: %d %s", body, w.Code, w.Body)
		}
	}
}
