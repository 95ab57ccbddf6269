package server

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

// importsOf tells what it was asked for, and one run.
type importsOf struct{ l *lab }

func (f importsOf) Import(_ context.Context, q api.ImportRequest, by string, tell func(api.Imported)) error {
	if q.Dir != "/logs" {
		return fmt.Errorf("open the tree: %w", os.ErrNotExist)
	}
	tell(api.Imported{State: api.ImportLeftOut, Message: "cats/notes.csv: it is no table of metrics"})
	tell(api.Imported{State: api.ImportNew, Run: "cats/good", Project: q.Project, Experiment: 9, Message: by})
	return nil
}

func TestImportTellsEachRun(t *testing.T) {
	l := newLab(t)
	c := l.client(l.serve(), tokenAdmin)
	var told []api.Imported
	if err := c.Import(t.Context(), api.ImportRequest{Dir: "/logs", Project: "old"}, func(x api.Imported) { told = append(told, x) }); err != nil {
		t.Fatal(err)
	}
	if len(told) != 2 || told[0].State != api.ImportLeftOut || told[1].Experiment != 9 || told[1].Project != "old" || told[1].Message != "root" {
		t.Errorf("told %+v", told)
	}
	err := c.Import(t.Context(), api.ImportRequest{Dir: "/nowhere"}, func(x api.Imported) { t.Errorf("told %+v", x) })
	if err == nil || !strings.Contains(err.Error(), "does not exist") && !strings.Contains(err.Error(), "not exist") {
		t.Errorf("a directory that is not there: %v", err)
	}
	for body, status := range map[string]int{`{"dir":"logs"}`: 422, `{"dir":""}`: 422, `{}`: 422, `{"dirr":"/logs"}`: 400} {
		if w := l.ask("POST", "/api/import", tokenAdmin, body); w.Code != status {
			t.Errorf("%s: status %d, want %d", body, w.Code, status)
		}
	}
	// A node reads with its own rights, which may be root's: only an administrator may have it look into a directory.
	if w := l.ask("POST", "/api/import", tokenAna, `{"dir":"/logs"}`); w.Code != 403 {
		t.Errorf("a member: status %d, want 403", w.Code)
	}
}
