package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	resumehook "github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
)

// ranksPoll is the interval between checks of whether this machine's ranks have begun to train.
const ranksPoll = time.Second

// watchRanks rejects an automatic addition if a rank on this machine starts over in spite of it.
// The machine of rank 0 judges the attempt, but sees only its own ranks.
func (w *Worker) watchRanks(ctx context.Context, token fsm.Token) {
	a := w.replica.View().Attempt(token)
	if a == nil || a.Node == w.replica.ID() || !a.Addition.IsAutomatic() {
		return
	}
	// Ranks take their steps together, so all have reported by the check after the first report.
	for done := false; backoff.Sleep(ctx, ranksPoll) == nil; {
		rejected, reported := w.judgeRanks(a)
		if !rejected.IsZero() {
			w.observe(ctx, &fsm.Observe{Token: token, Node: w.replica.ID(), Rejected: rejected})
			return
		}
		if done {
			return
		}
		done = reported
	}
}

// judgeRanks returns why this machine's ranks reject the addition, and whether any has reported.
func (w *Worker) judgeRanks(a *fsm.Attempt) (rejected message.Message, reported bool) {
	facts := resumehook.Facts(w.preparer.Dirs.RunDir(a.Experiment, a.Number))
	return facts.JudgeRanks(a).Rejected, facts.HasRanks()
}
