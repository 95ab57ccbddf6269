package places

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

func TestSummarize(t *testing.T) {
	for paths, want := range map[string]string{
		"/a/x /a/x /b":             "/a/x /b",
		"/a/x /a-b /a/":            "/a /a-b",
		"/d/1 /d/2 /d/3 /h/a /h/b": "/d /h/a /h/b",
		"/a /b /c /d":              "/",
	} {
		if got := strings.Join(Summarize(strings.Fields(paths), 3), " "); got != want {
			t.Errorf("Summarize(%s) = %s, want %s", paths, got, want)
		}
	}
}

func TestASummaryCoversEveryPath(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		paths := rapid.SliceOf(rapid.StringMatching(`(/[ab-]{1,2}){1,4}`)).Draw(t, "paths")
		limit := rapid.IntRange(1, 12).Draw(t, "limit")
		summary := Summarize(paths, limit)
		for _, path := range paths {
			covers := func(dir string) bool { _, ok := subpath.Rel(path, dir); return ok }
			if len(summary) > limit || !slices.ContainsFunc(summary, covers) {
				t.Fatalf("%q is too long or lacks %s", summary, path)
			}
		}
	})
}
