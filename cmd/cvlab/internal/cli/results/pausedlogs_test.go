package results

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func TestPrintPaused(t *testing.T) {
	started := new(time.Now())
	detail := map[string][]api.Attempt{"attempts": {
		{Number: 1, StartedAt: started, Class: fsm.ClassUserError},
		{Number: 2, StartedAt: started, Class: fsm.ClassPaused},
		{Number: 3, Class: fsm.ClassPreempted},
		{Number: 4, StartedAt: started, Class: fsm.ClassPaused},
		{Number: 5, StartedAt: started},
	}}
	outputs := map[string][]string{"1": {"crash\n"}, "2": {"a\n", "b\n"}, "4": {"c\n", "d"}, "5": {"e\n"}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		if lines := outputs[r.URL.Query().Get("attempt")]; lines == nil {
			w.Header().Set("Content-Type", "application/json")
			err = json.NewEncoder(w).Encode(detail)
		} else {
			if tail, _ := strconv.Atoi(r.URL.Query().Get("tail")); tail > 0 {
				lines = lines[max(0, len(lines)-tail):]
			}
			_, err = io.WriteString(w, strings.Join(lines, ""))
		}
		if err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	c, err := client.New(client.Options{URL: server.URL, Token: "token"})
	if err != nil {
		t.Fatal(err)
	}
	for options, want := range map[client.LogOptions]string{
		{}: "a\nb\nc\nd\n", {Tail: 1}: "", {Tail: 2}: "d\n", {Tail: 4}: "b\nc\nd\n", {Tail: 9}: "a\nb\nc\nd\n", {Attempt: 5}: "",
	} {
		var out strings.Builder
		if err := printPaused(t.Context(), c, 7, 5, options, &logWriter{out: &out}, &out); err != nil || out.String() != want {
			t.Errorf("%+v: got %q, %v; want %q", options, out.String(), err, want)
		}
	}
}
