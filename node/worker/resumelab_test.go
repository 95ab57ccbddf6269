//go:build full

package worker

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// fetcher fetches checkpoints from the local disk, unless a test overrides that.
type fetcher struct {
	*archive.Archive

	mu    sync.Mutex
	asked []string
	do    func(ctx context.Context, k fsm.Checkpoint, into string) error
}

// Fetch implements Checkpoints.
func (f *fetcher) Fetch(ctx context.Context, k fsm.Checkpoint, into string) error {
	f.mu.Lock()
	f.asked = append(f.asked, fmt.Sprintf("%d of %d", k.Seq, k.Attempt))
	do := f.do
	f.mu.Unlock()
	if do != nil {
		return do(ctx, k, into)
	}
	k.Node = "here"
	return f.Archive.Fetch(ctx, k, into)
}

func (f *fetcher) change(do func(ctx context.Context, k fsm.Checkpoint, into string) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.do = do
}

func (f *fetcher) order() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.asked)
}

// tellResume runs a test scenario in which checkpoints can be fetched.
func tellResume(t *testing.T, do func(t *testing.T, l *lab, f *fetcher)) {
	t.Helper()
	tell(t, func(t *testing.T, l *lab) {
		own, err := archive.New(archive.Options{Dir: t.TempDir(), RunsDir: l.runs, Records: l.machine.dir, Self: "here", Classifier: saves.Classifier{}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
		f := &fetcher{Archive: own}
		l.fetch = f
		do(t, l, f)
	})
}

// failed makes an attempt fail so that the experiment can be assigned again.
func (l *lab) failed(r *run) {
	l.t.Helper()
	l.machine.exit(r.order.Attempt.Token.String(), exited(1))
	synctest.Wait()
	l.member.must(&fsm.Retry{Experiments: []uint64{r.order.Experiment.ID}})
}

// again assigns the run's experiment to this machine again.
func (l *lab) again(r *run) *run {
	l.t.Helper()
	o := l.member.assignAgain(r.order.Experiment.ID)
	synctest.Wait()
	return l.runOf(o)
}

// resumesFrom returns the checkpoint path that was passed to the attempt's process.
func (l *lab) resumesFrom(o Order) string {
	l.t.Helper()
	l.machine.mu.Lock()
	defer l.machine.mu.Unlock()
	r := l.machine.records[o.Attempt.Token.String()]
	if r == nil {
		l.t.Fatal("the attempt was not prepared")
	}
	for _, kv := range r.job.Env {
		if path, ok := strings.CutPrefix(kv, "CVLAB_RESUME_FROM="); ok {
			return path
		}
	}
	return ""
}

// wantResumed checks that the attempt resumes from its own copy of a file with the given text.
func (l *lab) wantResumed(o Order, from *run, seq uint64, text string) {
	l.t.Helper()
	path := l.resumesFrom(o)
	got, err := os.ReadFile(path)
	if err != nil || string(got) != text || !strings.HasPrefix(path, filepath.Join(l.runOf(o).dir, "../work", layout.ResumeDir)+"/") {
		l.t.Errorf("resumes from %s, %q, %v; want %q", path, got, err, text)
	}
	want := &fsm.Resumed{Token: from.order.Attempt.Token, Seq: seq}
	if diff := cmp.Diff(want, l.member.order(o.Attempt.Token).Attempt.Resumed); diff != "" {
		l.t.Errorf("the state says (-want +got):\n%s", diff)
	}
}

func (l *lab) wantFresh(o Order) {
	l.t.Helper()
	if path := l.resumesFrom(o); path != "" {
		l.t.Errorf("resumes from %s, want a fresh start", path)
	}
	if r := l.member.order(o.Attempt.Token).Attempt.Resumed; r != nil {
		l.t.Errorf("the state says that it resumes from %+v", r)
	}
	if _, err := os.Lstat(filepath.Join(l.runOf(o).dir, layout.ResumeDir)); err == nil {
		l.t.Error("half a checkpoint is left behind")
	}
}
