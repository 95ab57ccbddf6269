//go:build full

package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const (
	rottenFile = "out/best.pt"
	rottenSize = 2 << 20
	rottenAt   = rottenSize - 100
)

func intactWeights() string { return string(noise(9, rottenSize)) }

// overwrite changes some bytes of a file, but neither its size nor its modification time.
func (m *machine) overwrite(t *testing.T, name string, at int64) {
	t.Helper()
	f, err := os.OpenFile(m.path(name), os.O_WRONLY, 0)
	must(t, err)
	info, err := f.Stat()
	must(t, err)
	until(t, "another change time", func() error {
		_, err = f.WriteAt([]byte("damaged"), at)
		must(t, errors.Join(err, os.Chtimes(f.Name(), info.ModTime(), info.ModTime())))
		if now, _ := f.Stat(); StampOf(now) == StampOf(info) {
			return errors.New("the clock has not ticked")
		}
		return nil
	})
	must(t, f.Close())
}

// rot damages a file as a disk does. A test cannot preserve the change time, so it puts the new one
// into the snapshot.
func (m *machine) rot(t *testing.T, name string, at int64) {
	t.Helper()
	s, err := m.service.Archiver.Finalize(t.Context(), m.run)
	must(t, err)
	// A write in place has a new time for a moment, and a background pass would record a new version.
	data := []byte(m.onDisk(t, name))
	copy(data[at:], "damaged")
	was, err := os.Stat(m.path(name))
	must(t, err)
	damaged, moved := filepath.Join(m.dir, "damaged"), filepath.Join(m.dir, "moved")
	must(t, errors.Join(os.WriteFile(damaged, data, was.Mode()), os.Chtimes(damaged, was.ModTime(), was.ModTime())))
	for _, e := range s.Entries {
		if info, _ := os.Stat(m.path(e.Path)); os.SameFile(info, was) {
			must(t, errors.Join(os.Link(damaged, moved), os.Rename(moved, m.path(e.Path))))
		}
	}
	must(t, os.Remove(damaged))
	until(t, "the new stamps", func() error {
		next := s.With()
		next.Rev = time.Now().UnixNano()
		for i, e := range next.Entries {
			info, err := os.Stat(m.path(e.Path))
			must(t, err)
			next.Entries[i].Stamp = StampOf(info).Hash()
		}
		must(t, m.catalog.Put(next))
		// This waits for a background pass, which may have seen the change and undo the Put.
		_, err := m.service.Archiver.Finalize(t.Context(), m.run)
		want, _ := next.Entry(name)
		if got, _ := m.best(m.run, snapshot.Final).Entry(name); got.Stamp != want.Stamp {
			return errors.New("another snapshot has replaced them")
		}
		return err
	})
}

func (m *machine) scrub(t *testing.T) { m.catalog.ScrubOnce(t.Context(), func(int64) {}) }

func (m *machine) onDisk(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(m.path(name))
	must(t, err)
	return string(data)
}

// endedOnA returns a lab in which a run has left rottenFile, under further names too, on machine a.
// The other machines have copies.
func endedOnA(t *testing.T, machines int, links ...string) (*lab, *machine) {
	t.Helper()
	l := newLab(t, machines, nil)
	a := l.machines["a"]
	a.stop()
	a.write(t, rottenFile, intactWeights())
	a.write(t, runs.Output, "epoch 1 of 1\n")
	for _, name := range links {
		must(t, os.Link(a.path(rottenFile), a.path(name)))
	}
	l.finish(a.run)
	a.start()
	for _, keeper := range l.keepers(a.run) {
		until(t, "the copy", func() error { return keeper.copied(a.run, rottenFile, intactWeights()) })
	}
	return l, a
}

func TestDamagedOriginalIsReadFromACopy(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	want := intactWeights()
	for name, intact := range map[string]func(*testing.T, *machine, runs.Ref) bool{
		"whole": func(t *testing.T, m *machine, run runs.Ref) bool {
			f, err := m.Open(t.Context(), run, rottenFile)
			must(t, err)
			defer f.Close()
			got, err := io.ReadAll(f)
			must(t, err)
			again, err := m.Open(t.Context(), run, rottenFile)
			must(t, err)
			defer again.Close()
			return string(got) == want && again.Version == f.Version
		},
		"range": func(t *testing.T, m *machine, run runs.Ref) bool {
			c, err := m.Follow(t.Context(), run, rottenFile, runs.Part{From: rottenAt})
			must(t, err)
			return string(c.Data) == want[rottenAt:]
		},
		"output": func(t *testing.T, m *machine, run runs.Ref) bool {
			return m.read(t, run, runs.Output) == "epoch 1 of 1\n"
		},
		"sum": func(t *testing.T, m *machine, run runs.Ref) bool {
			got, err := m.Sum(t.Context(), run, rottenFile, runs.Part{Most: rottenSize})
			must(t, err)
			return [sha256.Size]byte(got) == sha256.Sum256([]byte(want))
		},
		"restore": func(t *testing.T, m *machine, run runs.Ref) bool {
			into := t.TempDir()
			res, err := m.Restore(t.Context(), run, into, nil)
			must(t, err)
			got, _ := os.ReadFile(filepath.Join(into, rottenFile))
			return string(got) == want && res.Complete && !res.Intact
		},
	} {
		for _, reader := range []string{"a", "b"} {
			t.Run(name+" on "+reader, func(t *testing.T) {
				l, a := endedOnA(t, 2)
				a.rot(t, rottenFile, rottenAt)
				a.rot(t, runs.Output, 0)
				if !intact(t, l.machines[reader], a.run) {
					t.Error("got the damaged file")
				}
			})
		}
	}
}

func TestDamagedOnlyCopyIsNamed(t *testing.T) {
	t.Parallel()
	_, a := endedOnA(t, 1)
	a.rot(t, rottenFile, rottenAt)
	f, err := a.Open(t.Context(), a.run, rottenFile)
	must(t, err)
	defer f.Close()
	if _, err := f.ReadAt(make([]byte, 10), 1000); err != nil || len(a.catalog.Damaged(t.Context())) > 0 {
		t.Errorf("a short read has hashed the whole file: %v", err)
	}
	got, err := io.ReadAll(f)
	if !errors.Is(err, runs.ErrLost) || !strings.Contains(err.Error(), rottenFile) || !strings.HasPrefix(intactWeights(), string(got)) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}

	a.stop()
	a.start()
	page, err := a.List(t.Context(), a.run, "", 10)
	if err != nil || !page.Lost || len(page.Missing) != 1 || page.Missing[0].Path != rottenFile {
		t.Errorf("listed after a restart: %+v, %v", page, err)
	}
	if n, err := a.Copies(t.Context(), a.run); err != nil || n != 0 {
		t.Errorf("%d copies: %v", n, err)
	}
	if res, err := a.Restore(t.Context(), a.run, t.TempDir(), nil); err != nil || !slices.Equal(res.Missing, []string{rottenFile}) {
		t.Errorf("restored %+v: %v", res, err)
	}
	if err := a.restorer.Repair(t.Context()); err == nil || len(a.onDisk(t, rottenFile)) != rottenSize {
		t.Errorf("a repair without a source must fail and leave the file: %v", err)
	}

	a.write(t, rottenFile, "from a backup")
	if a.read(t, a.run, rottenFile) != "from a backup" || len(a.catalog.Damaged(t.Context())) > 0 {
		t.Error("the user's new file counts as damaged")
	}
}

func TestOriginalsAreVerifiedWithoutTheirChunkLists(t *testing.T) {
	t.Parallel()
	_, a := endedOnA(t, 1)
	other := string(noise(10, rottenSize))
	a.write(t, "other.pt", other)
	a.rot(t, rottenFile, rottenAt)
	a.stop()
	must(t, os.RemoveAll(filepath.Join(a.dir, "archive", "packs")))
	a.start()
	if _, err := a.Open(t.Context(), a.run, rottenFile); !errors.Is(err, runs.ErrLost) {
		t.Errorf("opened the damaged file: %v", err)
	}
	if a.read(t, a.run, "other.pt") != other {
		t.Error("the intact file differs")
	}
}

func TestDamagedCheckpointOfARunningJobIsNotServed(t *testing.T) {
	t.Parallel()
	m, err := machineIn(t.TempDir())
	must(t, err)
	defer m.Close()
	m.write(t, rottenFile, intactWeights())
	m.overwrite(t, rottenFile, rottenAt)
	info, err := os.Stat(m.path(rottenFile))
	must(t, err)
	e := store.Entry{Path: rottenFile, Modified: info.ModTime(), Stamp: StampOf(info).Hash(), Content: m.storeWeights(t)}
	quiet := snapshot.Snapshot{Run: m.run, Rev: 1, At: time.Now()}
	must(t, m.catalog.Put(quiet.With(e)))
	for range 2 { // before and after the damage is known
		if m.read(t, m.run, rottenFile) != intactWeights() {
			t.Error("got the damaged file")
		}
	}
	m.overwrite(t, rottenFile, 0)
	if m.read(t, m.run, rottenFile) != m.onDisk(t, rottenFile) {
		t.Error("the job's own change is hidden")
	}
}

func (m *machine) storeWeights(t *testing.T) store.Content {
	t.Helper()
	pins := m.store.Pin()
	defer pins.Release()
	content, err := m.store.Write(t.Context(), strings.NewReader(intactWeights()), pins)
	must(t, err)
	return content
}

func TestScrubRepairsOriginals(t *testing.T) {
	t.Parallel()
	_, a := endedOnA(t, 2, "last.pt")
	before, err := os.Stat(a.path(rottenFile))
	must(t, err)
	a.rot(t, rottenFile, rottenAt)
	a.scrub(t)
	until(t, "a new second copy", func() error { return a.copied(a.run, rottenFile, intactWeights()) })
	must(t, a.restorer.Repair(t.Context()))
	for _, name := range []string{rottenFile, "last.pt"} {
		after, err := os.Stat(a.path(name))
		must(t, err)
		if a.onDisk(t, name) != intactWeights() || after.Mode() != before.Mode() || !after.ModTime().Equal(before.ModTime()) {
			t.Errorf("%s is not as it was", name)
		}
		if e, _ := a.best(a.run, snapshot.Final).Entry(name); !StampOf(after).Matches(e.Stamp) {
			t.Errorf("%s does not count as a copy", name)
		}
	}
	if damaged := a.catalog.Damaged(t.Context()); len(damaged) > 0 {
		t.Errorf("still damaged: %v", damaged)
	}
}

func TestScrubContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	_, a := endedOnA(t, 1)
	later := &machine{Archive: a.Archive, dir: a.dir, run: a.run}
	later.run.Experiment++
	later.run.Token.Index++
	later.write(t, "x", "x")
	a.lab.finish(later.run)
	for _, run := range []runs.Ref{a.run, later.run} {
		_, err := a.service.Archiver.Finalize(t.Context(), run)
		must(t, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	a.catalog.ScrubOnce(ctx, func(size int64) {
		if size == 1 {
			cancel()
		}
	})
	a.stop()
	a.start()
	for _, want := range []int{1, 3} {
		read := 0
		a.catalog.ScrubOnce(t.Context(), func(int64) { read++ })
		if read != want {
			t.Errorf("read %d files, want %d", read, want)
		}
	}
}

func TestRepairLeavesTheChangesOfUsers(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *machine){
		"rewritten":     func(t *testing.T, m *machine) { m.write(t, rottenFile, "pruned") },
		"time restored": func(t *testing.T, m *machine) { m.overwrite(t, rottenFile, 0) },
		"removed":       func(t *testing.T, m *machine) { must(t, os.Remove(m.path(rottenFile))) },
		"open": func(t *testing.T, m *machine) {
			f, err := os.OpenFile(m.path(rottenFile), os.O_WRONLY, 0)
			must(t, err)
			t.Cleanup(func() { f.Close() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, a := endedOnA(t, 2)
			a.rot(t, rottenFile, rottenAt)
			a.scrub(t)
			var want []byte
			changed := false
			during := WithProgress(t.Context(), func(time.Duration) {
				if !changed {
					change(t, a)
					want, _ = os.ReadFile(a.path(rottenFile))
					changed = true
				}
			})
			if err := a.restorer.Repair(during); err == nil {
				t.Error("the repair has not noticed the change")
			}
			a.read(t, a.run, rottenFile)
			a.scrub(t)
			_ = a.restorer.Repair(t.Context()) // it fails while the file is open
			if got, _ := os.ReadFile(a.path(rottenFile)); !bytes.Equal(got, want) {
				t.Error("the file was overwritten")
			}
		})
	}
}

// The test disk cannot exchange files, so a repair stops just before it would.
func TestPowerLossBeforeARepair(t *testing.T) {
	disk, m := poweredMachine(t)
	m.write(t, rottenFile, "rotten")
	info, err := os.Stat(m.path(rottenFile))
	must(t, err)
	with := filepath.Join(disk.Dir, "replacement")
	must(t, errors.Join(os.WriteFile(with, []byte("intact"), 0o644), atomicfile.SyncDir(disk.Dir)))
	if err := m.catalog.Files.Replace(m.run, rottenFile, StampOf(info), with); !errors.Is(err, syscall.EINVAL) {
		t.Fatalf("got %v, want the refusal of the exchange", err)
	}
	disk.WantDurable("replacement")
}
