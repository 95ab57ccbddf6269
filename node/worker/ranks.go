package worker

import (
	"cmp"
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	resumehook "github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
)

// Held ranks are looked for at a hundredth of the time so far, within these limits.
const (
	minHoldPoll = 50 * time.Millisecond
	maxHoldPoll = time.Second
)

// watchRanks releases this machine's ranks from their first step, or kills them if the attempt must
// not continue. judgeRestart then reports why.
func (w *Worker) watchRanks(ctx context.Context, token fsm.Token, t *task) {
	dir := w.preparer.Dirs.RunDir(t.about.experiment, t.about.number)
	for began := time.Now(); resumehook.IsHolding(dir); {
		if backoff.Sleep(ctx, min(max(time.Since(began)/100, minHoldPoll), maxHoldPoll)) != nil {
			return
		}
		a := w.replica.View().Attempt(token)
		held := resumehook.Held(dir)
		if a == nil || len(held) == 0 {
			continue
		}
		facts := resumehook.Facts(dir) // after the list, so that it has the facts of those ranks
		if why := cmp.Or(facts.JudgeStart(a)); !why.IsZero() {
			// There is no grace period, since the program might use it to save.
			_ = w.stopper.insist(ctx, token, func() error { // insist returns no errors
				return w.o.Processes.StopWithin(ctx, token.String(), why.Encode(), 0)
			})
			return
		}
		if err := resumehook.Release(dir, held, facts.AllStepped()); err != nil {
			w.logger.InfoContext(ctx, "failed to release the ranks", "token", token.String(), "error", err)
			return
		}
	}
}
