//go:build full

package code

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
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
	dir, err := os.MkdirTemp(filepath.Dir(into), ".unpack")
	if err != nil {
		return err
	}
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
	c := hookIn(t.TempDir(), "boot", &shelf{})
	s, into := &c.store, filepath.Join(t.TempDir(), "run")
	must(t, c.checkOut(t.Context(), "old", filepath.Join(t.TempDir(), "run"), asIs, ""))
	c.source = &shelf{during: func() {
		if err := s.Drop(func(digest string) bool { return digest == "d1" }); err != nil {
			t.Error(err)
		}
	}}
	must(t, c.checkOut(t.Context(), "d1", into, asIs, ""))
	if text, err := os.ReadFile(filepath.Join(into, "train.py")); string(text) != "print(1)\n" {
		t.Errorf("the run has %q, %v", text, err)
	}
	if _, err := os.Stat(s.path("old")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("code that nobody needs is still there: %v", err)
	}
}

// Each run has a copy of its own of code that is unpacked once.
func TestRunsHaveTheirOwnCopyOfTheCode(t *testing.T) {
	from, runs := &shelf{}, t.TempDir()
	c := hookIn(t.TempDir(), "boot", from)
	s := &c.store
	var starting sync.WaitGroup
	for i := range 4 {
		starting.Go(func() {
			if err := c.checkOut(t.Context(), "d1", filepath.Join(runs, fmt.Sprint(i)), asIs, ""); err != nil {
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
	must(t, s.Drop(func(digest string) bool { return digest == "d1" }))
	if _, err := os.Stat(s.path("d1")); err != nil {
		t.Errorf("needed code was deleted: %v", err)
	}
	must(t, s.Drop(func(string) bool { return false }))
	if _, err := os.Stat(s.path("d1")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("code that nobody needs is still there: %v", err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A pipe in place of a user's directory must not prevent a run from ending.
func TestPruningWaitsForNoPipe(t *testing.T) {
	c := New(&hook.Node{Dirs: layout.New(filepath.Join(t.TempDir(), layout.RunsDir))}, nil, nil, "", "")
	pipe, unused := filepath.Join(c.Dirs.OwnDir(1000), layout.InstalledDir), filepath.Join(c.Dirs.OwnDir(1001), layout.InstalledDir, "digest")
	must(t, errors.Join(os.MkdirAll(unused, 0o700), os.MkdirAll(filepath.Dir(pipe), 0o700), syscall.Mkfifo(pipe, 0o600)))
	release := time.AfterFunc(10*time.Second, func() { _ = os.WriteFile(pipe, nil, 0) })
	if err := c.dropInstalled(func(string) bool { return false }); !release.Stop() {
		t.Errorf("waited for the pipe: %v", err)
	}
	if _, err := os.Stat(unused); err == nil {
		t.Error("another user's unused environment stays")
	}
}
