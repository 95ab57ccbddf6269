package worker

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// begin takes an assigned attempt to its start: record, commit, launch. The order is the fence: a record without a commit
// is thrown away, a commit without a launch is launched by the next daemon, a launch without a commit does not exist.
func (w *Worker) begin(ctx context.Context, o Order, t *task) {
	token := o.Attempt.Token
	reached(w.o.At, StepOrdered)
	w.awaitEarlier(ctx, o)
	res, err := w.prepareUnlessBlocked(w.tasks.getsOn(ctx, token), t, prepare.Request{
		Attempt: o.Attempt, Experiment: o.Experiment, Spec: o.Spec,
		Meet:      func(ctx context.Context) (*hook.Rendezvous, error) { return w.gangs.meet(ctx, o, t) },
		HoldLease: func() { w.leases.hold(token, time.Duration(o.Attempt.Lease), w.o.Boottime()) },
	})
	if err == nil {
		t.rights = res.Job.Account
		err = w.record(ctx, token, res.Job)
	}
	if err != nil {
		w.reportNotReady(ctx, token, err)
		return
	}
	w.recordPackages(ctx, token, res.Packages)
	reached(w.o.At, StepRecorded)
	w.startPrepared(ctx, token, t, res)
}

// reportNotReady tells why an attempt cannot start here, unless the daemon ends or nobody wants it any more.
func (w *Worker) reportNotReady(ctx context.Context, token fsm.Token, why error) {
	if ctx.Err() != nil || errors.Is(why, replica.ErrClosed) {
		return
	}
	if errors.Is(why, prepare.ErrOutdated) { // unlike a lack, this lets the run return once the copy is here
		r, err := w.replica.Propose(ctx, &fsm.Withdraw{Token: token, Node: w.replica.ID(), Reason: message.Of(why)})
		if err == nil && !r.Refused() {
			w.replica.CatchUp(ctx, r.Index)
			return
		}
	}
	how := outcome.NotStarted(why)
	if how.Class == fsm.ClassStartFailed && errors.Is(why, hook.ErrUnavailable) { // no fault of the experiment's; another machine may do better
		how.Class, how.Lacks = fsm.ClassPreempted, true
	}
	w.report(ctx, token, how)
}

// record writes the record, waiting while an earlier attempt of the same experiment may still run here, but no longer
// than the attempt is wanted.
func (w *Worker) record(ctx context.Context, token fsm.Token, job executor.Job) error {
	for said := false; ; said = true {
		// Before the record: the leader takes an attempt from a node that says nothing, and this may wait.
		w.leases.hold(token, job.Lease, w.o.Boottime())
		err := w.o.Processes.Prepare(ctx, job)
		if !errors.Is(err, executor.ErrBusy) {
			return err
		}
		if !said {
			w.logger.InfoContext(ctx, "waiting to start", "token", token.String(), "why", err)
		}
		if backoff.Sleep(ctx, lookBusy) != nil {
			return ctx.Err()
		}
		if w.replica.Ended(token) {
			return replica.ErrClosed
		}
	}
}

// recordPackages stores an attempt's package list beside its output. A run does not need it.
func (w *Worker) recordPackages(ctx context.Context, token fsm.Token, list string) {
	if list == "" {
		return
	}
	name := filepath.Join(filepath.Dir(w.o.Records.LogPath(token.String())), path.Base(runs.Packages))
	if err := os.WriteFile(name, []byte(list), 0o600); err != nil {
		w.logger.InfoContext(ctx, "could not record the package list", "token", token.String(), "error", err)
	}
}

// lookBusy is how often an attempt that waits for an earlier one looks whether that has ended.
const lookBusy = 100 * time.Millisecond

// startPrepared commits Start for a record on disk, and launches it if the commit was granted.
func (w *Worker) startPrepared(ctx context.Context, token fsm.Token, t *task, res prepare.Result) {
	archive.Progress(w.tasks.getsOn(ctx, token), 0)
	start := &fsm.Start{
		Token: token, Node: w.replica.ID(), BootID: w.o.BootID, Port: w.tasks.portOfTask(t), KitCode: res.KitCode,
		Resumed: res.Resumed, Anew: res.Anew, Restored: res.Restored, Clean: res.Clean, Addition: res.Addition,
		WorkDir: res.WorkDir, Displaced: res.Displaced,
	}
	r, err := w.replica.Propose(ctx, start)
	if errors.Is(err, replica.ErrRejected) {
		w.discard(ctx, token)
		w.reportNotReady(ctx, token, err)
		return
	}
	if err != nil {
		return // the daemon ends; the next one finds the record
	}
	if r.Refused() {
		w.logger.InfoContext(ctx, "start rejected; discarding the record", "token", token.String(), "why", r.Message)
		w.discard(ctx, token)
		w.replica.CatchUp(ctx, r.Index)
		return
	}
	w.tasks.begun(token)
	reached(w.o.At, StepStarted)
	if err := w.mayLaunch(ctx, token, t); err != nil {
		stopped, is := errors.AsType[errStopped](err)
		switch {
		case is:
			w.giveBack(ctx, token, stopped)
		case errors.Is(err, errRevoked), errors.Is(err, replica.ErrClosed):
			w.logger.InfoContext(ctx, "discarding the record", "token", token.String(), "why", err)
			w.discard(ctx, token)
		}
		return
	}
	reached(w.o.At, StepLaunching)
	err = w.preparer.Occupy(t.about.experiment, t.about.number)
	if err == nil {
		err = w.o.Processes.Launch(ctx, token.String())
	}
	if err != nil {
		if ctx.Err() == nil {
			w.launchFailed(ctx, token, t, err)
		}
		return
	}
	reached(w.o.At, StepLaunched)
	w.logger.InfoContext(ctx, "started", "token", token.String())
	w.attend(ctx, token, t)
}

// mayLaunch waits until all parts of the attempt are ready and its lease is valid. It returns the
// errors of gangs.gather and leaseKeeper.awaitValid. After nil, a supervisor may exist.
func (w *Worker) mayLaunch(ctx context.Context, token fsm.Token, t *task) error {
	if t.gathers {
		if err := w.gangs.gather(ctx, token); err != nil {
			return err
		}
	}
	return w.leases.awaitValid(ctx, token)
}

// giveBack ends a prepared part that is not to be launched any more. It is reported first: a record whose part has ended is
// dropped by whichever daemon finds it, while a part without a record would count as lost.
func (w *Worker) giveBack(ctx context.Context, token fsm.Token, s errStopped) {
	index, err := w.reporter.commitFinish(ctx, token, outcome.Outcome{Class: s.as, Message: s.why})
	if err != nil {
		return // the daemon ends; the next one finds the record
	}
	w.discard(ctx, token)
	w.replica.CatchUp(ctx, index)
	w.preparer.DropResumeCopy(ctx, token)
}

// launchFailed sorts out a launch that gave an error. Only what can be thrown away as never launched may be reported as
// such; else a supervisor was started and did not answer in time, and its job may run yet: then its end is waited for.
func (w *Worker) launchFailed(ctx context.Context, token fsm.Token, t *task, why error) {
	err := w.o.Records.Discard(ctx, token.String())
	if errors.Is(err, executor.ErrState) {
		w.logger.InfoContext(ctx, "supervisor did not confirm the launch; waiting for it to exit", "token", token.String(), "why", why)
		w.attend(ctx, token, t)
		return
	}
	w.preparer.Vacate(ctx, token, t.about.experiment, t.about.number)
	w.report(ctx, token, outcome.NotStarted(why))
}

// attend waits for the end of a launched attempt, passing on what is asked of it, and reports it.
func (w *Worker) attend(ctx context.Context, token fsm.Token, t *task) {
	if w.o.Meter != nil {
		w.o.Meter.Watch(token, t.about.created)
	}
	g, watch := errgroup.WithContext(ctx)
	g.Go(func() error { return w.stopper.obey(watch, token, t) })
	g.Go(func() error {
		w.stopper.followLimit(watch, token)
		return nil
	})
	g.Go(func() error {
		w.pauser.follow(watch, token, t)
		return nil
	})
	g.Go(func() error {
		w.watchRanks(watch, token, t)
		return nil
	})
	g.Go(func() error {
		w.followLeft(watch, token, t)
		return nil
	})
	g.Go(func() error {
		w.followValidity(watch, token, t)
		return nil
	})
	g.Go(func() error {
		w.followReads(watch, token, t)
		return nil
	})
	var exit executor.Exit
	g.Go(func() error {
		x, err := w.o.Processes.Wait(ctx, token.String())
		exit = x
		if err == nil {
			err = errEnded // ends the other one
		}
		return err
	})
	g.Go(func() error {
		w.checkpoints.Publish(ctx, token, t.rights, t.preempt, watch.Done())
		return nil
	})
	if err := g.Wait(); !errors.Is(err, errEnded) {
		return // the daemon ends; the job goes on
	}
	reached(w.o.At, StepEnded)
	w.finish(ctx, token, t, exit, t.cancelRequested())
}

// finish takes out of an ended attempt's files what was only brought for it, and reports how it ended.
func (w *Worker) finish(ctx context.Context, token fsm.Token, t *task, exit executor.Exit, cancelled bool) {
	w.replica.AwaitAttempt(ctx, token)
	w.reportLeft(ctx, token, t, true)
	w.preparer.Cleanup(ctx, token, t.about.experiment, t.about.number)
	exit, paused := w.afterPause(ctx, token, t, exit)
	var tail []byte
	if exit.Reason != supervisor.ReasonExited || exit.Code != 0 { // it only serves to explain a failure
		tail = w.reporter.outputTail(ctx, token)
	}
	how := outcome.Classify(t.afterRequest(exit), tail, cancelled)
	if paused && how.Class == fsm.ClassPreempted {
		how.Class = fsm.ClassPaused
	}
	if w.o.Meter != nil {
		how.Usage = w.o.Meter.Final(token, exit)
	}
	how = w.refine(token, t, w.orShortage(ctx, token, exit, tail, how))
	how = w.orStall(ctx, token, tail, how)
	if _, s := w.replica.SpecOf(token); s != nil && s.Interactive {
		how = how.OfInteractive()
	} else if !cancelled && how.Class != fsm.ClassNodeLost && how.Class != fsm.ClassPaused && w.preparer.Requeued(t.about.experiment, t.about.number) {
		how = outcome.Outcome{Class: fsm.ClassPreempted, Code: how.Code, Ran: how.Ran, Usage: how.Usage, Message: message.New("sbatch.requeued")}
	}
	how = w.orRefusal(ctx, token, exit, w.orReboot(token, t, exit, w.orBrokenKit(ctx, token, how, tail)))
	how.Missing = w.missingPath(token, t, how, tail)
	w.judgeValidity(ctx, token, t)
	how = w.orUnlisted(ctx, token, t, how)
	how = w.judgeRestart(ctx, token, t, exit, how)
	if w.preparer.KeepSaves(ctx, token, t.rights, how.Class); ctx.Err() != nil {
		return // the next daemon repeats it, and needs the state
	}
	how = how.WithRemarks(w.preparer.FinalRemarks(t.about.experiment, t.about.number), tail)
	home := w.preparer.HomeOf(t.about.experiment, t.about.number)
	w.preparer.DropState(ctx, t.about.experiment, t.about.number) // it may have explained a full disk
	w.report(ctx, token, how)
	w.preparer.DropLinks(token, t.rights, home)
}

// notImported matches what Python says when a package, or a library that it needs, is not there.
var notImported = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`ModuleNotFoundError|ImportError|cannot open shared object file|No module named`)
})

// orBrokenKit gives how an attempt ended, or, where the machine's kit has stopped starting, that the machine was the cause: then it goes on
// elsewhere, and costs no retry.
func (w *Worker) orBrokenKit(ctx context.Context, token fsm.Token, o outcome.Outcome, tail []byte) outcome.Outcome {
	a, s := w.replica.SpecOf(token)
	if o.Class != fsm.ClassUserError || o.Ran > fsm.SoonFailed || a == nil || !notImported().Match(tail) || !s.UsesMachineKit() && !s.KitCopy {
		return o
	}
	if s.KitCopy { // a machine with the checkout decides whether the config is at fault
		o.Class, o.Lacks, o.Message = fsm.ClassPreempted, true, message.New("kit.copy_unusable", "error", o.Message)
		return o
	}
	problem := w.preparer.TryKit(ctx)
	if problem.IsZero() {
		return o
	}
	if w.o.KitFailed != nil {
		w.o.KitFailed()
	}
	o.Class, o.Message = fsm.ClassPreempted, problem
	return o
}

var errEnded = errors.New("the attempt has ended")

// report commits how an attempt ended, and then lets the record go.
func (w *Worker) report(ctx context.Context, token fsm.Token, o outcome.Outcome) {
	w.checkpoints.DropEnded(ctx, token, o.Class)
	if w.o.Unfinished != nil && o.Class != fsm.ClassCompleted && o.Class != fsm.ClassCancelled {
		w.o.Unfinished(ctx, token)
	}
	index, err := w.reporter.commitFinish(ctx, token, o)
	if err != nil {
		return // the daemon ends; the exit record is still there for the next one
	}
	reached(w.o.At, StepReported)
	w.forget(ctx, token)
	reached(w.o.At, StepForgotten)
	w.replica.CatchUp(ctx, index)
	w.preparer.DropResumeCopy(ctx, token)
	w.preparer.PruneCode(ctx, func() []string { return w.tasks.codeExcept(token) })
}

func (w *Worker) discard(ctx context.Context, token fsm.Token) {
	if err := w.o.Records.Discard(ctx, token.String()); err != nil && ctx.Err() == nil {
		w.logger.InfoContext(ctx, "failed to discard the record", "token", token.String(), "error", err)
	}
}

// forget closes the record of a reported attempt: its token can never be launched again, its output stays.
func (w *Worker) forget(ctx context.Context, token fsm.Token) {
	if err := w.o.Records.Forget(ctx, token.String()); err != nil && ctx.Err() == nil {
		w.logger.InfoContext(ctx, "failed to close the record", "token", token.String(), "error", err)
	}
}

// adopt takes up what the executor found at its start.
func (w *Worker) adopt(ctx context.Context, g *errgroup.Group, f executor.Found) {
	token, err := fsm.ParseToken(f.Token)
	if err != nil {
		return // put aside by the executor, which has told why
	}
	t, _ := w.tasks.task(token, foundIdentity(f))
	t.rights = f.Account
	switch f.State { // here and not in the task: the first question to the cluster is about it
	case executor.Running:
		w.leases.launched(token)
		w.leases.hold(token, w.leases.leaseOf(f, token), f.LeaseStart)
	case executor.Prepared:
		w.leases.hold(token, w.leases.leaseOf(f, token), f.LeaseStart)
	}
	w.spawn(ctx, g, token, func(ctx context.Context) {
		switch f.State {
		case executor.Quarantined:
			w.logger.InfoContext(ctx, "attempt records are damaged", "token", token.String(), "alive", f.Alive, "error", f.Err)
			w.reportDamaged(ctx, token)
		case executor.Running:
			w.logger.InfoContext(ctx, "found running", "token", token.String())
			w.preparer.Hold(ctx, token, f.Account)
			w.attend(ctx, token, t)
		case executor.Prepared:
			w.preparer.Hold(ctx, token, f.Account)
			res, port := w.preparer.Recover(ctx, token, f.Experiment, f.Attempt)
			t.gathers = true
			w.tasks.setPort(t, port)
			w.startPrepared(ctx, token, t, res)
		default:
			w.checkpoints.PublishLast(ctx, token, t.rights, w.rebooted(t))
			w.finish(ctx, token, t, f.Exit, w.replica.Cancelled(token))
		}
	})
}

// lookDamaged is how often an attempt that can be neither watched nor stopped is looked at. Its directory's lock is all
// there is to ask, and costs a system call.
const lookDamaged = 2 * time.Second

// reportDamaged tells the end of an attempt whose records make no sense. While a supervisor stands over it, its job may
// run, and a report would let the experiment start a second time.
func (w *Worker) reportDamaged(ctx context.Context, token fsm.Token) {
	for w.o.Records.Occupied(token.String()) {
		if backoff.Sleep(ctx, lookDamaged) != nil {
			return
		}
	}
	index, err := w.reporter.commitFinish(ctx, token, outcome.Outcome{Class: fsm.ClassSupervisorLost, Message: message.New("job.records_damaged")})
	if err == nil {
		w.replica.CatchUp(ctx, index)
	}
}
