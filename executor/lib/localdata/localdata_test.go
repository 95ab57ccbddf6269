package localdata

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// makeDir creates a directory with the entries "dir/", "file" and "link>target".
func makeDir(t *testing.T, entries string) string {
	t.Helper()
	root := t.TempDir()
	for entry := range strings.FieldsSeq(entries) {
		name, target, isLink := strings.Cut(entry, ">")
		err := os.MkdirAll(filepath.Dir(root+"/"+name), 0o755)
		if err == nil && isLink {
			err = os.Symlink(target, filepath.Join(root, name))
		} else if err == nil && !strings.HasSuffix(name, "/") {
			err = os.WriteFile(filepath.Join(root, name), nil, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestHolds(t *testing.T) {
	for entries, want := range map[string]bool{
		"": false, "pets/cat/ coco/": false, ".gitkeep README.md .git/config": false, "gone>nowhere": false,
		"a.png": true, "empty/ pets/cat/1.png": true, ".store/1.png pets>.store": true,
	} {
		if got := Holds(makeDir(t, entries)); got != want {
			t.Errorf("%q: got %v", entries, got)
		}
	}
	if dir := makeDir(t, "file"); Holds(dir+"/missing") || !Holds(dir+"/file") {
		t.Error("a missing path holds data, or a file does not")
	}
}

func TestHubOf(t *testing.T) {
	for _, c := range []struct {
		original, entries string
		want              Hub
	}{
		{"/c/huggingface", "token hub/models--a--b/snapshots/", Hub{fsm.HubHuggingFace, "hub", "."}},
		{"/c/weights", "datasets--a--b/snapshots/", Hub{fsm.HubHuggingFace, ".", "."}},
		{"/c/hub/models--a--b", "snapshots/ blobs/", Hub{fsm.HubHuggingFace, ".", "models--a--b"}},
		{"/c/torch", "hub/checkpoints/", Hub{fsm.HubTorch, "hub", "hub"}},
		{"/c/torch/hub", "a_b_main/", Hub{fsm.HubTorch, ".", "hub"}},
		{"/c/torch/hub/checkpoints", "a.pth", Hub{fsm.HubTorch, ".", "hub/checkpoints"}},
		{"/c/torch/hub/a_b_main", "hubconf.py", Hub{fsm.HubTorch, ".", "hub/a_b_main"}},
		{"/c/run", "checkpoints/a.pth snapshots/ models--notes/", Hub{}},
	} {
		if got := HubOf(makeDir(t, c.entries), c.original); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.original, got, c.want)
		}
	}
}

func TestCacheOf(t *testing.T) {
	for variable, want := range map[string]string{
		"":                  "/h/.cache/huggingface/hub /h/.cache/torch",
		"XDG_CACHE_HOME=/x": "/x/huggingface/hub /x/torch",
		"HF_HOME=~/hf":      "/h/hf/hub /h/.cache/torch",
		"HF_HUB_CACHE=/x":   "/x /h/.cache/torch",
		"TORCH_HOME=/x":     "/h/.cache/huggingface/hub /x",
	} {
		name, value, _ := strings.Cut(variable, "=")
		getenv := func(key string) string { return map[string]string{"HOME": "/h", name: value}[key] }
		if got := CacheOf(fsm.HubHuggingFace, getenv) + " " + CacheOf(fsm.HubTorch, getenv); got != want {
			t.Errorf("%s: got %s, want %s", variable, got, want)
		}
	}
}
