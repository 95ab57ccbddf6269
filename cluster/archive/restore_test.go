//go:build full

package archive

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// training is a lab in which machine a runs a job.
type training struct {
	*lab
	a        *machine
	job      atomic.Int64
	activity atomic.Pointer[runs.Activity]
}

func newTraining(t *testing.T, machines int) *training {
	t.Parallel()
	tr := &training{}
	tr.job.Store(int64(JobRunning))
	tr.lab = newLab(t, machines, func(o *Options) {
		o.Observe = func(_ runs.Ref, a runs.Activity) { tr.activity.Store(&a) }
		o.Job = func(string) Job { return Job{State: JobState(tr.job.Load())} }
	})
	tr.a = tr.machines["a"]
	return tr
}

func (tr *training) end(job JobState) {
	tr.job.Store(int64(job))
	tr.finish(tr.a.run)
}

func (tr *training) wipe() {
	tr.a.stop()
	must(tr.t.(*testing.T), os.RemoveAll(tr.a.dir))
	tr.finish(tr.a.run)
}

// awaitPoint waits until a machine has a quiet snapshot with these files.
func (tr *training) awaitPoint(m *machine, want map[string]string) {
	until(tr.t, "a quiet snapshot on "+m.id, func() error {
		r := m.best(tr.a.run, snapshot.Quiet)
		for name, text := range want {
			if e, _ := r.Entry(name); e.Dropped || e.Content.Size != int64(len(text)) {
				return fmt.Errorf("%s has %d bytes", name, e.Content.Size)
			}
		}
		return nil
	})
}

// restored returns the files that a machine restores; links as "-> target", empty directories as
// "/".
func (tr *training) restored(t *testing.T, m *machine) (map[string]string, Restored, string) {
	t.Helper()
	into := filepath.Join(t.TempDir(), "into")
	res, err := m.Restore(t.Context(), tr.a.run, into, nil)
	must(t, err)
	got := map[string]string{}
	must(t, filepath.WalkDir(into, func(name string, d fs.DirEntry, err error) error {
		rel := strings.TrimPrefix(name, into+"/")
		if target, lerr := os.Readlink(name); lerr == nil {
			got[rel] = "-> " + target
		} else if data, rerr := os.ReadFile(name); rerr == nil {
			got[rel] = string(data)
		} else if entries, _ := os.ReadDir(name); len(entries) == 0 {
			got[rel] = "/"
		}
		return err
	}))
	return got, res, into
}

func wantFiles(t *testing.T, where string, got, want map[string]string) {
	t.Helper()
	short := cmp.Transformer("short", func(s string) string { return fmt.Sprintf("%.20q, %d bytes, %x", s, len(s), store.Sum([]byte(s))) })
	if diff := cmp.Diff(want, got, cmp.FilterValues(func(a, b string) bool { return len(a)+len(b) > 400 }, short)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", where, diff)
	}
}

func zipped(t *testing.T, seed byte) string {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	w, err := z.CreateHeader(&zip.FileHeader{Name: "weights"})
	must(t, err)
	_, err = w.Write(noise(seed, 700<<10))
	must(t, errors.Join(err, z.Close()))
	return out.String()
}

func TestTornSaveFallsBack(t *testing.T) {
	tr := newTraining(t, 2)
	a := tr.a
	b := tr.machines["b"]
	want := map[string]string{"out/best.pt": zipped(t, 1), "out/last.pt": zipped(t, 2), "out/epoch.txt": "1", "log.csv": "epoch\n1\n", "run.sh": "true"}
	for name, text := range want {
		a.write(t, name, text)
	}
	must(t, errors.Join(os.Chmod(a.path("run.sh"), 0o750), os.Mkdir(a.path("empty"), 0o755), os.Symlink("last.pt", a.path("out/link.pt"))))
	saved, err := os.Stat(a.path("out/last.pt"))
	must(t, err)
	tr.awaitPoint(a, want)
	a.stop() // as in a reboot
	a.write(t, "out/epoch.txt", "2")
	a.write(t, "out/best.pt", zipped(t, 3))
	a.write(t, "out/last.pt", zipped(t, 4)[:300<<10])
	a.write(t, "log.csv", "epoch\n1\n2\n3,0.")
	at := time.Now()
	for i, name := range []string{"out/epoch.txt", "out/best.pt", "out/last.pt"} {
		must(t, os.Chtimes(a.path(name), at, at.Add(time.Duration(i)*time.Millisecond)))
	}
	tr.end(JobKilled)
	a.start()
	want["empty"] = "/"
	want["out/link.pt"] = "-> last.pt"
	check := func(where string, m *machine) {
		got, res, into := tr.restored(t, m)
		wantFiles(t, where, got, want)
		if res.Final || !res.Complete || res.Evidence.Path != "out/last.pt" || !slices.Equal(res.HeldBack, []string{"log.csv", "out/best.pt", "out/epoch.txt", "out/last.pt"}) {
			t.Errorf("%s: %+v", where, res)
		}
		last, err1 := os.Stat(into + "/out/last.pt")
		script, err2 := os.Stat(into + "/run.sh")
		if must(t, errors.Join(err1, err2)); !last.ModTime().Equal(saved.ModTime()) || script.Mode() != 0o750 {
			t.Errorf("%s: time %v, mode %v", where, last.ModTime(), script.Mode())
		}
	}
	must(t, a.Prune(t.Context()))
	check("on the same machine", a)
	check("from the original", b)
	until(t, "the final copy", func() error {
		if !b.hasFinal(a.run) {
			return errors.New("not ended")
		}
		return nil
	})
	tr.wipe()
	check("from the copy", b)
}

// The format of the file is unknown, so only the open descriptor reveals that it is unfinished.
func TestOpenFileStaysOutOfRestorePoints(t *testing.T) {
	needs.Slow(t)
	tr := newTraining(t, 1)
	want := map[string]string{"ckpt_1.bin": string(noise(1, 100<<10))}
	tr.a.write(t, "ckpt_1.bin", want["ckpt_1.bin"])
	log, err := os.Create(tr.a.path("train.log"))
	must(t, err)
	defer log.Close()
	want["train.log"] = "epoch 1\n"
	_, err = log.WriteString("epoch 1\nhalf")
	must(t, err)
	tr.awaitPoint(tr.a, want)
	next, err := os.Create(tr.a.path("ckpt_2.bin"))
	must(t, err)
	defer next.Close()
	_, err = next.Write(noise(2, 99<<10))
	must(t, err)
	until(t, "a look at the open file", func() error {
		if a := tr.activity.Load(); len(a.Changed) != 1 || a.Changed[0].Size != 99<<10 || a.At.Sub(a.Changed[0].Modified) < 1500*time.Millisecond {
			return fmt.Errorf("%+v", a)
		}
		return nil
	})
	tr.end(JobKilled)
	got, res, _ := tr.restored(t, tr.a)
	if wantFiles(t, "restored", got, want); !slices.Equal(res.HeldBack, []string{"ckpt_2.bin", "train.log"}) || !res.Complete {
		t.Errorf("%+v", res)
	}
}

func TestFrequentSavesSurviveTheirMachine(t *testing.T) {
	tr := newTraining(t, 2)
	b := tr.machines["b"]
	tr.a.write(t, "inherited.pt", "old")
	must(t, os.Chtimes(tr.a.path("inherited.pt"), time.Time{}, time.Now().Add(-time.Hour)))
	tick := time.NewTicker(300 * time.Millisecond)
	defer tick.Stop()
	epoch := 0
	until(t, "a quiet snapshot", func() error {
		<-tick.C
		epoch++
		tr.a.write(t, "model.pt", fmt.Sprintf("%06d", epoch))
		tr.a.write(t, "optimizer.pt", fmt.Sprintf("%06d", epoch))
		if len(b.best(tr.a.run, snapshot.Quiet).Entries) < 3 {
			return errors.New("no checkpoint yet")
		}
		return nil
	})
	tr.wipe()
	got, res, _ := tr.restored(t, b)
	if got["model.pt"] == "" || got["model.pt"] != got["optimizer.pt"] || got["inherited.pt"] != "old" || res.Final || !res.Complete {
		t.Errorf("%v, %+v", got, res)
	}
}

func TestRestoreWithoutARestorePoint(t *testing.T) {
	t.Parallel()
	tr := &training{lab: newLab(t, 2, nil)}
	tr.a = tr.machines["a"]
	b := tr.machines["b"]
	lost := tr.a.run
	lost.Token.Index = 99
	lost.Attempt = 2
	if _, err := b.Restore(t.Context(), lost, t.TempDir(), nil); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a run that its machine lacks: %v", err)
	}
	whole := zipped(t, 1)
	torn := zipped(t, 2)[:1000]
	loose := &snapshot.Snapshot{Run: tr.a.run, Rev: 2} // as stored by an earlier release
	pins := b.store.Pin()
	defer pins.Release()
	for name, text := range map[string]string{"1.pt": whole, "2.pt": torn} {
		content, err := b.store.Write(t.Context(), strings.NewReader(text), pins)
		must(t, err)
		loose = loose.With(store.Entry{Path: name, Mode: 0o644, Modified: time.Now(), Content: content})
	}
	must(t, b.catalog.Put(loose))
	tr.wipe()
	got, res, _ := tr.restored(t, b)
	if wantFiles(t, "restored", got, map[string]string{"1.pt": whole}); res.Complete || res.Final {
		t.Errorf("%+v", res)
	}
	if _, err := b.Restore(t.Context(), lost, t.TempDir(), nil); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a run whose machine is unreachable: %v", err)
	}
}

func TestLinksInsideARun(t *testing.T) {
	tr := newTraining(t, 2)
	a := tr.a
	b := tr.machines["b"]
	a.write(t, "out/e1/model.ckpt", "weights")
	for name, target := range map[string]string{
		"out/last.ckpt": "latest/model.ckpt", "out/latest": "e1", "absolute": "/data/runs/3/work/out/e1/model.ckpt",
		"up": "../2/x", "away": t.TempDir(), "loop": "loop", "records": runs.Output,
	} {
		must(t, os.Symlink(target, a.path(name)))
	}
	check := func() {
		for _, name := range []string{"out/last.ckpt", "out/latest/model.ckpt", "absolute"} {
			if to, err := b.Resolve(t.Context(), a.run, name); to != "out/e1/model.ckpt" {
				t.Errorf("%s leads to %q: %v", name, to, err)
			}
		}
		for _, name := range []string{"up", "away", "away/x", "loop", "records"} {
			if to, err := b.Resolve(t.Context(), a.run, name); !errors.Is(err, runs.ErrNotRegular) {
				t.Errorf("%s leads to %q: %v", name, to, err)
			}
		}
		page, err := b.List(t.Context(), a.run, "", 100)
		if err != nil || len(page.Files) != 1 || len(page.Links) != 3 || page.Omitted != 4 || page.Links[1].Size != 7 || !page.Links[2].Dir {
			t.Errorf("%+v, %v", page, err)
		}
	}
	check()
	tr.end(JobSucceeded)
	until(t, "the copy", func() error { return b.copied(a.run, "out/e1/model.ckpt", "weights") })
	tr.wipe()
	check()
}

func TestUnusualNamesSurviveTheirMachine(t *testing.T) {
	tr := newTraining(t, 2)
	want := map[string]string{"\xb0\xa1/\xb3\xaa.txt": "cp949", `.\out\model.pt`: "weights", "\ufffdB0": "mark"}
	for name, text := range want {
		tr.a.write(t, name, text)
	}
	must(t, errors.Join(os.Symlink("\xb0\xa1", tr.a.path("\xff")), os.Mkdir(tr.a.path("\xfe"), 0o755)))
	tr.end(JobSucceeded)
	b := tr.machines["b"]
	for name, text := range want {
		until(t, "the copy", func() error { return b.copied(tr.a.run, runs.EscapePath(name), text) })
	}
	tr.awaitFinal(b)
	tr.wipe()
	want["\xff"] = "-> \xb0\xa1"
	want["\xfe"] = "/"
	got, _, _ := tr.restored(t, b)
	wantFiles(t, "restored", got, want)
}

// awaitFinal waits until a machine has all of the ended run.
func (tr *training) awaitFinal(m *machine) {
	until(tr.t, "the final snapshot on "+m.id, func() error {
		if !m.hasFinal(tr.a.run) {
			return errors.New("it has not arrived")
		}
		return nil
	})
}

func TestFilesThatCannotBeCopiedAreNamed(t *testing.T) {
	tr := newTraining(t, 2)
	tooDeep := strings.Repeat("d/", rundir.MaxDepth-1) + "d"
	tr.a.write(t, tooDeep+"/result", "1")
	must(t, syscall.Mkfifo(tr.a.path("pipe"), 0o644))
	tr.end(JobSucceeded)
	b := tr.machines["b"]
	tr.awaitFinal(b)
	if _, res, _ := tr.restored(t, b); res.Complete || !slices.Equal(res.Skipped, []string{tooDeep}) {
		t.Errorf("restored %+v", res)
	}
	if n, err := b.Copies(t.Context(), tr.a.run); n != 1 {
		t.Errorf("%d copies, want 1: %v", n, err)
	}
	tr.wipe()
	if page, err := b.List(t.Context(), tr.a.run, "", 100); err != nil || len(page.Missing) != 1 || page.Missing[0].Path != tooDeep {
		t.Errorf("listed %+v, %v", page, err)
	}
}

func TestSparseFilesStaySparse(t *testing.T) {
	needs.Slow(t)
	const size = 32 << 20
	tr := newTraining(t, 2)
	tr.a.write(t, "data.mdb", "head")
	must(t, os.Truncate(tr.a.path("data.mdb"), size))
	tr.end(JobSucceeded)
	for _, m := range tr.machines {
		got, _, into := tr.restored(t, m)
		wantFiles(t, "on "+m.id, got, map[string]string{"data.mdb": "head" + string(make([]byte, size-len("head")))})
		var stat syscall.Stat_t
		if err := syscall.Stat(filepath.Join(into, "data.mdb"), &stat); err != nil || stat.Blocks*512 > size/8 {
			t.Errorf("on %s, the file takes %d bytes: %v", m.id, stat.Blocks*512, err)
		}
	}
}

func TestTailsExtendWhatAnotherMachineHasAdopted(t *testing.T) {
	tr := newTraining(t, 3)
	run := tr.a.run
	keeper := tr.keepers(tr.a.run)[0]
	tr.a.write(t, "train.log", "1\n")
	tr.awaitPoint(keeper, map[string]string{"train.log": "1\n"})
	tr.a.stop()
	want := map[string]string{"train.log": "1\n2\n", runs.Output: "epoch 2\n"}
	keeper.stop()
	keeper.start() // nothing more arrives from a
	for name, text := range want {
		must(t, keeper.catalog.AppendTail(run, name, 0, []byte(text)))
	}
	adopted := keeper.best(run, snapshot.Quiet).With()
	adopted.Rev++
	adopted.Ended = true
	must(t, keeper.catalog.Put(adopted))
	tr.finish(run)
	tr.remove("a")
	for _, id := range []string{"b", "c"} {
		for name, text := range want {
			until(t, name+" on "+id, func() error { return tr.machines[id].copied(run, name, text) })
		}
	}
}

func TestAWipedRunIsNotLostWhileItsKeeperIsAway(t *testing.T) {
	tr := newTraining(t, 2)
	b := tr.machines["b"]
	tr.a.write(t, "last.pt", "weights")
	tr.end(JobFailed)
	tr.awaitFinal(b)
	b.stop()
	tr.wipe()
	tr.a.start()
	if _, err := tr.a.Restore(t.Context(), tr.a.run, filepath.Join(t.TempDir(), "into"), nil); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Restore: %v, want an error that makes the attempt wait", err)
	}
}
