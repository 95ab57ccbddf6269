package archive

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
)

func (l *lab) delete(knows ...*machine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range knows {
		l.deleted[m.id] = true
	}
}

// kept lists the files of a run in a machine's archive.
func (m *machine) kept(run runs.Ref) []string {
	found, _ := filepath.Glob(filepath.Join(m.dir, "archive", "runs", keyOf(run), "*"))
	return found
}

// A machine that was offline when a run's files were deleted does not restore them anywhere, and
// removes its copy once it learns of the deletion.
func TestDeletedFilesStayDeleted(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3, func(o *Options) { o.Copies = 2 })
	a, b, away := l.machines["a"], l.machines["b"], l.machines["c"]
	text := make([]byte, 2<<20)
	rand.NewChaCha8([32]byte{}).Read(text) //nolint:errcheck // it never fails
	a.write(t, "last.pt", string(text))
	l.finish(a.run)
	for _, m := range []*machine{b, away} {
		until(t, "the copy on "+m.id, func() error {
			if !m.catalog.revOf(a.run).Ended {
				return errors.New("it is not whole")
			}
			return nil
		})
	}
	away.stop()
	before, err := b.catalog.used()
	if err != nil {
		t.Fatal(err)
	}

	l.delete(a, b)
	if err := a.Delete(a.run); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*machine{a, b} {
		if n, err := m.DeleteCopies(t.Context()); err != nil || n != 1 && m == b || len(m.kept(a.run)) > 0 {
			t.Errorf("%s removed the copies of %d runs, %v; left: %v", m.id, n, err, m.kept(a.run))
		}
	}
	if used, err := b.catalog.used(); err != nil || before-used < int64(len(text)) {
		t.Errorf("%d bytes are used on b, before %d, %v", used, before, err)
	}

	away.start()
	if err := away.repairer.pass(t.Context(), a.run, "b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a copy is taken back: %v", err)
	}
	if f, err := b.Open(t.Context(), a.run, "last.pt"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file is still read, %v, %v", f, err)
	}
	l.delete(away)
	if n, err := away.DeleteCopies(t.Context()); n != 1 || err != nil {
		t.Errorf("the machine that was away removed the copies of %d runs, %v", n, err)
	}
	for _, m := range l.machines {
		if left := m.kept(a.run); len(left) > 0 {
			t.Errorf("%s has %v", m.id, left)
		}
	}
}

// Delete removes all files of the run, whatever the program left there, and nothing else. The next
// deletion completes an interrupted one.
func TestDeleteRemovesTheRunAndNothingElse(t *testing.T) {
	m := newMachine(t, "a")
	outside := filepath.Join(t.TempDir(), "precious")
	if err := os.WriteFile(outside, []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := m.Delete(m.run); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		m.write(t, "logs/m.csv", "12345")
		m.write(t, runs.Output, "1234567")
		if err := errors.Join(
			os.Symlink(filepath.Dir(outside), m.path("data")), os.Link(m.path("logs/m.csv"), m.path("logs/again.csv")),
			os.Mkdir(m.path("closed"), 0o700), os.WriteFile(m.path("closed/module.go"), []byte("123"), 0o400), os.Chmod(m.path("closed"), 0o500),
		); err != nil {
			t.Fatal(err)
		}
		if size, err := m.Size(context.Background(), m.run); size != 5+7+3 || err != nil {
			t.Errorf("the run has %d bytes, %v", size, err)
		}
		if err := m.Delete(m.run); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Lstat(m.path("")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the run directory is left: %v", err)
		}
		if size, err := m.Size(context.Background(), m.run); size != 0 || err != nil {
			t.Errorf("%d bytes are left, %v", size, err)
		}
	}
	if _, err := os.Stat(outside); err != nil {
		t.Error(err)
	}
}
