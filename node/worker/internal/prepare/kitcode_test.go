//go:build full

package prepare

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.Command("git", append([]string{"-C", dir, "-c", "user.name=ana", "-c", "user.email=ana@lab", "-c", "commit.gpgsign=false"}, args...)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// Two machines have the same code exactly when the same text is told of both.
func TestKitCode(t *testing.T) {
	needs.Program(t, "git", "git")
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	write(t, filepath.Join(one, "main.py"), "print(1)\n")
	write(t, filepath.Join(one, ".gitignore"), "/data/\n")
	git(t, one, "init", "-q")
	git(t, one, "add", ".")
	git(t, one, "commit", "-q", "-m", "first")
	git(t, t.TempDir(), "clone", "-q", one, two)
	commit := git(t, one, "rev-parse", "HEAD")
	code := func(dir string) string { return Kit{Dir: dir}.Code(t.Context(), nil) }
	same := func(what string, want bool) {
		t.Helper()
		if a, b := code(one), code(two); (a == b) != want {
			t.Errorf("%s: %q and %q", what, a, b)
		}
	}

	if got := code(one); got != commit {
		t.Errorf("a clean checkout is %q, want %s", got, commit)
	}
	same("fresh clones", true)
	write(t, filepath.Join(one, "data", "big.bin"), "ignored")
	same("ignored data", true)
	write(t, filepath.Join(one, "main.py"), "print(2)\n")
	same("one was changed", false)
	if got := code(one); !strings.HasPrefix(got, commit+"+") {
		t.Errorf("a changed checkout is %q, want %s+DIGEST", got, commit)
	}
	write(t, filepath.Join(two, "main.py"), "print(2)\n")
	same("both were changed alike", true)
	write(t, filepath.Join(one, "models", "mine.py"), "x = 1\n")
	same("one has a new file", false)
	write(t, filepath.Join(two, "models", "mine.py"), "x = 2\n")
	same("the new files differ", false)
	write(t, filepath.Join(two, "models", "mine.py"), "x = 1\n")
	same("the new files are equal", true)
	if got := code(t.TempDir()); got != "" {
		t.Errorf("no checkout is %q", got)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
