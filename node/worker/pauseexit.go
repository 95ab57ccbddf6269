package worker

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
)

// leaveTime is the longest time that a program takes to exit once it has saved in order to exit.
const leaveTime = 5 * time.Minute

// asked records the latest SIGUSR1 that a job received for a pause. It is zero if there was none
// since the daemon started.
type asked struct {
	mark
	progress printed.Progress
	answered time.Time // when the first later checkpoint was seen
}

func (a asked) unanswered() bool { return !a.at.IsZero() && a.answered.IsZero() }

// stoppedForPause is the exit message of a job that the worker stopped for a pause.
func stoppedForPause() message.Message { return message.New("pause.stopped") }

// StoppedForPause reports whether a job was stopped after the checkpoint of a pause.
func StoppedForPause(x executor.Exit) bool {
	return x.Reason == supervisor.ReasonStopped && message.Decode(x.Message) == stoppedForPause()
}

// afterPause reports whether a job exited because of a pause. The supervisor attributes any exit
// after SIGUSR1 to that signal; afterPause returns the exit without that reason if the job clearly
// went on. When in doubt the run is paused: a finished run then resumes and exits again, whereas an
// unfinished one would be lost.
func (w *Worker) afterPause(ctx context.Context, token fsm.Token, t *task, x executor.Exit) (_ executor.Exit, paused bool) {
	if StoppedForPause(x) {
		return x, true
	}
	a := w.replica.View().Attempt(token)
	signaled := x.Reason == supervisor.ReasonStopped && message.Decode(x.Message) == supervisor.LeftOnRequest()
	isPreempted := a != nil && !a.Preempting.IsZero() && !a.Pause.Committed()
	switch {
	case a == nil || !signaled || t.signaled.Load() || isPreempted:
		return x, false
	case a.Pause == nil && a.PauseWithdrawnAt.IsZero() && t.asked.at.IsZero():
		return x, false
	case !w.wentOn(ctx, a, t.asked, x):
		return x, true
	}
	x.Reason = supervisor.ReasonExited
	x.Message = ""
	return x, false
}

// wentOn reports whether a job that received SIGUSR1 later exited for its own reasons.
func (w *Worker) wentOn(ctx context.Context, a *fsm.Attempt, signal asked, x executor.Exit) bool {
	if a.Node == w.replica.ID() && w.o.Results != nil {
		if r, was := w.o.Results(ctx, a.Token, ""), signal.progress; r != nil {
			finished := x.Code == 0 && !r.HasSeveral() && r.Epochs > 0 && r.Fraction >= 1 && was.Fraction < 1
			// A program may defer its exit to the end of the epoch, and was is up to a second old.
			ranOn := was.Epoch > 0 && r.Epoch > was.Epoch+2
			if finished || (ranOn && (r.Epoch == r.Epochs || x.EndedAt.Sub(signal.at) > time.Minute)) {
				return true
			}
		}
	}
	if signal.at.IsZero() { // the daemon has restarted
		signal.at = a.PauseWithdrawnAt
		if a.Pause != nil {
			return false
		}
	}
	recent := x.EndedAt.Add(-leaveTime)
	if !signal.answered.IsZero() {
		return signal.answered.Before(recent)
	}
	return signal.at.Before(recent) && w.preparer.WrittenSince(a.Experiment, a.Number, recent) < prepare.WroteState
}
