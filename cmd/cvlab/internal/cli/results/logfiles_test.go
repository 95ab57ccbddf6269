package results

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api/client"
)

// serveLogs returns a client for a completed run. Each of its files contains its own name.
func serveLogs(t *testing.T, output, files string) *client.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kind := r.Header.Get("Accept")
		body := output
		if name := r.URL.Query().Get("file"); name != "" {
			body = name
		}
		switch {
		case !strings.HasSuffix(r.URL.Path, "/logs"):
			kind = "application/json"
			body = `{"attempt": 1, "attempts": [{"number": 1, "logs": [` + files + `]}]}`
		case kind == "text/event-stream":
			body = fmt.Sprintf("event: log\ndata: {\"data\": %q}\n\nevent: end\ndata: {\"status\": \"completed\"}\n\n", body)
		}
		w.Header().Set("Content-Type", kind)
		if _, err := fmt.Fprint(w, body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	c, err := client.New(client.Options{URL: server.URL, Token: "token"})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFollowLeadsToLogFiles(t *testing.T) {
	for _, c := range []struct {
		output, files, want, note string
		piped                     bool
	}{
		{files: `"a.log"`, want: "a.log", note: "showing a.log"},
		{files: `"a.log"`, piped: true, note: "cvlab logs 7 --file a.log"},
		{files: `"a.log"`, output: "hello", want: "hello", note: "--file a.log"},
		{files: `"a.log", "b c.log"`, note: "--file 'b c.log'"},
	} {
		var out, notes term.Buffer
		ios := &term.IO{Stdout: &out, Stderr: &notes}
		if c.piped {
			ios.Stdout = &out.Buffer
		}
		err := Follow(t.Context(), ios, serveLogs(t, c.output, c.files), 7, client.LogOptions{}, true)
		if err != nil || out.String() != c.want || !strings.Contains(notes.String(), c.note) {
			t.Errorf("%+v: got %q, the notes %q and %v", c, out.String(), notes.String(), err)
		}
	}
}
