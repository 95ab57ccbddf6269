package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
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

// clockSkew is how far the clocks of the machines that wrote an experiment's files may lag.
const clockSkew = time.Hour

// orRefusal handles a program whose last words are that its output already exists. That is a guess,
// so it leads to a clean start only if the attempt failed and there is no progress to discard; a
// clean start still gets the published checkpoint. Otherwise the user gets a hint at most. A clean
// start that fails alike is marked too, which shows that the restored files were not the cause.
func (w *Worker) orRefusal(ctx context.Context, token fsm.Token, exit executor.Exit, o outcome.Outcome) outcome.Outcome {
	a, s := w.replica.SpecOf(token)
	v, failed := w.replica.View(), o.Class == fsm.ClassUserError
	switch {
	case a == nil || s.Interactive || exit.Reason != supervisor.ReasonExited || o.Ran > refusalTime:
		return o
	case !failed && (o.Class != fsm.ClassCompleted || a.Restored == nil):
		return o
	case a.Restored == nil && v.Refusal(a) == nil:
		return o
	}
	tail, e := w.reporter.outputTail(ctx, token), v.Experiment(a.Experiment)
	if e == nil || !outcome.RefusesOutput(tail, failed) {
		return o
	}
	since := func(t time.Time) prepare.Written { return w.preparer.WrittenSince(e.ID, a.Number, t) }
	isContinuation := v.Continued(e) != nil
	switch wrote := since(exit.StartedAt); {
	case wrote == prepare.WroteState, w.replica.LastPublished(token, e.ID) > 0, reportsEpoch(tail):
		return o
	case !failed && wrote != prepare.WroteNothing:
		return o
	case !failed:
		if o.Message.IsZero() {
			o.Message = message.New("resume.hint_skipped", "experiment", e.ID)
		}
	case a.Resumed == nil && (isContinuation || since(e.CreatedAt.Add(-clockSkew)) == prepare.WroteState): // inherited
		o.Message = message.New("resume.hint_refused", "error", o.Message, "experiment", e.ID)
	default:
		o.Refused = true
	}
	if !a.Addition.IsAutomatic() { // or it may be the addition that the program refuses
		w.pauser.reportRefusal(ctx, token)
	}
	return o
}

// reportsEpoch reports whether an output shows that training has begun.
func reportsEpoch(output []byte) bool {
	var tracker printed.Tracker
	tracker.Read(output, false, 0)
	at, _ := tracker.Now()
	return at.Epoch > 0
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
