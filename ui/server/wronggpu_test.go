package server

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

// If a program picks a GPU on its own, both its owner and the user assigned to that GPU are warned.
func TestAstrayIsTold(t *testing.T) {
	l := story(t)
	l.devices = []api.Device{{ID: nodeA, State: "active", Astray: []api.Astray{{Experiment: 9, GPU: 1, Holder: 3}}}}
	want := "run 9 is using GPU 1, which is assigned to run 3"
	if d := decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenViewer, "")); !strings.HasPrefix(d.Reason, want) {
		t.Errorf("the experiment says %q", d.Reason)
	}
	if x := decoded[api.Explanation](t, l.ask("GET", "/api/queue/3/why", tokenViewer, "")); !strings.Contains(x.Sentence, want) {
		t.Errorf("why: %q", x.Sentence)
	}
	if got := (api.Astray{Experiment: 3, GPU: 2}).Message().String(); !strings.HasPrefix(got, "run 3 is using GPU 2, which is not assigned to it") {
		t.Error(got)
	}
}
