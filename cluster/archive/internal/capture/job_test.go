//go:build full

package capture

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
)

// fakeJob writes real files under a fake clock, while an Archiver watches it.
type fakeJob struct {
	t        *testing.T
	archiver *Archiver
	run      runs.Ref
	dir      string
	writes   int

	mu    sync.Mutex
	job   Job
	bound time.Duration
	taken []*snapshot.Snapshot // the quiet ones
}

func withJob(t *testing.T, do func(*fakeJob)) {
	synctest.Test(t, func(t *testing.T) {
		top := t.TempDir()
		logger := slog.New(slog.NewTextHandler(t.Output(), nil))
		j := &fakeJob{t: t, dir: top + "/runs/3/1", job: Job{State: Running, Started: time.Now()}}
		j.run = runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Experiment: 3, Attempt: 1, Node: "a"}
		j.must(os.MkdirAll(j.dir, 0o755))
		s, err := store.Open(top+"/archive/packs", logger)
		j.must(err)
		defer s.Close()
		files := &rundir.Files{RunsDir: top + "/runs", Self: "a", Classifier: saves.Classifier{}, Records: func(string) string { return top + "/records" }}
		c, err := catalog.Open(catalog.Config{
			Dir: top + "/archive", Self: "a", Store: s, Files: files, Classifier: files.Classifier, Logger: logger,
			Status: func(runs.Ref) plan.Status { return plan.Status{Needed: true} },
		})
		j.must(err)
		j.archiver = New(Config{Catalog: c, Space: &catalog.Space{Catalog: c, Budget: diskbudget.New(c.Dir, func(int64) int64 { return 0 })}, Job: j.state, CopyWithin: j.copyWithin, SmallSave: plan.LargeFile, Taken: j.record, Logger: logger})
		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		j.archiver.Watch(ctx, j.run, &watching)
		j.wait(2)
		do(j)
	})
}

func (j *fakeJob) must(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *fakeJob) state(runs.Ref) Job {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.job
}

func (j *fakeJob) copyWithin(runs.Ref) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.bound
}

func (j *fakeJob) setBound(bound time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.bound = bound
}

func (j *fakeJob) record(runs.Ref) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.taken = append(j.taken, j.best(snapshot.Quiet))
}

// snapshots returns the quiet snapshots that were taken since the last call.
func (j *fakeJob) snapshots() (taken []*snapshot.Snapshot) {
	j.mu.Lock()
	defer j.mu.Unlock()
	taken = j.taken
	j.taken = nil
	return taken
}

func (j *fakeJob) best(label snapshot.Label) *snapshot.Snapshot {
	h, err := j.archiver.Catalog.Load(catalog.Only(j.run))
	j.must(err)
	return snapshot.Best(h.Snapshots, j.run, label)
}

// wait advances the fake clock, and returns when the watcher is idle.
func (j *fakeJob) wait(seconds float64) {
	<-time.After(time.Duration(seconds * float64(time.Second)))
	synctest.Wait()
}

func (j *fakeJob) path(name string) string {
	if record, ok := strings.CutPrefix(name, runs.Records+"/"); ok {
		return filepath.Join(j.archiver.Catalog.Files.Records(""), record)
	}
	return filepath.Join(j.dir, name)
}

func (j *fakeJob) write(name, text string) {
	j.must(os.MkdirAll(filepath.Dir(j.path(name)), 0o755))
	j.must(os.WriteFile(j.path(name), []byte(text), 0o644))
	j.must(os.Chtimes(j.path(name), time.Now(), time.Now()))
	j.wait(0.001)
}

// play carries out a script. A number waits that many seconds, and a name writes a file of an
// unknown format. The prefixes torn:, short:, empty:, open: and rm: do something else to the file.
func (j *fakeJob) play(script string) {
	for step := range strings.FieldsSeq(script) {
		if seconds, err := strconv.ParseFloat(step, 64); err == nil {
			j.wait(seconds)
			continue
		}
		j.writes++
		text := fmt.Sprintf("%01000d", j.writes)
		switch verb, name, _ := strings.Cut(step, ":"); verb {
		case "torn":
			j.write(name, map[string]string{".pt": "PK\x03\x04", ".png": "\x89PNG\r\n\x1a\n"}[filepath.Ext(name)]+text)
		case "cut":
			j.write(name, "PK\x03\x04"+text[500:])
		case "short":
			j.write(name, text[500:])
		case "empty":
			j.write(name, "")
		case "open":
			j.open(name)
			j.write(name, text)
		case "rm":
			j.must(os.RemoveAll(j.path(name)))
		default:
			j.write(step, text)
		}
	}
}

func (j *fakeJob) open(name string) *os.File {
	f, err := os.OpenFile(j.path(name), os.O_CREATE|os.O_WRONLY, 0o644)
	j.must(err)
	j.t.Cleanup(func() { f.Close() })
	return f
}

// end ends the job and returns its final snapshot.
func (j *fakeJob) end(state State) *snapshot.Snapshot {
	j.mu.Lock()
	j.job.State = state
	j.job.Ended = time.Now()
	j.mu.Unlock()
	final, err := j.archiver.Finalize(j.t.Context(), j.run)
	j.must(err)
	return final
}

// differing returns the sorted paths at which two snapshots differ.
func differing(a, b *snapshot.Snapshot) (names []string) {
	for _, e := range a.With(b.Entries...).Entries {
		x, inA := a.Entry(e.Path)
		if y, inB := b.Entry(e.Path); inA != inB || x.Content != y.Content {
			names = append(names, e.Path)
		}
	}
	return names
}
