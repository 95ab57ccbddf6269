//go:build full

package checkpoint

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestAnnounceSaysWhatIsWrong(t *testing.T) {
	dir := t.TempDir()
	ckpt := func(name string) string { return filepath.Join(dir, Dir, name) }
	if err := errors.Join(os.Mkdir(ckpt(""), 0o755), os.WriteFile(ckpt("e1"), []byte("1"), 0o644), os.Symlink("e1", ckpt("latest"))); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/etc/passwd": "outside the run directory", dir: "is outside", ckpt("nothing"): "no such file"} {
		if err := Announce(dir, ckpt(""), path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if err := Announce(dir, ckpt("nowhere"), ckpt("e1")); err == nil {
		t.Error("announced into a directory that is not there")
	}
	// The job may resolve its own symlink.
	if err := Announce(dir, ckpt(""), ckpt("latest")); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(ckpt(".done-*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("announcements %v, %v", files, err)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if path, err := decodeAnnouncement(data); err != nil || path != "checkpoints/e1" {
		t.Errorf("announced %q, %v", path, err)
	}
}

func FuzzDecodeAnnouncement(f *testing.F) {
	for _, text := range []string{`{"version":1,"path":"checkpoints/e1"}`, `{"version":1,"path":"../x"}`, `{"version":1,"path":"a//b"}`, `{"version":1,"path":"\u0000"}`, `{}`, ``} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		path, err := decodeAnnouncement(data)
		if err != nil {
			return
		}
		if !filepath.IsLocal(path) || path == "." || strings.ContainsRune(path, 0) || filepath.Clean(path) != path || len(path) > fsm.MaxCheckpointPath {
			t.Errorf("took the path %q", path)
		}
	})
}
