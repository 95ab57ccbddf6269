//go:build full

package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

func (l *lab) delete(knows ...*machine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range knows {
		l.deleted[m.id] = true
	}
}

// send copies a snapshot and all its content to another machine.
func (m *machine) send(ctx context.Context, s *snapshot.Snapshot, to string) error {
	h, err := m.catalog.Load(catalog.Only(s.Run))
	if err != nil {
		return err
	}
	return m.service.Transport.Send(ctx, to, func(sender *transfer.Sender) error {
		unread, err := sender.Snapshot(ctx, h, plan.Send{To: &plan.Machine{ID: to}, Snapshot: s, Contents: store.Contents(s.Entries)})
		if len(unread) > 0 {
			return store.ErrMissing
		}
		return err
	})
}

// kept lists the files of a run in a machine's archive.
func (m *machine) kept(run runs.Ref) []string {
	found, _ := filepath.Glob(filepath.Join(m.dir, "archive", "runs", snapshot.Key(run), "*"))
	return found
}

// A machine that was offline when a run's files were deleted does not restore them anywhere, and
// removes its copy once it learns of the deletion.
func TestDeletedFilesStayDeleted(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3, func(o *Options) { o.Copies = 2 })
	a := l.machines["a"]
	b := l.machines["b"]
	away := l.machines["c"]
	text := make([]byte, 8<<20)
	rand.NewChaCha8([32]byte{}).Read(text) //nolint:errcheck // it never fails
	a.write(t, "last.pt", string(text))
	l.finish(a.run)
	for _, m := range []*machine{b, away} {
		until(t, "the copy on "+m.id, func() error {
			if !m.hasFinal(a.run) {
				return errors.New("it is not whole")
			}
			return nil
		})
	}
	away.stop()
	before, err := b.store.Size()
	if err != nil {
		t.Fatal(err)
	}

	l.delete(a, b)
	if err := a.Delete(a.run); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*machine{a, b} {
		if n, err := m.DeleteCopies(t.Context()); err != nil || (n != 1 && m == b) || len(m.kept(a.run)) > 0 {
			t.Errorf("%s removed the copies of %d runs, %v; left: %v", m.id, n, err, m.kept(a.run))
		}
	}
	until(t, "the space", func() error { // a request in progress may still pin the content
		if used, err := b.store.Size(); err != nil || before-used < int64(len(text)) {
			return fmt.Errorf("%d bytes are used on b, before %d, %v", used, before, err)
		}
		return nil
	})

	away.start()
	for _, m := range []*machine{away, a, b} {
		m.awaitPass(passes.ArchiveRepair)
	}
	if err := away.send(t.Context(), away.best(a.run, snapshot.Final), "b"); !errors.Is(err, fs.ErrNotExist) {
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

// A transfer or a survey may have checked a run just before its deletion.
func TestALateSnapshotOfADeletedRunIsNotStored(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, func(*Options) {})
	a, b := l.machines["a"], l.machines["b"]
	a.write(t, "last.pt", "1")
	l.finish(a.run)
	until(t, "the copy", func() error {
		if !b.hasFinal(a.run) {
			return errors.New("it is not whole")
		}
		return nil
	})
	late := b.best(a.run, snapshot.Final)
	l.delete(a, b)
	_, err := b.DeleteCopies(t.Context())
	must(t, err)
	if err := b.catalog.Put(late); !errors.Is(err, fs.ErrNotExist) || len(b.kept(a.run)) > 0 {
		t.Errorf("the error is %v, and b has %v", err, b.kept(a.run))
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
