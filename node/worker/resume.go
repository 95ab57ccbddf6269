package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
)

// refusalTime is the longest time that a program takes to import its packages, load its data and
// find that its output exists.
const refusalTime = 15 * time.Minute

// orRefusal marks the outcome of a program that stopped because its output already exists. An
// attempt that has saved progress has crashed instead, and keeps its files. A clean start is marked
// too, which shows that the restored files were not the cause.
func (w *Worker) orRefusal(token fsm.Token, exit executor.Exit, o outcome.Outcome) outcome.Outcome {
	a, s := w.replica.SpecOf(token)
	failed := o.Class == fsm.ClassUserError
	switch {
	case a == nil || s.Interactive || exit.Reason != supervisor.ReasonExited || o.Ran > refusalTime:
		return o
	case !failed && (o.Class != fsm.ClassCompleted || a.Restored == nil):
		return o
	case a.Restored == nil && w.replica.View().Refusal(a) == nil:
		return o
	}
	tail := w.reporter.outputTail(token)
	if w.replica.LastPublished(token, a.Experiment) > 0 || !outcome.RefusesOutput(tail, failed) {
		return o
	}
	switch wrote := w.preparer.Dirs().WrittenSince(a.Experiment, a.Number, exit.StartedAt); {
	case failed && wrote < prepare.WroteState:
		o.Refused = true
	case wrote == prepare.WroteNothing: // it exited with code 0 without doing anything
		o.Refused, o.Class, o.Message = true, fsm.ClassUserError, message.Plain(outcome.LastLine(tail))
	}
	return o
}

// awaitEarlier waits until this machine has finished with the earlier attempts of an experiment, so
// that their last checkpoint is published and their directories no longer change. An attempt that
// takes longer still runs, and is left to record.
func (w *Worker) awaitEarlier(ctx context.Context, o Order) {
	deadline := time.Now().Add(checkpoint.FinalTimeout)
	for w.tasks.holdsEarlier(o.Attempt.Experiment, o.Attempt.Number) && time.Now().Before(deadline) && !w.replica.Ended(o.Attempt.Token) {
		w.leases.hold(o.Attempt.Token, time.Duration(o.Attempt.Lease), w.o.Boottime())
		if backoff.Sleep(ctx, lookBusy) != nil {
			return
		}
	}
}

// holdsEarlier reports whether there is a task for an attempt of the experiment before number.
func (ts *taskTable) holdsEarlier(experiment uint64, number int) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, t := range ts.all {
		if t.about.experiment == experiment && t.about.number < number {
			return true
		}
	}
	return false
}
