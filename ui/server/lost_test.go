package server

import (
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestMissingFilesAreNamed(t *testing.T) {
	l := newLab(t)
	token := l.start(l.submit("ana", fsm.Spec{Command: []string{"train"}}))
	l.finish(token, fsm.ClassCompleted, 0)
	best := &fstest.MapFile{Sys: runs.ErrLost}
	l.files = map[fsm.Token]fstest.MapFS{token: {
		"out/best.pt": best, "out/last.pt": {}, "code/.git/config": best, ".cvlab/previous/code/.git/config": {},
	}}
	l.outputErr = runs.ErrLost
	says := func(w *httptest.ResponseRecorder, text string) {
		t.Helper()
		if !strings.Contains(w.Body.String(), text) || !strings.Contains(w.Body.String(), "gpu1") {
			t.Errorf("%q or the machine is not in %s", text, w.Body)
		}
	}
	get := func(status int, route string) *httptest.ResponseRecorder {
		t.Helper()
		return l.want(status, "GET", api.QueuePath(1, route), tokenViewer, "")
	}
	if page := decoded[api.RunFiles](t, get(200, "/files")); len(page.Files) != 1 || len(page.Missing) != 1 || !page.Lost {
		t.Errorf("another user's listing: %+v", page)
	}
	get(403, "/files/.cvlab/previous/code/.git/config")
	says(get(410, "/files/out/best.pt"), "out/best.pt of run 1 is lost")
	says(get(410, "/files/out/best.pt"), "no machine has an intact copy")
	says(get(200, "/files"), "no machine has an intact copy")
	says(get(410, "/logs"), "is lost")
	says(l.ask("GET", api.QueuePath(1, "/logs"), tokenViewer, "", "Accept", "text/event-stream"), "is lost")
	w := get(200, "/zip")
	if says(w, "\nout/best.pt\n"); w.Header().Get(api.HeaderIncomplete) == "" {
		t.Error("the archive is not marked as incomplete")
	}
	for _, source := range []string{"1/out/best.pt", "1/out", "1/b*.pt", "1:best"} {
		says(l.want(410, "POST", "/api/queue/add", tokenAna, `{"command":["x"],"files":{"a":"`+source+`"}}`), "out/best.pt")
	}

	best.Sys = io.EOF
	says(get(200, "/files"), "cannot be read now")
	says(get(503, "/files/out/best.pt"), "offline")
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"command":["x"],"files":{"a":"1/out"}}`)
}
