package server

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/openapi"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// An unknown parameter is rejected on every route and method, because an ignored filter matches
// everything.
func TestUnknownParametersAreRefused(t *testing.T) {
	l := story(t)
	asked := 0
	for _, d := range doors(t, l) {
		if d.row == nil || d.row.role == signin.Anyone {
			continue
		}
		asked++
		if w := l.ask(d.method, d.path+"?nosuch=1", tokenAdmin, ""); w.Code != 400 || (d.method != "HEAD" && !strings.Contains(w.Body.String(), "nosuch")) {
			t.Errorf("%s %s?nosuch=1: %d, %s", d.method, d.path, w.Code, w.Body)
		}
	}
	if asked < 70 {
		t.Errorf("only %d routes were asked", asked)
	}
}

func TestRefusedParametersSayWhatWasMeant(t *testing.T) {
	l := story(t)
	for query, want := range map[string]string{
		"/api/queue?state=running":                 "did you mean status?",
		"/api/queue?stauts=running":                "did you mean status?",
		"/api/queue?q=vit":                         "did you mean text?",
		"/api/queue?start_date=2026-12-19":         "did you mean since?",
		"/api/queue?zebra=1":                       "expected one of: consistent, cursor, id, index, limit, name, node, project, since, sort, status",
		"/api/queue?status=runing":                 "valid statuses: [pending running",
		"/api/queue?project=cats&project=dogs":     "more than once",
		"/api/queue?text=val%":                     "% as %25",
		"/api/queue?consistent=perhaps":            "1 or 0",
		"/api/queue/1/why?attempt=2":               "expected one of: consistent",
		"/api/metrics?ids=1":                       "did you mean id?",
		"/api/queue?since=19.12.2026":              "use 2026-12-19",
		"/api/queue?since=today&zone=Asia/Atlants": "Asia/Seoul or",
		"/api/queue?text=ended>19.12.2026":         "use 2026-12-19",
	} {
		w := l.ask("GET", query, tokenViewer, "")
		if refused := decoded[api.Error](t, w); w.Code != 400 || !strings.Contains(refused.Hint+refused.Detail, want) {
			t.Errorf("%s: %d, %q, %q; want %q", query, w.Code, refused.Detail, refused.Hint, want)
		}
	}
	if w := l.ask("DELETE", "/api/tokens/id-vera?force=1", tokenAdmin, ""); w.Code != 400 || !strings.Contains(w.Body.String(), "takes no parameters") {
		t.Errorf("a write with a parameter: %d, %s", w.Code, w.Body)
	}
}

// The parameters that released clients send are accepted, and each parameter has a description.
func TestReleasedParametersAreTaken(t *testing.T) {
	released, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]route{}
	for _, row := range (&Server{}).routes() {
		rows[row.method+" "+openapi.PlainPath(row.path)] = row
		for _, name := range row.accepted() {
			if p := parameterOf(row, name); p.kind == "" && row.role != signin.Anyone {
				t.Errorf("%s %s: nobody says what %s does", row.method, row.path, name)
			}
		}
	}
	for line := range strings.Lines(string(released)) {
		words := strings.Fields(line)
		row, is := rows[strings.Join(words[:2], " ")]
		if !is || row.role == signin.Anyone {
			continue
		}
		for _, name := range words[2:] {
			if !strings.Contains(name, "=") && !strings.Contains(name, "-") && !strings.Contains(row.path, "{"+name) && !slices.Contains(row.accepted(), name) {
				t.Errorf("%s %s does not take %s any more", row.method, row.path, name)
			}
		}
	}
}
