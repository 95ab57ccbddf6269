package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

const (
	// lookBlocked is how often a start that waits for a file server is looked at.
	lookBlocked = time.Second
	// stuckAfter is the time without progress after which a start may be waiting for any file
	// server.
	stuckAfter = 20 * time.Second
)

// prepareUnlessBlocked prepares an attempt. If that needs a file server which does not respond, the
// planner withdraws the attempt, and the error is replica.ErrClosed.
func (w *Worker) prepareUnlessBlocked(ctx context.Context, t *task, r prepare.Request) (prepare.Result, error) {
	servers := w.o.Jobs.Servers
	if servers == nil {
		return w.preparer.Prepare(ctx, r)
	}
	await := func() error {
		for servers.Blocks(ctx, &r.Experiment, &r.Spec, false) {
			if r.HoldLease(); backoff.Sleep(ctx, lookBlocked) != nil || w.replica.Ended(r.Attempt.Token) {
				return replica.ErrClosed
			}
		}
		return nil
	}
	if err := await(); err != nil {
		return prepare.Result{}, err
	}
	// A system call on a silent server cannot be interrupted, so another goroutine reports it.
	preparing, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for backoff.Sleep(preparing, stuckAfter/4) == nil && !w.replica.Ended(r.Attempt.Token) {
			servers.Blocks(preparing, &r.Experiment, &r.Spec, w.tasks.idleFor(t) > stuckAfter)
		}
	}()
	res, err := w.preparer.Prepare(ctx, r)
	if err != nil && (await() != nil || w.replica.Ended(r.Attempt.Token)) { // an outage may have caused it
		return res, replica.ErrClosed
	}
	return res, err
}
