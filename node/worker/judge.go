package worker

import (
	"context"
	"os"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/shortage"
	"github.com/deveronica/cvlab/node/internal/trainings"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

// afterRequest returns the exit of an attempt that was asked for a checkpoint, with the reason for
// that request. Supervisors of earlier releases record such an exit as the program's own.
func (t *task) afterRequest(x executor.Exit) executor.Exit {
	if !t.signaled.Load() {
		return x
	}
	how := message.Decode(x.Message)
	switch {
	case x.Reason == supervisor.ReasonExited:
		how = supervisor.LeftOnRequest()
	case x.Reason != supervisor.ReasonStopped || how != supervisor.LeftOnRequest():
		return x
	}
	x.Reason = supervisor.ReasonStopped
	x.Message = message.New("job.preempted_checkpoint", "why", t.why, "checkpoint", how).Encode()
	return x
}

// refine adds to an outcome what follows from the experiment, its output and the machine's GPUs.
func (w *Worker) refine(token fsm.Token, t *task, o outcome.Outcome) outcome.Outcome {
	a, s := w.replica.SpecOf(token)
	switch {
	case a == nil || s.Interactive:
	case o.Class == fsm.ClassCompleted && trainings.IsScript(s):
		if problem := w.reporter.problemInOutput(token); !problem.IsZero() {
			o.Message = fsm.NewWarning(problem)
		}
	case o.Class == fsm.ClassTimeLimit:
		code := "exit.limit_retry"
		if e := w.replica.View().Experiment(a.Experiment); e != nil && e.Failures < s.Retries {
			code = "exit.limit_raise" // it is requeued
		}
		o.Message = message.New(code, "reason", o.Message, "experiment", a.Experiment)
	case o.Class == fsm.ClassUserError && w.o.GPUFault != nil:
		if fault := w.o.GPUFault(t.about.gpus); !fault.IsZero() {
			return o.MachineFault(fsm.ClassGPUFault, fault)
		}
	}
	return o
}

// missingPath returns the value of fsm.Finish.Missing.
func (w *Worker) missingPath(token fsm.Token, t *task, o outcome.Outcome, tail []byte) string {
	a, s := w.replica.SpecOf(token)
	if a == nil || o.Class != fsm.ClassUserError {
		return ""
	}
	return w.preparer.Missing(a, s, t.rights, outcome.NamedPaths(tail))
}

// orShortage attributes a failure to the shortage of memory or disk space that caused it, if any.
func (w *Worker) orShortage(ctx context.Context, token fsm.Token, x executor.Exit, tail []byte, o outcome.Outcome) outcome.Outcome {
	a, spec := w.replica.SpecOf(token)
	if a == nil || (spec.Interactive && o.Class == fsm.ClassUserError) { // a shell's last exit code
		return o
	}
	if o.Class == fsm.ClassGPUOOM && x.Reason == supervisor.ReasonExited && w.o.Crowding != nil {
		if why := w.o.Crowding(ctx, a.On(w.o.Cluster.ID()).GPUs, x.StartedAt, x.EndedAt); !why.IsZero() {
			o.Class = fsm.ClassNeighbor
			o.Message = why
			return o
		}
	}
	for _, kind := range o.Symptoms(x, tail) {
		s, found := w.o.Shortages.Explain(ctx, kind, token, x.StartedAt, x.EndedAt)
		if found && (kind != shortage.Memory || s.Culprit.Token == token || outcome.WithinShare(x, o.Usage)) {
			return o.During(s, token)
		}
	}
	return o.WithMemoryAdvice(x, o.Usage, spec.Memory)
}

// orStall turns a failure into a stall if a collective operation has timed out. NCCL's watchdog
// usually aborts a hung training before the stall detector reports it.
func (w *Worker) orStall(ctx context.Context, token fsm.Token, tail []byte, o outcome.Outcome) outcome.Outcome {
	a, s := w.replica.SpecOf(token)
	if a == nil || o.Class != fsm.ClassUserError {
		return o
	}
	waited, found := outcome.CollectiveTimeout(tail)
	if !found {
		return o
	}
	restart := s.OnStall == fsm.StallRestart
	if restart && waited > 0 && a.StallReported == 0 { // otherwise the owner hears of the failure
		if _, err := w.replica.Propose(ctx, &fsm.ReportStall{Token: token, Quiet: fsm.Duration(waited)}); err != nil && ctx.Err() == nil {
			w.logger.InfoContext(ctx, "could not report a stall", "token", token.String(), "error", err)
		}
	}
	o.Class = fsm.ClassStalled
	o.Follows = false
	o.Message = message.New("stall.collective_timeout", "experiment", a.Experiment, "attempt", a.Number)
	return o
}

// problemInOutput describes the first command of a script that was missing, according to the
// output. It returns zero if there is none.
func (rp *reporter) problemInOutput(token fsm.Token) message.Message {
	f, err := supervisor.OpenRegular(rp.logPath(token.String()), os.O_RDONLY)
	if err != nil {
		return message.Message{}
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return message.Message{}
	}
	offset, found := outcome.FindMissing(f, info.Size())
	if !found {
		return message.Message{}
	}
	return outcome.DescribeMissing(rp.maskedOutput(token, func(int64) int64 { return offset }))
}
