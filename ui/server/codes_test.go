package server

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// agree checks that each string with a message code matches that message in English, and returns
// their number.
func agree(t *testing.T, at string, v any) (coded int) {
	t.Helper()
	switch v := v.(type) {
	case []any:
		for i, x := range v {
			coded += agree(t, at+"["+strconv.Itoa(i)+"]", x)
		}
	case map[string]any:
		codes, _ := v["codes"].(map[string]any)
		for field, said := range codes {
			data, err := json.Marshal(said)
			if err != nil {
				t.Fatal(err)
			}
			var m message.Message
			if err := json.Unmarshal(data, &m); err != nil {
				t.Fatalf("%s.%s: %v", at, field, err)
			}
			text := v[field]
			if name, index, listed := strings.Cut(field, "."); listed {
				i, err := strconv.Atoi(index)
				items, _ := v[name].([]any)
				if err != nil || i >= len(items) {
					t.Errorf("%s has a code for %s, which is not there", at, field)
					continue
				}
				text = items[i]
			}
			if text != m.String() || m.In(message.Korean) == m.String() {
				t.Errorf("%s.%s is %q; its code says %q, in Korean %q", at, field, text, m, m.In(message.Korean))
			}
			coded++
		}
		for field, x := range v {
			if field != "codes" {
				coded += agree(t, at+"."+field, x)
			}
		}
	}
	return coded
}

func TestCodesSayWhatTheTextsSay(t *testing.T) {
	l := story(t)
	for _, c := range []struct {
		method, path, token, body string
	}{
		// Explains why some were not held.
		{"POST", "/api/queue/bulk", tokenAdmin, `{"action":"hold","ids":[4,99]}`},
		{"GET", "/api/queue", tokenViewer, ""},
		{"GET", "/api/queue/2", tokenViewer, ""},
		{"GET", "/api/queue/3/why", tokenViewer, ""},
		{"GET", "/api/queue/1/diff/2", tokenViewer, ""},
		{"GET", "/api/queue/99", tokenViewer, ""},
		{"GET", "/api/queue/4/files", tokenViewer, ""},
		{"GET", "/api/audit", tokenViewer, ""},
		{"POST", "/api/queue/4/cancel", tokenViewer, ""},
		{"POST", "/api/queue/add", tokenBob, `{"command":["true"],"gpus":64}`},
		{"POST", "/api/queue/add", tokenBob, `{"config":7}`},
		{"POST", "/api/devices/gpu1/drain", tokenAdmin, ""},
		{"GET", "/api/nothing", tokenViewer, ""},
	} {
		var answer any
		if err := json.Unmarshal(l.ask(c.method, c.path, c.token, c.body).Body.Bytes(), &answer); err != nil {
			t.Fatalf("%s %s: %v", c.method, c.path, err)
		}
		if agree(t, c.method+" "+c.path, answer) == 0 {
			t.Errorf("%s %s has no codes: %v", c.method, c.path, answer)
		}
	}
}
