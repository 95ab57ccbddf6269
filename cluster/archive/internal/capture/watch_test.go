package capture

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Once the rhythm of a job is known, snapshots keep coming, and each has the files of one save.
func TestSnapshotsHaveWholeSaves(t *testing.T) {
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
