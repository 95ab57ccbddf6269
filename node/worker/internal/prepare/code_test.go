package prepare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// shelf unpacks one tree, and counts how often.
type shelf struct {
	mu    sync.Mutex
	times int
	err   error
	// during is called when half of it is written; nil for nothing.
	during func()
}

func (s *shelf) File(context.Context, string, string) (io.ReadCloser, error) {
	return nil, fs.ErrNotExist
}

func (s *shelf) Unpack(_ context.Context, _, into string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	if _, err := os.Stat(into); err == nil {
		return fs.ErrExist
	}
	s.times++
	dir := filepath.Join(filepath.Dir(into), ".unpack")
	for name, text := range map[string]string{
		"train.py": "print(1)\n", "conf/a.yaml": "a: 1\n", "pkg/__init__.py": "", ".cvlab/code.json": `{"files":[{"path":"data","link":"/mnt/data"},{"path":"sub/up","link":"../../x"},{"path":"here","link":"train.py"}]}`,
	} {
		at := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	if s.during != nil {
		s.during()
	}
	return errors.Join(os.Chmod(filepath.Join(dir, "train.py"), 0o755), os.Symlink("train.py", filepath.Join(dir, "here")), os.Rename(dir, into))
}

func asIs(to string) (string, error) { return to, nil }

// While one experiment's code is unpacked, another one ends, and what nobody needs any more is deleted.
func TestCodeIsUnpackedWhileOthersEnd(t *testing.T) {
	s, into := codeStore{dir: filepath.Join(t.TempDir(), "code")}, filepath.Join(t.TempDir(), "run")
	must(t, s.checkOut(t.Context(), &shelf{}, "old", filepath.Join(t.TempDir(), "run"), asIs))
	from := &shelf{during: func() {
		if err := s.drop(func(digest string) bool { return digest == "d1" }); err != nil {
			t.Error(err)
		}
	}}
	must(t, s.checkOut(t.Context(), from, "d1", into, asIs))
	if text, err := os.ReadFile(filepath.Join(into, "train.py")); string(text) != "print(1)\n" {
		t.Errorf("the run has %q, %v", text, err)
	}
	if _, err := os.Stat(s.path("old")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("code that nobody needs is still there: %v", err)
	}
}

// Each run has a copy of its own of code that is unpacked once.
func TestRunsHaveTheirOwnCopyOfTheCode(t *testing.T) {
	s, from, runs := codeStore{dir: filepath.Join(t.TempDir(), "code")}, &shelf{}, t.TempDir()
	var starting sync.WaitGroup
	for i := range 4 {
		starting.Go(func() {
			if err := s.checkOut(t.Context(), from, "d1", filepath.Join(runs, fmt.Sprint(i)), asIs); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	if from.times != 1 {
		t.Errorf("unpacked %d times", from.times)
	}
	run := filepath.Join(runs, "0")
	for link, want := range map[string]string{"data": "/mnt/data", "sub/up": "../../x", "here": "train.py"} {
		if got, err := os.Readlink(filepath.Join(run, link)); got != want || err != nil {
			t.Errorf("%s leads to %q, %v; want %q", link, got, err, want)
		}
	}
	if info, err := os.Stat(filepath.Join(run, "train.py")); err != nil || info.Mode().Perm()&0o100 == 0 {
		t.Errorf("train.py cannot be started: %v, %v", info, err)
	}
	must(t, os.WriteFile(filepath.Join(run, "conf/a.yaml"), []byte("a: 2\n"), 0o644))
	if text, _ := os.ReadFile(filepath.Join(runs, "1", "conf/a.yaml")); string(text) != "a: 1\n" {
		t.Errorf("another run's copy was changed: %q", text)
	}
	must(t, s.drop(func(digest string) bool { return digest == "d1" }))
	if _, err := os.Stat(s.path("d1")); err != nil {
		t.Errorf("needed code was deleted: %v", err)
	}
	must(t, s.drop(func(string) bool { return false }))
	if _, err := os.Stat(s.path("d1")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("code that nobody needs is still there: %v", err)
	}
}

// A shipped kit takes the place of the machine's, and runs with what is installed there.
func TestShippedKit(t *testing.T) {
	kit, code := t.TempDir(), t.TempDir()
	must(t, os.MkdirAll(filepath.Join(kit, ".venv/bin"), 0o755))
	must(t, os.WriteFile(filepath.Join(kit, ".venv/bin/python"), nil, 0o755))
	for name, c := range map[string]struct {
		kit  Kit
		want string
	}{
		"none here":             {Kit{}, "python3 CODE/main.py --config C --fast"},
		"installed here":        {Kit{Dir: kit}, "KIT/.venv/bin/python CODE/main.py --config C --fast"},
		"uv":                    {Kit{Dir: kit, UV: true}, "uv run --project CODE CODE/main.py --config C --fast"},
		"a command for any":     {Kit{Command: []string{"conda", "run", "{kit}/go.py"}}, "conda run CODE/go.py --config C --fast"},
		"a command for another": {Kit{Command: []string{"cvlab", "example"}}, "python3 CODE/main.py --config C --fast"},
	} {
		argv, err := c.kit.shipped(code).argv("C")
		got := strings.NewReplacer(code, "CODE", kit, "KIT").Replace(strings.Join(argv, " "))
		if got != c.want || err != nil {
			t.Errorf("%s: %s, %v; want %s", name, got, err, c.want)
		}
	}
	w := barePreparer(t, Kit{Dir: kit})
	shared := filepath.Join(filepath.Dir(w.cfg.RunsDir), "data")
	for _, want := range []string{shared, filepath.Join(kit, "data"), filepath.Join(code, "data")} {
		must(t, os.MkdirAll(want, 0o755))
		run := t.TempDir()
		must(t, w.dirs.linkData(nil, run, Kit{Dir: code}, w.cfg.Kit))
		if got, err := os.Readlink(filepath.Join(run, "data")); got != want || err != nil {
			t.Errorf("data leads to %s, %v; want %s", got, err, want)
		}
	}
}
