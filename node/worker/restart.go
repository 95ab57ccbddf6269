package worker

import (
	"context"
	"slices"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
	resumehook "github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
)

// judgeRestart records what the exit of an attempt shows about its restart and its checkpoints, and
// returns its outcome with a warning if it has completed without proof of its work.
func (w *Worker) judgeRestart(ctx context.Context, token fsm.Token, t *task, exit executor.Exit, o outcome.Outcome) outcome.Outcome {
	v := w.replica.View()
	a := v.Attempt(token)
	if a == nil || !a.Open() {
		return o
	}
	saved := func() bool {
		return w.replica.LastPublished(token, a.Experiment) > 0 || w.preparer.WrittenSince(a.Experiment, a.Number, exit.StartedAt) == prepare.WroteState
	}
	seen := &fsm.Observe{Token: token, Node: w.replica.ID()}
	dir := w.preparer.Dirs.RunDir(a.Experiment, a.Number)
	var rejected, failed message.Message
	// Once one rank is killed, the others may exit by themselves.
	exited := o.Class == fsm.ClassUserError || o.Class == fsm.ClassCompleted
	if (exited || o.Class == fsm.ClassPreempted) && resumehook.IsHolding(dir) {
		facts := resumehook.Facts(dir)
		rejected, failed = facts.JudgeStart(a)
	}
	switch ancestors := v.Ancestors(a); {
	case !rejected.IsZero():
		seen.Rejected = rejected
	case !failed.IsZero():
		return outcome.Outcome{Class: fsm.ClassUserError, Message: failed, Ran: o.Ran, Usage: o.Usage}
	case o.Class == fsm.ClassPaused || o.Class == fsm.ClassPreempted:
		// A program that handles the request has probably saved somewhere.
		wasAsked := t.signaled.Load() || !t.asked.at.IsZero()
		seen.Unsaved = wasAsked && len(a.Gang) == 0 && a.Rejected.IsZero() && !a.Continues() && !saved()
	case o.Mismatch != "", a.Discarded(), v.Unrequested(v.Experiment(a.Experiment), o.Missing) != nil:
		// The machine is the cause, not the restart.
	case !exited, len(ancestors) == 0, !a.Clean.IsZero():
	case a.Node != w.replica.ID(): // rank 0 judges the rest, but it is stopped if another rank fails
		if o.Class == fsm.ClassUserError && a.Addition.IsAutomatic() && a.Verdict == "" && o.Ran <= refusalTime {
			seen.Rejected = message.New("resume.rejected_failed")
		}
	default:
		x := resume.Exit{Failed: o.Class == fsm.ClassUserError, Saved: saved(), Repeated: ancestors[0].Class == fsm.ClassUserError}
		if w.o.Results != nil && a.Addition.IsAutomatic() {
			if r := w.o.Results(ctx, token, ""); r != nil {
				x.Epoch = r.Epoch
			}
		}
		facts := resumehook.Facts(dir)
		rejected, warning := facts.JudgeExit(w.replica.View().Attempt(token), x)
		seen.Rejected = rejected
		if !rejected.IsZero() && x.Failed && !o.Message.IsZero() {
			seen.Rejected = message.New("api.ended_because", "outcome", rejected, "reason", o.Message)
		}
		if !warning.IsZero() && !fsm.IsWarning(o.Message) {
			o.Message = fsm.NewWarning(message.All(slices.DeleteFunc([]message.Message{warning, o.Message}, message.Message.IsZero)))
		}
	}
	if seen.Unsaved || !seen.Rejected.IsZero() {
		w.observe(ctx, seen)
	}
	return o
}

func (w *Worker) observe(ctx context.Context, seen *fsm.Observe) {
	if _, err := w.replica.Propose(ctx, seen); err != nil && ctx.Err() == nil {
		w.logger.InfoContext(ctx, "failed to report an observation of an attempt", "token", seen.Token.String(), "error", err)
	}
}
