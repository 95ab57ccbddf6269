package ship

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/ui/api"
)

func shipped(s api.CodeSnapshot) string {
	var words []string
	for _, f := range s.Files {
		word := f.Path
		if f.Executable {
			word += "*"
		}
		if f.Link != "" {
			word += "->" + f.Link
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

func TestWorktreeOfARepository(t *testing.T) {
	dir := clitest.GitTree(t)
	s, err := readWorktree(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := shipped(s), ".gitignore inner/lib.py latest.py->train.py mnt->/mnt/data new.py run.sh* train.py 한글 name.txt"; got != want {
		t.Errorf("ships %s\nwant  %s", got, want)
	}
	if len(s.Commit) < 40 || s.Branch != "main" || s.Changed != 6 || !strings.Contains(s.Diff, "+print(2)") || !strings.Contains(s.Diff, "deleted.py") {
		t.Errorf("%s, %d changed\n%s", s.Summary(), s.Changed, s.Diff)
	}
	if s, err = readWorktree(t.Context(), filepath.Join(dir, "inner")); err != nil || shipped(s) != "lib.py" || s.Commit != "" {
		t.Errorf("a repository without a commit: %s, %v", s.Summary(), err)
	}
}

// A plain clone leaves submodules empty, and people then copy the files there by hand.
func TestWorktreeWithUninitializedSubmodules(t *testing.T) {
	dir := clitest.GitTree(t)
	for _, name := range []string{"empty", "filled"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		if _, err := ask(t.Context(), dir, "update-index", "--add", "--cacheinfo", "160000,"+strings.Repeat("1", 40)+","+name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "filled", "bar.py"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if s, err := readWorktree(t.Context(), dir); err != nil || !strings.HasPrefix(shipped(s), ".gitignore filled/bar.py inner/") {
		t.Errorf("ships %s, %v", shipped(s), err)
	}
}

func TestWorktreeWithoutARepository(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.py", "sub/b.py", "sub/.gitignore", "sub/skip/c", "sub/__pycache__/x.pyc", ".venv/bin/python", "node_modules/x/y.js"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte("skip\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	s, err := readWorktree(t.Context(), dir)
	if got, want := shipped(s), "a.py sub/.gitignore sub/b.py"; got != want || err != nil {
		t.Errorf("with git: %s, %v; want %s", got, err, want)
	}
	t.Setenv("PATH", "")
	if _, err := readWorktree(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "install git") {
		t.Errorf("a .gitignore that nobody can read: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "sub")); err != nil {
		t.Fatal(err)
	}
	if s, err := readWorktree(t.Context(), dir); shipped(s) != "a.py" || err != nil {
		t.Errorf("without git: %s, %v", shipped(s), err)
	}
}

// What is too large is refused before it is read, with the names of what makes it so.
func TestWorktreeThatIsTooLarge(t *testing.T) {
	dir := t.TempDir()
	for i, size := range []int64{api.MaxCode / 2, api.MaxCode/2 + 1, 5} {
		f, err := os.Create(filepath.Join(dir, fmt.Sprint("file", i)))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Truncate(size); err != nil { // without using any room
			t.Fatal(err)
		}
		f.Close()
	}
	_, err := readWorktree(t.Context(), dir)
	if err == nil || !strings.Contains(err.Error(), "the limit is 1.0 GiB") || strings.Index(err.Error(), "file1") > strings.Index(err.Error(), "file0") {
		t.Errorf("%v", err)
	}
	for _, bad := range []string{t.TempDir(), filepath.Join(dir, "none"), filepath.Join(dir, "file2")} {
		if _, err := readWorktree(t.Context(), bad); err == nil {
			t.Errorf("%s was taken for code", bad)
		}
	}
}
