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

// The paths are those of W&B 0.25, Keras 3, Ultralytics 8.4, matplotlib 3 and torch hub.
func TestHousekeeping(t *testing.T) {
	for path, want := range map[string]bool{
		".cache/wandb/logs/core-debug-20270105_133528.log": true,
		".cache/wandb/logs":                    true,
		".keras/keras.json":                    true,
		".config/Ultralytics/settings.json":    true,
		".cache/matplotlib/fontlist-v390.json": true,
		".bash_history":                        true,
		"lib/__pycache__/a.pyc":                true,
		".cache/wandb/artifacts/obj/md5/ab/cd": false,
		".cache/torch/hub/checkpoints/a.pth":   false,
		".keras/models/a.keras":                false,
		".cache/matplotlib-results/figure.pdf": false,
		"loss_history":                         false,
	} {
		if got := IsHousekeeping("/home/ana/" + path); got != want {
			t.Errorf("%s: %t", path, got)
		}
	}
}
