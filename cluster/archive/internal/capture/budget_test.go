//go:build full

package capture

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const bound = 10 * time.Minute

func withBudget(t *testing.T, do func(*fakeJob)) {
	t.Parallel()
	withJob(t, func(j *fakeJob) {
		j.setBound(bound)
		do(j)
	})
}

// saveLarge writes a large file that starts with a number.
func (j *fakeJob) saveLarge(name string, n int) {
	j.write(name, fmt.Sprintf("%-*d", 2*plan.LargeFile, n))
}

// stored returns the number with which a file of the last stored snapshot starts, or -1.
func (j *fakeJob) stored(name string) int {
	e, listed := j.best(snapshot.Quiet).Entry(name)
	if !listed {
		return -1
	}
	f, err := j.archiver.Catalog.Store.Read(e.Content)
	j.must(err)
	var n int
	_, err = fmt.Fscan(io.NewSectionReader(f, 0, e.Content.Size), &n)
	j.must(err)
	return n
}

func (j *fakeJob) wantStored(name string, want int) {
	j.t.Helper()
	if got := j.stored(name); got != want {
		j.t.Errorf("%s is stored in version %d, want %d", name, got, want)
	}
}

func TestSavesAreStoredWithinTheBound(t *testing.T) {
	needs.Slow(t)
	const most = 4                                    // snapshots
	for _, period := range []int{20, 120, 290, 700} { // in seconds
		t.Run(fmt.Sprint(period), func(t *testing.T) {
			withBudget(t, func(j *fakeJob) {
				j.snapshots()
				for second := 0; second < 3*int(bound.Seconds())+300; second += 10 {
					if second%period == 0 {
						j.saveLarge("last.pt", second)
						j.write("epoch", fmt.Sprint(second))
					}
					j.wait(10)
					due := max(0, second+10-int(bound.Seconds())) / period * period
					if got := j.stored("last.pt"); got < due || got != j.stored("epoch") {
						j.t.Fatalf("after %d s, the saves of %d and %d s are stored, want %d", second, got, j.stored("epoch"), due)
					}
				}
				if n := len(j.snapshots()); n > most {
					j.t.Errorf("%d snapshots, want at most %d", n, most)
				}
			})
		})
	}
}

func TestSavesThatAreStoredAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*fakeJob)
		file string
	}{
		"a small one":           {func(j *fakeJob) { j.write("last.pt", "2") }, "last.pt"},
		"the first of a series": {func(j *fakeJob) { j.saveLarge("model-7.pt", 2) }, "model-7.pt"},
		"after a long time":     {func(j *fakeJob) { j.wait(bound.Seconds()); j.saveLarge("last.pt", 2) }, "last.pt"},
		"at a pause or a drain": {func(j *fakeJob) { j.saveLarge("last.pt", 2); j.wait(5); j.setBound(0) }, "last.pt"},
		"with a publication": {func(j *fakeJob) {
			j.saveLarge("last.pt", 2)
			j.wait(5)
			j.write(".cvlab/checkpoint-1.json", manifestOf(fmt.Sprintf("%-*d", 2*plan.LargeFile, 2)))
		}, "last.pt"},
	} {
		t.Run(name, func(t *testing.T) {
			withBudget(t, func(j *fakeJob) {
				j.saveLarge("last.pt", 1)
				j.wait(3)
				j.wantStored("last.pt", 1)
				c.do(j)
				j.wait(3)
				j.wantStored(c.file, 2)
			})
		})
	}
}

func TestWaitingSavesAreNotRead(t *testing.T) {
	withBudget(t, func(j *fakeJob) {
		for n := range 20 {
			j.saveLarge("last.pt", n)
			j.wait(3)
		}
		data, err := os.ReadFile(j.path("last.pt"))
		j.must(err)
		pins := j.archiver.Catalog.Store.Pin()
		defer pins.Release()
		content, err := j.archiver.Catalog.Store.Name(j.t.Context(), strings.NewReader(string(data)), pins)
		j.must(err)
		if j.wantStored("last.pt", 0); j.archiver.Catalog.Store.Has(content, nil) {
			j.t.Error("the newest save is in the store")
		}
		if saved, err := j.archiver.Saved(j.run); err != nil || time.Since(saved) > 4*time.Second {
			j.t.Errorf("the newest save is from %v, %v", saved, err)
		}
	})
}

// The previous save has not been stored when the job is killed during the next one.
func TestKillDuringASave(t *testing.T) {
	for name, c := range map[string]struct {
		torn string
		want int
	}{
		"into a new file":       {"next.pt", 3},
		"over the previous one": {"last.pt", 1},
	} {
		t.Run(name, func(t *testing.T) {
			withBudget(t, func(j *fakeJob) {
				log := ""
				for n := 1; n <= 3; n++ {
					log += fmt.Sprintln(n)
					j.write("train.log", log)
					j.saveLarge("last.pt", n)
					j.wait(20)
				}
				j.play("torn:" + c.torn + " 0.3")
				if final := j.end(Killed); final.Verdict != nil {
					j.t.Fatal("the torn file was not noticed")
				}
				j.wantStored("last.pt", c.want)
				if e, _ := j.best(snapshot.Quiet).Entry("train.log"); e.Content.Digest != store.Sum([]byte(log[:2*c.want])) {
					j.t.Errorf("the log has %d bytes with save %d", e.Content.Size, c.want)
				}
			})
		})
	}
}

// A save must not be restored beside an older version of a large file that the job keeps open.
func TestLargeOpenFileWaitsWithItsSave(t *testing.T) {
	withBudget(t, func(j *fakeJob) {
		j.open("results.h5")
		for n := range 30 {
			j.saveLarge("results.h5", n)
			j.write("state.pt", fmt.Sprint(n))
			j.wait(30)
			if large, small := j.stored("results.h5"), j.stored("state.pt"); n > 3 && (large != small || large < n-20) {
				j.t.Fatalf("after save %d, versions %d and %d are stored", n, large, small)
			}
		}
	})
}

func TestMinorChangesWaitInALargeDirectory(t *testing.T) {
	needs.Slow(t)
	withBudget(t, func(j *fakeJob) {
		for i := range 5000 {
			j.must(os.WriteFile(j.path(fmt.Sprint(i, ".png")), nil, 0o644))
		}
		j.wait(10)
		j.snapshots()
		for n := range 10 {
			j.write("status", fmt.Sprint(n))
			j.wait(2)
		}
		j.wait(6)
		if j.wantStored("status", 9); len(j.snapshots()) > 5 {
			j.t.Error("more than one snapshot in five seconds")
		}
	})
}

// Without the watcher's knowledge, a checkpoint that has shrunk would count as interrupted.
func TestPowerFailureAfterASaveThatWaits(t *testing.T) {
	withBudget(t, func(j *fakeJob) {
		j.write("last.pt", strings.Repeat("1", 4*plan.LargeFile))
		j.wait(5)
		j.saveLarge("last.pt", 2)
		j.wait(5)
		config := j.archiver.Config
		config.Job = func(runs.Ref) Job { return Job{State: Lost} }
		final, err := New(config).Finalize(j.t.Context(), j.run)
		if j.must(err); final.Verdict == nil {
			j.t.Errorf("the final directory is rejected: %+v", final.Evidence)
		}
	})
}
