//go:build full

package capture

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// Once the rhythm of a job is known, snapshots keep coming, and each has the files of one save.
func TestSnapshotsHaveWholeSaves(t *testing.T) {
	needs.Slow(t)
	for name, c := range map[string]struct {
		files       int
		gap, pause  int  // between files and between saves, in ticks of 10 ms
		status      bool // a status file is rewritten ten times a second
		saves, want int  // want is the least number of them that are captured
	}{
		"one file":                          {1, 0, 300, false, 4, 4},
		"shards":                            {4, 30, 500, false, 4, 4},
		"many shards":                       {12, 30, 500, false, 4, 4},
		"slow shards":                       {3, 150, 800, false, 4, 4},
		"shards that take long":             {10, 150, 800, false, 3, 3},
		"a status file":                     {2, 30, 600, true, 4, 4},
		"many shards and a status file":     {12, 30, 600, true, 4, 4},
		"ten saves a second":                {2, 0, 10, false, 50, 5},
		"two saves a second":                {2, 5, 45, false, 20, 5},
		"quick saves and a status file":     {2, 5, 45, true, 30, 1},
		"a status file between two seconds": {2, 5, 200, true, 10, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withJob(t, func(j *fakeJob) {
				ticks := 0
				pass := func(n int) {
					for range n {
						j.wait(0.01)
						if ticks++; c.status && ticks%10 == 0 {
							j.play("status.yaml")
						}
					}
				}
				for save := range 1 + c.saves {
					for i := range c.files {
						pass(c.gap)
						j.write(fmt.Sprintf("model-%d.pt", i), fmt.Sprintf("save %04d", save))
					}
					if pass(c.pause); save == 0 {
						j.snapshots()
					}
				}
				captured := map[store.Content]bool{}
				for _, s := range j.snapshots() {
					first, found := s.Entry("model-0.pt")
					if found && !first.Dropped {
						captured[first.Content] = true
					}
					for i := range c.files {
						if e, _ := s.Entry(fmt.Sprintf("model-%d.pt", i)); e.Content != first.Content {
							j.t.Fatalf("the snapshot at %v has file %d of another save", s.At, i)
						}
					}
				}
				if len(captured) < c.want {
					j.t.Errorf("%d of %d saves were captured, want %d", len(captured), c.saves, c.want)
				}
			})
		})
	}
}

// The short pauses within one save do not make a job look like one that saves all the time.
func TestLongSaveIsNotCapturedInParts(t *testing.T) {
	needs.Slow(t)
	slowFiles := func(j *fakeJob, writes int, names ...string) {
		j.writes++
		var files []*os.File
		for _, name := range names {
			j.write(name, "")
			files = append(files, j.open(name))
		}
		for i := range writes {
			f := files[i%len(files)]
			_, err := fmt.Fprintf(f, "%0100d", j.writes)
			j.must(err)
			j.must(os.Chtimes(f.Name(), time.Now(), time.Now()))
			j.wait(0.1)
		}
		for _, f := range files {
			j.must(f.Close())
		}
	}
	shards := func(j *fakeJob, prefix string, n int) {
		for i := range n {
			j.play(fmt.Sprintf("%s%d.pt 0.3", prefix, i))
		}
	}
	for name, c := range map[string]struct {
		earlier bool // the save is preceded by one that was captured
		save    func(j *fakeJob, dir string)
	}{
		"a slow file":              {false, func(j *fakeJob, _ string) { slowFiles(j, 20, "model.pt") }},
		"ranks that write at once": {false, func(j *fakeJob, _ string) { slowFiles(j, 20, "rank0.pt", "rank1.pt") }},
		"a file that takes long":   {true, func(j *fakeJob, _ string) { slowFiles(j, 150, "model.pt") }},
		"shards in a directory":    {false, func(j *fakeJob, dir string) { shards(j, dir+"rank", 12) }},
		"shards that take long":    {true, func(j *fakeJob, dir string) { shards(j, dir+"rank", 40) }},
		"overwritten long shards":  {true, func(j *fakeJob, _ string) { shards(j, "rank", 40) }},
		"after quick saves": {false, func(j *fakeJob, dir string) {
			j.play(strings.Repeat("last.pt 0.2 ", 6) + "last.pt")
			j.snapshots()
			j.play(dir + "model.pt")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withJob(t, func(j *fakeJob) {
				save := func(dir string) {
					j.snapshots()
					c.save(j, dir)
					j.play("0.5 " + dir + "optimizer.pt 9")
				}
				if c.earlier {
					save("step1/")
				}
				save("step2/")
				taken := j.snapshots()
				final := j.end(Succeeded)
				if len(taken) == 0 {
					j.t.Fatal("the save was not captured")
				}
				for _, s := range taken {
					if names := differing(s, final); len(names) > 0 {
						j.t.Errorf("the snapshot at %v differs from the save in %q", s.At, names)
					}
				}
			})
		})
	}
}

// A job that never pauses for a second gets snapshots, however it names its checkpoints.
func TestQuickSavesAreCaptured(t *testing.T) {
	needs.Slow(t)
	for name, c := range map[string]struct {
		step  func(i int) string
		saves int
	}{
		"numbered files":       {func(i int) string { return fmt.Sprintf("epoch=%d-step=%d.ckpt", i, 7*i) }, 10},
		"only the last one":    {func(i int) string { return fmt.Sprintf("e%d.pt rm:e%d.pt", i+1, i) }, 10},
		"numbered directories": {func(i int) string { return fmt.Sprintf("step%d/model.pt", i) }, 10},
		"a numbered output":    {func(i int) string { return fmt.Sprintf("run1/e%d.pt", i) }, 130},
		"unrelated names":      {func(i int) string { return strings.Repeat("x", i+1) + ".pt" }, 130},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withJob(t, func(j *fakeJob) {
				j.snapshots()
				for i := range c.saves {
					j.play(c.step(i) + " 0.5")
				}
				if len(j.snapshots()) == 0 {
					j.t.Errorf("none of %d saves was captured", c.saves)
				}
			})
		})
	}
}

func TestSlowSaveIsCapturedWhenItIsClosed(t *testing.T) {
	for _, name := range []string{"e1.pt", "e2.pt"} {
		withJob(t, func(j *fakeJob) {
			j.play("e1.pt 5")
			before := j.best(snapshot.Quiet)
			f := j.open(name)
			for i := range 15 {
				j.write(name, strings.Repeat("x", 100*(i+1)))
				j.wait(2)
				if names := differing(before, j.best(snapshot.Quiet)); len(names) > 0 {
					j.t.Fatalf("%q was captured after %d writes", names, i+1)
				}
			}
			j.must(f.Close())
			j.wait(2)
			if e, _ := j.best(snapshot.Quiet).Entry(name); e.Content.Size != 1500 {
				j.t.Errorf("%s has %d bytes", name, e.Content.Size)
			}
		})
	}
}

func TestIdleJobGetsNoFurtherSnapshots(t *testing.T) {
	for _, script := range []string{"model.pt", "open:train.log", "open:features.dat", "open:model.pt", "torn:e1.pt 9 e2.pt", "torn:loss.png", "empty:done"} {
		withJob(t, func(j *fakeJob) {
			j.play(script + " 20")
			j.snapshots()
			j.wait(30)
			if n := len(j.snapshots()); n > 0 {
				j.t.Errorf("%d snapshots long after %q", n, script)
			}
		})
	}
}

// A published checkpoint and its manifest do not wait for the directory to be quiet.
func TestManifestsGoAtOnce(t *testing.T) {
	withJob(t, func(j *fakeJob) {
		j.write("last.pt", "weights")
		j.write(".cvlab/checkpoint-1.json", manifestOf("weights"))
		j.wait(LookEvery.Seconds())
		if names := differing(j.best(snapshot.Published), &snapshot.Snapshot{}); !slices.Equal(names, []string{".cvlab/checkpoint-1.json", "last.pt"}) {
			j.t.Errorf("the snapshot has %q", names)
		}
	})
}

func manifestOf(text string) string {
	return fmt.Sprintf(`{"version":1,"path":"last.pt","files":[{"path":"last.pt","size":%d,"sha256":"%x"}]}`, len(text), sha256.Sum256([]byte(text)))
}

// Without hard links, the next save may replace a file before its manifest is written.
func TestReplacedFileIsNotTakenAsPublished(t *testing.T) {
	withJob(t, func(j *fakeJob) {
		j.write("last.pt", "epoch 2")
		j.write(".cvlab/checkpoint-1.json", manifestOf("epoch 1"))
		j.wait(1)
		if s := j.best(snapshot.Published); s.Rev > 0 {
			j.t.Errorf("took %+v", s)
		}
	})
}

// A status file does not cause a snapshot between the deletion of a checkpoint and the next one.
func TestDeleteThenWrite(t *testing.T) {
	for name, script := range map[string]string{
		"the only checkpoint":       "e1.pt 5 " + strings.Repeat("0.04 status.yaml ", 230) + "rm:e1.pt 1.5",
		"beside another checkpoint": "best.pt 5 e1.pt 5 status.yaml 0.9 rm:e1.pt 0.8",
	} {
		withJob(t, func(j *fakeJob) {
			j.play(script)
			if _, found := j.best(snapshot.Quiet).Entry("e1.pt"); !found {
				j.t.Errorf("%s: the checkpoint is gone", name)
			}
			j.play("e2.pt 4")
			if _, found := j.best(snapshot.Quiet).Entry("e2.pt"); !found {
				j.t.Errorf("%s: the next checkpoint is not captured", name)
			}
		})
	}
}
