package server

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Every route that takes a project, in its path or its query, must find it under any name.
func TestProjectNamesInEveryRoute(t *testing.T) {
	names := []string{"team/vision", "team%2Fvision", "team/experiments", "a//b/", "/a/../b", "50% done?x=1#y", "v1.5", "...", "reindex", "연구실/비전 팀"}
	l := newLab(t)
	c := l.client(l.serve(), tokenAna)
	for _, name := range names {
		l.finish(l.start(l.submit("ana", fsm.Spec{Project: name, Name: "run/1"})), fsm.ClassCompleted, 0)
	}
	for i, name := range names {
		segment := url.PathEscape(name)
		query := "?project=" + url.QueryEscape(name)
		notes := "about " + name
		if p, err := c.PatchProject(t.Context(), name, api.ProjectPatch{Notes: &notes}); err != nil || p.Name != name {
			t.Fatalf("update %q: %+v, %v", name, p, err)
		}
		if p, err := c.Project(t.Context(), name); err != nil || p.Name != name || p.Notes != notes || p.Experiments != 1 {
			t.Errorf("get %q: %+v, %v", name, p, err)
		}
		checked := 0
		for _, row := range l.srv.routes() {
			path := strings.NewReplacer("{name}", segment, "{run}", url.PathEscape("run/1")).Replace(row.path)
			switch {
			case row.method != "GET" || row.stream:
				continue
			case slices.Contains(row.query, "project") && path == row.path:
				path += query
			case !namesProject(row.path):
				continue
			}
			checked++
			w := l.ask("GET", path, tokenAna, "")
			// These runs have no metrics. The two routes that need some say so, and name the
			// project.
			if w.Code != 200 && !strings.Contains(w.Body.String(), "kit_csv_not_found") && row.path != "/api/table" {
				t.Errorf("%s: status %d: %s", path, w.Code, w.Body)
			}
			if strings.Contains(w.Body.String(), "project_unknown") {
				t.Errorf("%s: %s", path, w.Body)
			}
		}
		if checked < 6 {
			t.Errorf("only %d routes take a project", checked)
		}
		if list := decoded[api.Queue](t, l.want(200, "GET", "/api/queue"+query, tokenAna, "")).Experiments; len(list) != 1 || list[0].ID != uint64(i+1) {
			t.Errorf("the queue of %q is %+v", name, list)
		}
		address := "/projects/" + segment + "?sort=id"
		saved := l.want(201, "POST", "/api/views", tokenAna, fmt.Sprintf(`{"name": "v", "address": %s}`, strconv.Quote(address)))
		if view := decoded[api.SavedView](t, saved); view.Project != name || view.Address != address {
			t.Errorf("the view of %q is %+v", name, view)
		}
	}

	if body := l.want(404, "GET", "/api/projects/team/vision", tokenAna, "").Body.String(); !strings.Contains(body, "/api/projects/team%2Fvision") {
		t.Errorf("an unescaped slash gets no hint: %s", body)
	}
	// Other names have no slash, and an escaped one selects no other route.
	l.want(404, "POST", "/api/queue/1%2Fcancel", tokenAna, "")
	l.want(404, "GET", "/api/datasets/a%2Fb", tokenAna, "")
}
