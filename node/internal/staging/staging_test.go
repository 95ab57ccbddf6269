package staging

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
)

// lab is one machine with a fake archive, and an experiment whose first attempt has failed.
type lab struct {
	Archive
	t      *testing.T
	area   *Area
	first  *fsm.Attempt
	result archive.Restored
	err    error
	copies atomic.Int32
	full   atomic.Bool
	mu     sync.Mutex // serializes commits
}

const copyTakes = time.Second

func (l *lab) Restore(ctx context.Context, _ runs.Ref, into string, _ func(string) bool) (archive.Restored, error) {
	l.copies.Add(1)
	time.Sleep(copyTakes)
	archive.Progress(ctx, 0)
	return l.result, errors.Join(l.err, os.CopyFS(into, fstest.MapFS{"out/model": {Data: []byte("abc")}, "cache/x": {}}))
}

func (l *lab) Fetch(ctx context.Context, _ fsm.Checkpoint, into string) error {
	_, err := l.Restore(ctx, runs.Ref{}, into, nil)
	return err
}

func (*lab) Size(context.Context, runs.Ref) (uint64, error) { return fsm.MinStaged, nil }

func (l *lab) commit(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	data, err := fsm.Encode(e)
	if err != nil {
		return fsm.Result{}, err
	}
	return l.area.State.Apply(l.area.State.View().Index()+1, data)
}

func (l *lab) do(c fsm.Command) fsm.Token {
	l.t.Helper()
	r, err := l.commit(l.t.Context(), fsm.Entry{By: "ana", At: time.Now(), Command: c})
	if err != nil || r.Refused() {
		l.t.Fatalf("%s: %v %s", c.Kind(), err, r.Message)
	}
	synctest.Wait()
	return r.Token
}

func (l *lab) assign() fsm.Token {
	return l.do(&fsm.Assign{Experiment: 1, Node: "a", GPUs: []string{"g"}})
}

// withLab calls setup while the first attempt runs, and test once staging has begun.
func withLab(t *testing.T, setup, test func(*lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t, result: archive.Restored{Final: true, Complete: true, Intact: true}}
		l.area = &Area{Archive: l, Self: "a", State: fsm.New(), Commit: l.commit, RunsDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
		l.area.Budget = diskbudget.New(l.area.RunsDir, func(total int64) int64 {
			if l.full.Load() {
				return total
			}
			return -fsm.MinStaged
		})
		if err := os.MkdirAll(filepath.Join(l.area.dir(), "before-restart"), 0o700); err != nil {
			t.Fatal(err)
		}
		l.do(&fsm.Found{Cluster: "c", Name: "lab", Version: fsm.Newest, Node: fsm.Node{ID: "a", Name: "a", GPUs: []fsm.GPU{{UUID: "g"}}}})
		l.do(&fsm.Submit{Spec: fsm.Spec{Shell: "true", Retries: 1, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}})
		token := l.assign()
		l.do(&fsm.Start{Token: token, Node: "a", BootID: "b"})
		l.first = l.area.State.View().Attempt(token)
		setup(l)
		l.area.Measure(t.Context(), token)
		l.do(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassUserError})
		var running sync.WaitGroup
		running.Go(func() { _ = l.area.Run(t.Context()) })
		t.Cleanup(running.Wait)
		l.do(&fsm.Stage{Token: token, Nodes: []string{"a"}})
		test(l)
	})
}

func (l *lab) into() string { return filepath.Join(l.t.TempDir(), "into") }

func (l *lab) wantNothingStaged() {
	l.t.Helper()
	if left, _ := os.ReadDir(l.area.dir()); len(left) > 0 {
		l.t.Errorf("still staged: %v", left)
	}
}

func TestAnAttemptCopiesOnlyWhatIsNotStaged(t *testing.T) {
	for name, c := range map[string]struct {
		setup          func(*lab)
		restores, want int32
	}{
		"same machine":      {func(*lab) {}, 1, 0},
		"each copy once":    {func(*lab) {}, 2, 1},
		"another machine":   {func(l *lab) { l.result.Intact = false }, 2, 0},
		"unused copy":       {func(l *lab) { l.result.Intact = false }, 1, 0},
		"final state later": {func(l *lab) { l.result.Final = false }, 1, 1},
		"failure":           {func(l *lab) { l.err = archive.ErrWrite }, 1, 1},
		"full disk":         {func(l *lab) { l.full.Store(true) }, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withLab(t, c.setup, func(l *lab) {
				time.Sleep(2 * provisionalFor)
				if len(l.area.State.View().Experiment(1).Staging.Done) == 0 {
					l.t.Error("the end of staging was not reported")
				}
				token := l.assign()
				l.copies.Store(0)
				for range c.restores {
					if _, err := l.area.Restore(l.t.Context(), runs.Of(l.first), l.into(), nil); !errors.Is(err, l.err) {
						l.t.Errorf("Restore: %v, want %v", err, l.err)
					}
				}
				if got := l.copies.Load(); got != c.want {
					l.t.Errorf("%d copies after the assignment, want %d", got, c.want)
				}
				l.do(&fsm.Start{Token: token, Node: "a", BootID: "b"})
				l.wantNothingStaged()
			})
		})
	}
}

func TestAnEarlyAttemptTakesOverTheCopiesInProgress(t *testing.T) {
	withLab(t, func(l *lab) {
		l.do(&fsm.Publish{Token: l.first.Token, Node: "a", Seq: 1, Path: "last.pt", Files: 1, Size: 1, Digest: strings.Repeat("0", 64)})
	}, func(l *lab) {
		l.assign()
		into := l.into()
		progress := false
		ctx := archive.WithProgress(l.t.Context(), func(time.Duration) { progress = true })
		got, err := l.area.Restore(ctx, runs.Of(l.first), into, func(path string) bool { return path != "out/model" })
		err = errors.Join(err, l.area.Fetch(ctx, *l.area.State.View().Checkpoints(1)[0], l.into()))
		if err != nil || got.Files != 1 || got.Bytes != 3 || !progress || l.copies.Load() != 2 {
			l.t.Errorf("restored %+v, %v with %d copies and progress %t", got, err, l.copies.Load(), progress)
		}
		if left, _ := filepath.Glob(into + "/*"); !slices.Equal(left, []string{into + "/out"}) {
			l.t.Errorf("restored %v, want only out", left)
		}
	})
}

func TestStagedFilesAreRemoved(t *testing.T) {
	for name, event := range map[string]func(*lab){
		"cancelled":     func(l *lab) { l.do(&fsm.Cancel{Experiments: []uint64{1}}) },
		"disk runs low": func(l *lab) { l.full.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			withLab(t, func(*lab) {}, func(l *lab) {
				time.Sleep(2 * copyTakes)
				event(l)
				time.Sleep(checkEvery)
				l.wantNothingStaged()
			})
		})
	}
}
