package worker

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// followLeft reports what a running attempt leaves on this machine, so that those files have names
// if the machine dies. Reports become rarer with the attempt's age, because each is a log entry.
func (w *Worker) followLeft(ctx context.Context, token fsm.Token, t *task) {
	const shortest, longest = 2 * time.Second, time.Minute
	for pause := shortest; backoff.Sleep(ctx, pause) == nil; {
		took := w.reportLeft(ctx, token, t, false)
		pause = max(shortest, min(time.Since(t.about.created)/10, longest), 500*took)
	}
}

// reportLeft commits what an attempt has left on this machine, if that has changed. It returns the
// time that finding it took.
func (w *Worker) reportLeft(ctx context.Context, token fsm.Token, t *task, ended bool) time.Duration {
	v := w.replica.View()
	a := v.Attempt(token)
	if a == nil {
		return 0
	}
	began := time.Now()
	left := w.preparer.Left(ctx, a, t.rights, ended)
	w.preparer.Trace(ctx, a, t.rights, ended)
	took := time.Since(began)
	left.Node = w.replica.ID()
	if was := v.LeftOn(a, left.Node); slices.Equal(left.Paths, was.Paths) && slices.Equal(left.Guessed, was.Guessed) {
		return took
	}
	if _, err := w.replica.Propose(ctx, &fsm.ReportLeft{Token: token, Left: left}); err != nil && ctx.Err() == nil {
		w.logger.InfoContext(ctx, "could not report the files outside a run", "token", token.String(), "error", err)
	}
	return took
}

// SharedDirs returns the directories in a data directory whose files outlive the runs that write
// them: those for downloads, and the substitutes for homes.
func SharedDirs(dataDir string) []string {
	return layout.New(filepath.Join(dataDir, layout.RunsDir)).SharedDirs()
}
