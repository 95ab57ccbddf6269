package server

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestTwoPeopleWriteAReport(t *testing.T) {
	l := newLab(t)
	made := decoded[api.Report](t, l.want(201, "POST", "/api/reports", tokenAna, `{"title": " Week\n1 ", "text": "\ufeffa\r\nb\r\nc\r\n"}`))
	if made.Title != "Week 1" || made.Text != "a\nb\nc\n" || made.Revision != 1 {
		t.Fatalf("made %+v", made)
	}
	l.want(403, "POST", "/api/reports", tokenViewer, `{"title": "x"}`)
	l.want(422, "POST", "/api/reports", tokenAna, `{"text": "x"}`)
	l.want(404, "POST", "/api/reports", tokenAna, `{"title": "x", "project": "mistyped"}`)
	l.want(404, "PATCH", "/api/reports/0", tokenAna, `{"title": "x"}`)
	l.want(403, "PATCH", "/api/reports/1", tokenBob, `{"text": "x", "revision": 1}`)
	l.want(200, "PATCH", "/api/reports/1", tokenAna, `{"shared": true}`)
	l.want(200, "PATCH", "/api/reports/1", tokenBob, `{"text": "a\nb\nC\n", "revision": 2}`)
	if refusal := decoded[api.Error](t, l.want(412, "PATCH", "/api/reports/1", tokenAna, `{"text": "A\nb\nc\n", "revision": 2}`)); !strings.Contains(refusal.Error(), "bob saved revision 3") {
		t.Errorf("ana hears %v", refusal)
	}
	merged := decoded[api.ReportMerged](t, l.want(200, "POST", "/api/reports/1/merge", tokenAna, `{"base": "a\nb\nc\n", "text": "A\nb\nc\n"}`))
	if merged.Text != "A\nb\nC\n" || merged.Conflicts != 0 || merged.Newest.Revision != 3 {
		t.Errorf("merged %+v", merged)
	}

	listed := func(token, query string) int {
		return len(decoded[api.ReportsAnswer](t, l.want(200, "GET", "/api/reports"+query, token, "")).Reports)
	}
	l.want(403, "DELETE", "/api/reports/1", tokenBob, "")
	l.want(200, "DELETE", "/api/reports/1", tokenAna, "")
	l.want(404, "GET", "/api/reports/1", tokenBob, "")
	l.want(404, "GET", "/api/reports/1/export", tokenBob, "")
	if got := fmt.Sprint(listed(tokenAna, ""), listed(tokenAna, "?deleted=1"), listed(tokenBob, "?deleted=1")); got != "0 1 0" {
		t.Errorf("lists of a deleted report: %s", got)
	}
	l.want(200, "POST", "/api/reports/1/restore", tokenAdmin, "")
	if got := fmt.Sprint(listed(tokenViewer, ""), listed(tokenBob, "?user=me")); got != "1 0" {
		t.Errorf("lists of a restored report: %s", got)
	}
}

func TestAnExportOmitsPrivateRunsUnlessItsAuthorIncludesThem(t *testing.T) {
	l := privateLab(t)
	const png = "\x89PNG\r\n\x1a\ncanary"
	l.files[l.state.View().Experiment(2).Token]["samples/epoch_1.png"] = &fstest.MapFile{Data: []byte(png), ModTime: time.Now()}
	const searches = "```chart\nsearch: user:ana\n```\n```table\nproject: skunkworks\n```\n```table\nsearch: user:ana\nby: lr\n```\n"
	const text = searches + "![x](2/samples/epoch_1.png)\n```pictures\nruns: 2\n```\n```chart\nruns: 2, 4\n```"
	save := func(author, project, text string) string {
		return fmt.Sprintf("/api/reports/%d/export", l.Apply(t, author, &fsm.SaveReport{Title: new(`주간 보고: "a/b"`), Project: &project, Text: &text}).Saved)
	}
	path := save("ana", "", text)
	picture := base64.StdEncoding.EncodeToString([]byte(png))
	reader := l.want(200, "GET", path+"?language=ko&include_private=true", tokenAna, "")
	if body := reader.Body.String(); strings.Count(body, picture) != 2 || !strings.Contains(body, "canary-name") || !strings.Contains(body, "cvlab에서 열기") {
		t.Errorf("the author gets %s", body)
	}
	if h := reader.Header(); !strings.HasSuffix(h.Get("Content-Disposition"), "%EA%B3%A0-a-b.html") || !strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("headers %v", h)
	}
	l.want(403, "GET", path+"?include_private=true", tokenViewer, "")
	l.want(200, "PATCH", "/api/readers", tokenAna, `{"project": "other", "add": ["vera"]}`)
	for name, c := range map[string]struct{ path, token string }{
		"the author": {path, tokenAna}, "a reader": {path, tokenViewer}, "an administrator": {path, tokenAdmin}, "another member": {path, tokenBob},
		"an author who may not read them":     {save("bob", "", text) + "?include_private=true", tokenBob},
		"a report of another private project": {save("ana", "other", text), tokenAna},
	} {
		body := l.want(200, "GET", c.path, c.token, "").Body.String()
		leaks := strings.Contains(body, picture) || strings.Contains(body, "canary") || strings.Contains(body, privateProject)
		// Only the two blocks that name a run say so, because the matches of a search are private.
		if leaks || strings.Count(body, "in a private project") != 2 {
			t.Errorf("%s gets %s", name, body)
		}
	}
	if body := l.want(200, "GET", save("ana", privateProject, searches), tokenViewer, "").Body.String(); !strings.Contains(body, "canary-name") {
		t.Errorf("a private project's report lacks its runs: %s", body)
	}
	l.want(400, "GET", path+"?language=de", tokenBob, "")
}

func TestViewsOfTheLab(t *testing.T) {
	l := privateLab(t)
	for address, want := range map[string]string{
		"https://lab:8000/queue?state=failed#top": "/queue?state=failed ",
		"/projects/고양이%20%231":                    "/projects/%EA%B3%A0%EC%96%91%EC%9D%B4%20%231 고양이 #1",
		"/queue?find=lr>1+Project:skunkworks":     "/queue?find=lr>1+Project:skunkworks skunkworks",
	} {
		if v := decoded[api.SavedView](t, l.want(201, "POST", "/api/views", tokenAna, fmt.Sprintf(`{"name": "n%d", "address": %q}`, len(address), address))); v.Address+" "+v.Project != want {
			t.Errorf("%s became %+v", address, v)
		}
	}
	for _, address := range []string{"", "javascript:alert(1)", "/api/queue", "/projects/", "%zz"} {
		l.want(422, "POST", "/api/views", tokenAna, fmt.Sprintf(`{"name": "n", "address": %q}`, address))
	}
	seen := decoded[api.SavedViewsAnswer](t, l.want(200, "GET", "/api/views", tokenBob, "")).Views
	if len(seen) != 2 || seen[0].MayEdit {
		t.Fatalf("bob sees %+v", seen)
	}
	path := fmt.Sprint("/api/views/", seen[0].ID)
	l.want(403, "PATCH", path, tokenBob, `{"name": "mine", "revision": 1}`)
	if v := decoded[api.SavedView](t, l.want(200, "PATCH", path, tokenAdmin, `{"name": "Best", "revision": 1}`)); v.Name != "Best" || v.Address != seen[0].Address || v.Author != "ana" {
		t.Errorf("renamed to %+v", v)
	}
	l.want(412, "PATCH", path, tokenAna, `{"name": "Old", "revision": 1}`)
	l.want(200, "DELETE", path, tokenAna, "")
	l.want(404, "DELETE", path, tokenAna, "")
}
