//go:build full

package rundir

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
)

// monitoredRun has two views of one run: a monitored one, and one that always walks.
type monitoredRun struct {
	t               *testing.T
	run             runs.Ref
	dir             string
	watched, walked *Files
	monitor         *Monitor
	classified      int // how many files the monitored view has examined
}

func newMonitoredRun(t *testing.T) *monitoredRun {
	top := t.TempDir()
	run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Experiment: 7, Attempt: 1, Node: "a"}
	r := &monitoredRun{t: t, run: run, dir: top + "/7/1"}
	must(t, os.MkdirAll(r.dir, 0o755))
	files := func(holdsMetrics func(string) bool) *Files {
		return &Files{RunsDir: top, Records: func(string) string { return top + "/records" }, Classifier: saves.Classifier{}, HoldsMetrics: holdsMetrics}
	}
	r.walked = files(nil)
	r.watched = files(func(string) bool { r.classified++; return false })
	r.monitor = r.watched.Monitor(r.run)
	t.Cleanup(r.monitor.Close)
	return r
}

func (r *monitoredRun) write(name, text string) {
	must(r.t, os.MkdirAll(filepath.Dir(filepath.Join(r.dir, name)), 0o755))
	must(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
}

func (r *monitoredRun) current() *Tree {
	tree, err := r.watched.Current(r.t.Context(), r.run)
	must(r.t, err)
	return tree
}

func (r *monitoredRun) pages(files *Files) (all runs.Page) {
	all.Symlinks = map[string]string{}
	for {
		page, err := files.Page(r.t.Context(), r.run, all.Next, 3)
		must(r.t, err)
		all.Files = append(all.Files, page.Files...)
		all.Links = append(all.Links, page.Links...)
		all.Omitted += page.Omitted
		maps.Copy(all.Symlinks, page.Symlinks)
		if all.Next = page.Next; all.Next == "" {
			return all
		}
	}
}

func (r *monitoredRun) size(files *Files) uint64 {
	size, err := files.Size(r.t.Context(), r.run, func(string) bool { return false })
	must(r.t, err)
	return size
}

func (r *monitoredRun) wantSameAsWalk() {
	r.t.Helper()
	got := r.current()
	want, err := r.walked.Walk(r.t.Context(), r.run)
	must(r.t, err)
	if !slices.Equal(got.Files, want.Files) || !got.Shape.Equal(want.Shape) || !slices.Equal(got.Deleted, want.Deleted) {
		r.t.Fatalf("got %+v\nwant %+v", got, want)
	}
}

func TestMonitorAgreesWithAWalk(t *testing.T) {
	for seed := range uint64(30) {
		r := newMonitoredRun(t)
		random := rand.New(rand.NewPCG(seed, 0))
		parts := []string{"a", "a.b", "a0", "b", "\xff", "lib", "pyvenv.cfg"}[:5+2*(seed%2)]
		path := func() string {
			name := r.dir
			for range 1 + random.IntN(3) {
				name = filepath.Join(name, parts[random.IntN(len(parts))])
			}
			return name
		}
		r.write("b/a", "shipped")
		info, err := os.Stat(r.dir + "/b/a")
		must(t, err)
		inputs := runs.Inputs{Files: map[string]runs.Input{"b/a": runs.NewInput(runs.FromSubmission, info)}, Dirs: []string{"b"}}
		manifest, err := os.Create(filepath.Join(r.dir, runs.InputsFile))
		must(t, err)
		must(t, inputs.Write(manifest))
		must(t, manifest.Close())
		outside := t.TempDir()
		for step := range 200 {
			name := path()
			switch random.IntN(10) { // many of these fail, which is no change
			case 0, 1:
				_ = os.MkdirAll(name, 0o755)
			case 2:
				_ = os.RemoveAll(name)
			case 3:
				_ = os.Rename(name, path())
			case 4:
				_ = os.Rename(name, filepath.Join(outside, "moved"))
			case 5:
				_ = os.Rename(filepath.Join(outside, "moved"), name)
			case 6:
				_ = os.Chmod(name, 0o700+os.FileMode(random.IntN(8)))
			case 7:
				if step%4 == 0 {
					_ = os.Symlink("a", name)
				}
			default:
				_ = os.WriteFile(name, make([]byte, step), 0o644)
			}
			if random.IntN(3) == 0 {
				r.wantSameAsWalk()
			}
		}
		if got, want := r.pages(r.watched), r.pages(r.walked); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: the pages are %+v, want %+v", seed, got, want)
		}
	}
}

// An environment that holds a checkpoint is copied whole, but its packages are still not results.
func TestMonitorDoesNotListOrCountAnEnvironmentThatIsCopied(t *testing.T) {
	r := newMonitoredRun(t)
	r.write(".venv/pyvenv.cfg", "home = /usr/bin")
	r.write(".venv/bin/activate", "#")
	r.write(".venv/last.pt", "1")
	for _, name := range []string{"log.txt", ".venv/scores.json", ".venv/bin/python"} {
		r.write(name, "1")
		r.wantSameAsWalk()
		if got, want := r.pages(r.watched), r.pages(r.walked); !reflect.DeepEqual(got, want) {
			t.Errorf("after %s, the pages are %+v, want %+v", name, got, want)
		}
		if got, want := r.size(r.watched), r.size(r.walked); got != want {
			t.Errorf("after %s, the size is %d, want %d", name, got, want)
		}
	}
}

func TestMonitorExaminesOnlyWhatHasChanged(t *testing.T) {
	r := newMonitoredRun(t)
	for i := range 500 {
		r.write(fmt.Sprintf("images/%d.png", i), "")
	}
	r.current()
	r.classified = 0
	r.current()
	r.write("images/new.png", "")
	r.write("checkpoint-1/model.pt", "")
	r.wantSameAsWalk()
	r.pages(r.watched)
	if r.classified != 2 {
		t.Errorf("examined %d files, want 2", r.classified)
	}
}

func TestMonitorFindsAnUnreportedWriteWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMonitoredRun(t)
		r.write("model.pt", "1")
		other := filepath.Join(t.TempDir(), "link")
		must(t, os.Link(r.dir+"/model.pt", other))
		r.current()
		must(t, os.WriteFile(other, []byte("22"), 0o644))
		<-time.After(walkEvery)
		r.wantSameAsWalk()
	})
}

func TestMonitorRecoversFromLostNotifications(t *testing.T) {
	r := newMonitoredRun(t)
	r.write("a", "")
	r.write("b", "")
	r.current()
	for i := range 4*shareOf("max_queued_events", 16384)() + 1 {
		must(t, unix.Chmod(r.dir+"/"+"ab"[i%2:][:1], 0o644))
	}
	r.write("last.pt", "")
	r.wantSameAsWalk()
}

func TestMonitorWalksIfWatchesRunOut(t *testing.T) {
	r := newMonitoredRun(t)
	r.watched.quota.watches.Store(maxWatches() - 1)
	r.write("a/b/first", "")
	r.current()
	r.write("a/b/second", "")
	r.wantSameAsWalk()
	if left := maxWatches() - r.watched.quota.watches.Load(); left != 1 {
		t.Errorf("%d watches are left for other runs, want 1", left)
	}
}
