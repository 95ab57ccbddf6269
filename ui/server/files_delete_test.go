package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// sized reports a file size for the newest attempt of an experiment.
func (l *lab) sized(id, bytes uint64) {
	a := l.state.View().Attempt(l.state.View().Experiment(id).Token)
	l.apply(&fsm.ReportSizes{Node: a.Node, Runs: []fsm.RunSize{{Token: a.Token, Bytes: bytes}}})
}

// Users can delete the files of their own finished runs. A dry run lists what would be deleted, and
// the response explains why other files remain.
func TestDeletingFiles(t *testing.T) {
	l := story(t)
	l.sized(1, 3<<30)
	l.sized(2, 1<<20)
	l.submit("bob", fsm.Spec{Project: "cats", After: []uint64{1}})
	for _, c := range []struct {
		name, token, body string
		code              int
		want              string
	}{
		{"somebody else's", tokenBob, `{"ids":[2]}`, 403, "ana"},
		{"a reader", tokenViewer, `{"ids":[2]}`, 403, ""},
		{"nothing named", tokenAna, `{}`, 400, ""},
		{"what waits", tokenAna, `{"ids":[5]}`, 409, "cvlab cancel 5"},
		{"what another one needs", tokenAna, `{"ids":[1]}`, 409, "run 9 (pending)"},
		{"all of a project, only asked", tokenAna, `{"select":{"project":"cats"},"dry_run":true}`, 200, `"experiments":[2],"message":"the files of run 1 were not deleted, because`},
		{"too young", tokenAna, `{"select":{"project":"cats","older_than":"90d"}}`, 404, ""},
		{"one of them", tokenAna, `{"ids":[1,2]}`, 200, `"bytes":1048576`},
		{"again", tokenAna, `{"ids":[2]}`, 409, "already deleted"},
	} {
		if w := l.ask("POST", "/api/queue/delete", c.token, c.body); w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: status %d, want %d with %q: %s", c.name, w.Code, c.code, c.want, w.Body)
		}
	}
	d := decoded[api.Detail](t, l.ask("GET", "/api/queue/2", tokenViewer, ""))
	if d.DiskBytes != 0 || d.FilesDeleted == nil || d.FilesDeleted.By != "ana" || d.FilesDeleted.Bytes != 1<<20 {
		t.Errorf("the run is %+v", d.Experiment)
	}
	if w := l.ask("GET", "/api/queue/1", tokenViewer, ""); !strings.Contains(w.Body.String(), `"disk_bytes":3221225472,"files_deleted":null`) {
		t.Errorf("the other run: %s", w.Body)
	}
}

// A user above the disk limit cannot submit and is told which runs to delete. Other users and
// repeated requests are unaffected.
func TestDiskLimit(t *testing.T) {
	l := story(t)
	l.sized(1, 3<<30)
	l.sized(2, 1<<30)
	submit := func(token, project, key string) (int, string) {
		w := l.ask("POST", "/api/queue/add", token, fmt.Sprintf(`{"command":["true"],"project":%q,"key":%q}`, project, key))
		return w.Code, w.Body.String()
	}
	if code, body := submit(tokenAna, "new", "before"); code != 201 {
		t.Fatal(code, body)
	}
	most := int64(2 << 30)
	l.apply(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "ana"}, Disk: &most}})
	for _, want := range []string{"4 GiB", "2 GiB", "1 (3 GiB)", "cvlab delete 1 2"} {
		if code, body := submit(tokenAna, "new", "after"); code != 403 || !strings.Contains(body, want) {
			t.Errorf("above the limit: status %d, want %q: %s", code, want, body)
		}
	}
	if code, body := submit(tokenAna, "new", "before"); code != 201 {
		t.Errorf("the repeat: status %d: %s", code, body)
	}
	if code, body := submit(tokenBob, "new", "bob"); code != 201 {
		t.Errorf("somebody else: status %d: %s", code, body)
	}
	l.apply(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{Project: "cats"}, Disk: &most}})
	if code, body := submit(tokenBob, "cats", "cats"); code != 403 || !strings.Contains(body, "project cats") {
		t.Errorf("into a full project: status %d: %s", code, body)
	}
	if w := l.ask("POST", "/api/queue/delete", tokenAna, `{"ids":[1]}`); w.Code != 200 {
		t.Fatal(w.Body)
	}
	if code, body := submit(tokenAna, "new", "after"); code != 201 {
		t.Errorf("after a deletion: status %d: %s", code, body)
	}
}

// Only an administrator may set the retention time of a project in which other users have runs. The
// project and its runs report when files expire.
func TestKeepTimeOfAProject(t *testing.T) {
	l := story(t)
	l.sized(2, 100)
	for _, c := range []struct {
		token, path, body string
		code              int
		want              string
	}{
		{tokenBob, "/api/projects/cats", `{"keep":"90d"}`, 403, "keep"},
		{tokenAna, "/api/projects/cats", `{"keep":"soon"}`, 422, ""},
		{tokenAna, "/api/projects/cats", `{"keep":"2h"}`, 422, ""},
		{tokenAna, "/api/projects/cats", `{"keep":"2y"}`, 200, `"keep":"730d"`},
		{tokenAna, "/api/projects", `{"keep":"90d"}`, 403, ""},
		{tokenAdmin, "/api/projects", `{"keep":"12w"}`, 200, `"keep":"84d"`},
		{tokenAna, "/api/projects/cats", `{"keep":"1d"}`, 200, `"keep_default":"84d"`},
	} {
		if w := l.ask("PATCH", c.path, c.token, c.body); w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %s: status %d, want %d with %q: %s", c.path, c.body, w.Code, c.code, c.want, w.Body)
		}
	}
	e := decoded[api.Detail](t, l.ask("GET", "/api/queue/2", tokenViewer, ""))
	if e.FilesExpireAt == nil || e.FilesExpireAt.Before(l.state.View().Time().Add(fsm.KeepNotice-time.Minute)) {
		t.Errorf("the files go at %v", e.FilesExpireAt)
	}
}
