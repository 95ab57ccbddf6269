//go:build full

package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// keptFiles gives the names of all files of an archive, below its directory.
func keptFiles(t *testing.T, dir string) []string {
	t.Helper()
	var names []string
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			names = append(names, name[len(dir)+1:])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// Whatever becomes of one of its files, an archive opens and takes what comes: what it has it gives rightly or not at all.
func TestDamagedArchiveOpens(t *testing.T) {
	needs.Slow(t)
	m := newMachine(t, "a")
	want := map[string]string{"train.py": "print(1)\n", "big.bin": string(noise(9, 1<<20))}
	digest, err := m.Save(t.Context(), files(want))
	if err != nil {
		t.Fatal(err)
	}
	if err := m.catalog.Put(&snapshot.Snapshot{Run: m.run, Rev: 1}); err != nil {
		t.Fatal(err)
	}
	if err := m.Archive.Close(); err != nil {
		t.Fatal(err)
	}
	dir := m.options().Dir
	names := keptFiles(t, dir)
	if len(names) < 4 { // index, pack, tree, record
		t.Fatal(names)
	}
	flip := func(part int) func(string, []byte) error {
		return func(name string, data []byte) error {
			data[min(len(data)-1, len(data)*part/8)] ^= 0xff
			return os.WriteFile(name, data, 0o600)
		}
	}
	cut := func(part int) func(string, []byte) error {
		return func(name string, data []byte) error { return os.WriteFile(name, data[:len(data)*part/8], 0o600) }
	}
	damages := map[string]func(string, []byte) error{
		"cut to nothing": cut(0), "cut in the middle": cut(4), "cut at the end": cut(7),
		"flipped at the beginning": flip(0), "flipped in the middle": flip(4), "flipped at the end": flip(8),
		"noise": func(name string, data []byte) error { return os.WriteFile(name, noise(1, len(data)), 0o600) },
	}
	for what, damage := range damages {
		for _, name := range names {
			t.Run(strings.ReplaceAll(name, "/", "_")+" "+what, func(t *testing.T) {
				o := m.options()
				o.Dir = filepath.Join(t.TempDir(), "archive")
				if err := os.CopyFS(o.Dir, os.DirFS(dir)); err != nil {
					t.Fatal(err)
				}
				data, err := os.ReadFile(filepath.Join(o.Dir, name))
				if err == nil {
					err = damage(filepath.Join(o.Dir, name), data)
				}
				if err != nil {
					t.Fatal(err)
				}
				a, err := New(o)
				if err != nil {
					t.Fatal(err)
				}
				if f, err := a.OpenTree(t.Context(), digest, "big.bin"); err == nil {
					got := make([]byte, f.Size)
					if _, err := f.ReadAt(got, 0); err == nil && string(got) != want["big.bin"] {
						t.Error("something else was read")
					}
					f.Close()
				}
				for next, err := a.store.Scrub(0); next != 0 || err != nil; next, err = a.store.Scrub(next) {
					if err != nil {
						t.Fatal(err)
					}
				}
				again, err := a.Save(t.Context(), files(want))
				if err != nil || again != digest {
					t.Fatal(again, err)
				}
				f, err := a.OpenTree(t.Context(), digest, "big.bin")
				if err != nil {
					t.Fatal(err)
				}
				got := make([]byte, f.Size)
				if _, err := f.ReadAt(got, 0); err != nil || string(got) != want["big.bin"] {
					t.Errorf("what was saved again does not come back: %v", err)
				}
				if err := errors.Join(f.Close(), a.Close()); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// An archive that cannot be opened is put aside, people are told where it is, and the others fill the new one.
func TestArchiveIsPutAsideAndFilledAgain(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	weights := string(noise(5, 1<<20))
	m.write(t, "model.bin", weights)
	l.finish(m.run)
	until(t, "the copy", func() error { return keeper.copied(m.run, "model.bin", weights) })
	if w := keeper.Warnings(); len(w) > 0 {
		t.Error(w)
	}
	keeper.stop()
	index := filepath.Join(keeper.dir, "archive", "packs", "index")
	if err := errors.Join(os.Remove(index), os.Mkdir(index, 0o700)); err != nil {
		t.Fatal(err)
	}
	keeper.start()
	until(t, "the copy again", func() error { return keeper.copied(m.run, "model.bin", weights) })
	asides, err := filepath.Glob(filepath.Join(keeper.dir, "archive.damaged-*"))
	if err != nil || len(asides) != 1 {
		t.Fatal(asides, err)
	}
	if w := keeper.Warnings(); len(w) != 1 || !strings.Contains(w[0], asides[0]) {
		t.Errorf("people are told %q", w)
	}
}

// A pack that was cut off is found out, and what was in it comes again.
func TestCutPackIsFilledAgain(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	weights := string(noise(8, 2<<20))
	m.write(t, "model.bin", weights)
	l.finish(m.run)
	until(t, "the end", func() error {
		if !keeper.hasFinal(m.run) {
			return errors.New("not ended")
		}
		return keeper.copied(m.run, "model.bin", weights)
	})
	keeper.stop()
	packs, err := filepath.Glob(filepath.Join(keeper.dir, "archive", "packs", "*.pack"))
	if err != nil || len(packs) == 0 {
		t.Fatal(packs, err)
	}
	for _, p := range packs {
		if err := os.Truncate(p, 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	defer keeper.hold(passes.ArchiveScrub)()
	keeper.start()
	if err := keeper.copied(m.run, "model.bin", weights); !errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrMissing) && !errors.Is(err, peer.ErrAbsent) {
		t.Errorf("half a copy was read: %v", err)
	}
	keeper.awaitPass(passes.ArchiveScrub)
	until(t, "the copy again", func() error { return keeper.copied(m.run, "model.bin", weights) })
	if err := fmt.Errorf("still lost: %d", keeper.store.Lost()); keeper.store.Lost() == 0 {
		t.Error(err)
	}
}

// A keeper that has lost everything gets the files of a run again that goes on, also those that do not change any more.
func TestRunThatGoesOnIsCopiedAgain(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	m.write(t, "config.yaml", "lr: 1\n")
	m.write(t, runs.Output, "epoch 1\n")
	until(t, "the copy", func() error { return keeper.copied(m.run, "config.yaml", "lr: 1\n") })
	keeper.stop()
	if err := os.RemoveAll(keeper.options().Dir); err != nil {
		t.Fatal(err)
	}
	keeper.start()
	for name, text := range map[string]string{"config.yaml": "lr: 1\n", runs.Output: "epoch 1\n"} {
		until(t, name+" again", func() error { return keeper.copied(m.run, name, text) })
	}
}

// Somebody frees some disk in the way that is known to everybody, while the machines run.
func TestRemovedArchiveIsMadeAgain(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	m.write(t, "config.yaml", "lr: 1\n")
	until(t, "the copy", func() error { return keeper.copied(m.run, "config.yaml", "lr: 1\n") })
	if err := os.RemoveAll(keeper.options().Dir); err != nil {
		t.Fatal(err)
	}
	until(t, "the copy again", func() error { return keeper.copied(m.run, "config.yaml", "lr: 1\n") })
	m.write(t, "model.pt", string(noise(1, 100_000)))
	until(t, "a new file", func() error { return keeper.copied(m.run, "model.pt", string(noise(1, 100_000))) })
	l.finish(m.run)
	until(t, "all that it wrote", func() error {
		if n, err := m.Copies(t.Context(), m.run); err != nil || n != 2 {
			return fmt.Errorf("%d copies, %w", n, err)
		}
		return nil
	})
}
