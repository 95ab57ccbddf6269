//go:build full

package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
)

func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	os.Exit(leaks.Verify(m.Run()))
}

// newMachine gives a machine that is alone, with a run.
func newMachine(t testing.TB, id string) *machine {
	t.Helper()
	m := &machine{id: id, dir: t.TempDir(), run: runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Experiment: 3, Attempt: 1, Node: id}}
	var err error
	if m.Archive, err = New(m.options()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	m.write(t, "config.yaml", "lr: 1\n")
	m.write(t, runs.Output, "hello\n")
	return m
}

// path is where a file of the run lies.
func (m *machine) path(name string) string {
	if record, ok := strings.CutPrefix(name, runs.Records+"/"); ok {
		return filepath.Join(m.dir, "attempts", m.run.Token.String(), record)
	}
	return filepath.Join(m.dir, "runs", dirOf(m.run), name)
}

func (m *machine) write(t testing.TB, name, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(m.path(name)), 0o755)
	if err == nil {
		err = os.WriteFile(m.path(name), []byte(text), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (m *machine) read(t testing.TB, run runs.Ref, name string) string {
	t.Helper()
	f, err := m.Open(t.Context(), run, name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func files(tree map[string]string) iter.Seq2[TreeFile, error] {
	return func(yield func(TreeFile, error) bool) {
		for name, text := range tree {
			f := TreeFile{Path: name, Mode: 0o644, Content: strings.NewReader(text)}
			if link, ok := strings.CutPrefix(text, "-> "); ok {
				f.Link, f.Content = link, nil
			}
			if !yield(f, nil) {
				return
			}
		}
	}
}

func TestTreeComesBack(t *testing.T) {
	m := newMachine(t, "a")
	want := map[string]string{"train.py": "print(1)\n", "lib/a.py": strings.Repeat("x = 1\n", 100_000), "lib/b.py": "-> a.py", "empty": ""}
	d, err := m.Save(t.Context(), files(want))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := m.Save(t.Context(), files(want)); err != nil || again != d {
		t.Errorf("the same tree is %s, then %s (%v)", d, again, err)
	}
	into := filepath.Join(t.TempDir(), "code")
	if err := m.Unpack(t.Context(), d, into); err != nil {
		t.Fatal(err)
	}
	for name, text := range want {
		if link, ok := strings.CutPrefix(text, "-> "); ok {
			if got, err := os.Readlink(filepath.Join(into, name)); err != nil || got != link {
				t.Errorf("%s points to %q: %v", name, got, err)
			}
			continue
		}
		if got, err := os.ReadFile(filepath.Join(into, name)); err != nil || string(got) != text {
			t.Errorf("%s has %d bytes, want %d: %v", name, len(got), len(text), err)
		}
	}
	if err := m.Unpack(t.Context(), d, into); !errors.Is(err, fs.ErrExist) {
		t.Errorf("unpacked over what is there: %v", err)
	}
}

func TestBadTrees(t *testing.T) {
	m := newMachine(t, "a")
	for what, tree := range map[string]map[string]string{
		"parent":         {"../x": "1"},
		"absolute":       {"/etc/x": "1"},
		"dots":           {"a/./b": "1"},
		"backslash":      {`..\x`: "1"},
		"null":           {"a\x00b": "1"},
		"long":           {strings.Repeat("a/", 2048) + "a": "1"},
		"link out":       {"a/b": "-> ../../x"},
		"link to root":   {"a": "-> /etc/shadow"},
		"through a file": {"a": "1", "a/b": "2"},
		"through a link": {"a": "-> .", "a/b": "2"},
	} {
		if _, err := m.Save(t.Context(), files(tree)); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	twice := func(yield func(TreeFile, error) bool) {
		_ = yield(TreeFile{Path: "a", Content: strings.NewReader("1")}, nil) && yield(TreeFile{Path: "a", Content: strings.NewReader("2")}, nil)
	}
	if _, err := m.Save(t.Context(), twice); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("a file twice: %v", err)
	}
}

func TestOnlyFilesOfTheRunAreRead(t *testing.T) {
	m := newMachine(t, "a")
	secret := filepath.Join(t.TempDir(), "secret")
	err := errors.Join(
		os.WriteFile(secret, []byte("secret"), 0o600),
		os.Symlink(secret, m.path("link")),
		os.Symlink(filepath.Dir(secret), m.path("dir")),
		unix.Mkfifo(m.path("pipe"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	m.write(t, "deep/metrics.csv", "step,loss\n")
	m.write(t, ".cvlab-not/x", "1")
	l, err := m.List(t.Context(), m.run, "", 100)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range l.Files {
		names = append(names, f.Path)
	}
	if want := []string{".cvlab/out.log", ".cvlab-not/x", "config.yaml", "deep/metrics.csv"}; !slices.Equal(names, want) {
		t.Errorf("files %q, want %q", names, want)
	}
	if l.Omitted != 3 {
		t.Errorf("omitted: %d", l.Omitted)
	}
	if got := m.read(t, m.run, runs.Output); got != "hello\n" {
		t.Errorf("output %q", got)
	}
	for _, name := range []string{"link", "dir/secret", "pipe", "../1/config.yaml", "/etc/passwd", "", ".", "deep", "deep/../config.yaml", runs.Records + "/attempt.json"} {
		if f, err := m.Open(t.Context(), m.run, name); err == nil {
			t.Errorf("%q was opened", name)
			f.Close()
		}
	}
}

// TestSwappedWhileRead exchanges a file and a link to a secret as fast as it can.
func TestSwappedWhileRead(t *testing.T) {
	m := newMachine(t, "a")
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.write(t, "x", "plain")
	if err := os.Symlink(secret, m.path("y")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	swapping := func() {
		for ctx.Err() == nil {
			if err := unix.Renameat2(unix.AT_FDCWD, m.path("x"), unix.AT_FDCWD, m.path("y"), unix.RENAME_EXCHANGE); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}
	wait := startSwapping(swapping)
	for range needs.Rounds(10_000) {
		f, err := m.Open(t.Context(), m.run, "x")
		if err != nil {
			continue
		}
		data, _ := io.ReadAll(f)
		f.Close()
		if bytes.Contains(data, []byte("secret")) {
			t.Error("a link was followed")
			break
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	wait()
}

func startSwapping(f func()) (wait func()) {
	var wg sync.WaitGroup
	wg.Go(f)
	return wg.Wait
}
