package ship

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A run's copy contains everything that the program finds in its directory, or the submission
// reports what will be missing.
func TestASnapshotHasWhatARunNeeds(t *testing.T) {
	dir := clitest.GitTree(t)
	write := func(name, text string) {
		t.Helper()
		at := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(".gitignore", "data/\n*.pt\nresults/\nweights/\nlocal.yaml\n.venv\n")
	write("results/old.csv", "x")
	write("weights/yolo.bin", "x")
	write("local.yaml", "x")
	write(".venv/bin/python", "x")
	write("coco.yaml", "path: ../datasets/coco128\ntrain: ../pictures\n")
	write("large.onnx", "version https://git-lfs.github.com/spec/v1\noid sha256:1\nsize 5\n")
	write("logs/today/.gitkeep", "")
	for _, empty := range []string{"logs/yesterday", "tmp/a/b"} {
		if err := os.MkdirAll(filepath.Join(dir, empty), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../elsewhere", filepath.Join(dir, "side")); err != nil {
		t.Fatal(err)
	}
	s, err := Take(t.Context(), Tree{Dir: dir, Mentioned: []string{"train.py", "weights/yolo.bin", "model.pt"}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	links := map[string]string{}
	files := []string{}
	for _, f := range s.Files {
		if links[f.Path] = f.Link; f.Link == "" {
			files = append(files, f.Path)
		}
	}
	for path, want := range map[string]string{
		".cvlab/inside/data": dir + "/data", "side": filepath.Dir(dir) + "/elsewhere", ".cvlab/beside/datasets": filepath.Dir(dir) + "/datasets", "mnt": "/mnt/data",
	} {
		if links[path] != want {
			t.Errorf("%s leads to %q, want %q", path, links[path], want)
		}
	}
	for _, want := range []string{"train.py", "results/.cvlab-empty", "logs/yesterday/.cvlab-empty", "tmp/a/b/.cvlab-empty", ".cvlab/git/HEAD"} {
		if !slices.Contains(files, want) {
			t.Errorf("%s is not shipped: %v", want, files)
		}
	}
	for _, path := range []string{"local.yaml", ".venv", "results/old.csv", ".cvlab/beside/pictures"} {
		if _, there := links[path]; there {
			t.Errorf("%s is shipped", path)
		}
	}
	said := strings.Join(s.Notes, "\n")
	for _, want := range []string{"large.onnx is a Git LFS pointer", "side is a broken symlink"} {
		if !strings.Contains(said, want) {
			t.Errorf("nobody says %q:\n%s", want, said)
		}
	}
	again, err := Take(t.Context(), Tree{Dir: dir, Mentioned: []string{"train.py", "weights/yolo.bin", "model.pt"}})
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if !slices.Equal(s.Files, again.Files) {
		t.Error("the same directory gives another snapshot the second time")
	}
	if with, err := Take(t.Context(), Tree{Dir: dir, With: []string{"weights", "local.yaml", "results/old.csv"}}); err != nil || len(with.Named) != 3 || !with.has("weights/yolo.bin") {
		t.Errorf("--with: %v", err)
	} else {
		with.Close()
	}
}

// Credentials are not shipped unless they are named: not as files, not in the run's Git data, and
// not in a patch.
func TestCredentialsAreNotShipped(t *testing.T) {
	dir := clitest.GitTree(t)
	git := func(args ...string) string {
		t.Helper()
		out, err := exec.Command("git", append([]string{"-c", "user.name=a", "-c", "user.email=a@b", "-C", dir}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(".env", "KEY=canary-1\n")
	write(".netrc", "machine a password canary-2\n")
	write(".env.example", "KEY=\n")
	write("server.pem", "-----BEGIN CERTIFICATE-----\nMIIB\n")
	git("add", ".env", ".netrc", ".env.example", "server.pem")
	git("commit", "-qm", "with keys")
	write(".env", "KEY=canary-3\n")
	write("server.pem", "-----BEGIN PRIVATE KEY-----\ncanary-4\n")
	write("id_ed25519", "-----BEGIN OPENSSH PRIVATE KEY-----\ncanary-5\n")
	if err := os.Remove(filepath.Join(dir, ".netrc")); err != nil {
		t.Fatal(err)
	}
	s, err := Take(t.Context(), Tree{Dir: dir, Mentioned: []string{"train.py"}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	run := t.TempDir()
	for _, f := range s.Files {
		if f.Link != "" {
			continue
		}
		in, err := s.Open(f)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(in)
		in.Close()
		if err != nil || bytes.Contains(text, []byte("canary")) {
			t.Errorf("%s: %v, %s", f.Path, err, text)
		}
		to := filepath.Join(run, strings.Replace(f.Path, ".cvlab/git/", ".git/", 1))
		mode := os.FileMode(0o644)
		if f.Executable {
			mode = 0o755
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, text, mode)); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Contains(s.Diff, "canary") || !strings.Contains(s.Diff, "train.py") || !s.has(".env.example") {
		t.Errorf("%s\n%s", shipped(s.CodeSnapshot), s.Diff)
	}
	if got, want := s.Withheld(), []string{s.local(".env"), s.local("id_ed25519"), s.local("server.pem")}; !slices.Equal(got, want) {
		t.Errorf("withholds %q, want %q", got, want)
	}
	// Git in the run neither reports the files as deleted nor has them in its objects. Refresh the
	// index first, as every run does.
	// Exits with 1 if a file was changed.
	_ = exec.Command("git", "-C", run, "update-index", "-q", "--refresh").Run()
	for _, args := range [][]string{{"status", "--porcelain"}, {"diff", "HEAD"}, {"cat-file", "--batch-all-objects", "--batch"}} {
		out, err := exec.Command("git", append([]string{"-C", run}, args...)...).CombinedOutput()
		if err != nil || bytes.Contains(out, []byte("canary")) || (bytes.Contains(out, []byte(".netrc")) && args[0] != "cat-file") {
			t.Errorf("git %v: %v\n%s", args, err, out)
		}
	}
	named, err := Take(t.Context(), Tree{Dir: dir, Mentioned: []string{"train.py", ".env"}, With: []string{"id_ed25519"}})
	if err != nil {
		t.Fatal(err)
	}
	defer named.Close()
	if !named.has(".env") || !named.has("id_ed25519") || named.has("server.pem") {
		t.Errorf("ships %s", shipped(named.CodeSnapshot))
	}
}

func TestGitWorksWithTemporaryFilesOnAnotherFileSystem(t *testing.T) {
	needs.Root(t)
	dir := clitest.GitTree(t)
	temp := t.TempDir()
	needs.Disk(t, temp, "size=8m")
	t.Setenv("TMPDIR", temp)
	s, err := Take(t.Context(), Tree{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if out, err := exec.Command("git", "--git-dir", filepath.Join(s.made, ".cvlab/git"), "log", "-1", "--format=%H").CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != s.Commit {
		t.Errorf("git log: %v: %s\nnotes: %q", err, out, s.Notes)
	}
}
