package worker

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// begin takes an assigned attempt to its start: record, commit, launch. The order is the fence: a record without a commit
// is thrown away, a commit without a launch is launched by the next daemon, a launch without a commit does not exist.
func (w *Worker) begin(ctx context.Context, o Order, t *task) {
	token := o.Attempt.Token
	w.reached(StepOrdered)
	if err := w.ready(ctx, o, t); err != nil {
		w.reportNotReady(ctx, token, err)
		return
	}
	w.reached(StepRecorded)
	w.startPrepared(ctx, token, t)
}

// ready brings an attempt all that it needs, and writes its record.
func (w *Worker) ready(ctx context.Context, o Order, t *task) error {
	job, err := w.equip(w.getsOn(ctx, o.Attempt.Token), o, t)
	if err != nil {
		return err
	}
	return w.prepare(ctx, o.Attempt.Token, job)
}

// reportNotReady tells why an attempt cannot start here, unless the daemon ends or nobody wants it any more.
func (w *Worker) reportNotReady(ctx context.Context, token fsm.Token, why error) {
	if ctx.Err() != nil || errors.Is(why, errClosed) {
		return
	}
	how := outcome{class: fsm.ClassStartFailed, message: message.Of(why)}
	if errors.Is(why, errNotHere) { // no fault of the experiment's; another machine may do better
		how.class, how.lacks = fsm.ClassPreempted, w.o.Cluster.State().View().Version() >= fsm.VersionOfLacks
	}
	w.report(ctx, token, how)
}

// equip makes the job of an attempt, with all that it needs on this machine.
func (w *Worker) equip(ctx context.Context, o Order, t *task) (executor.Job, error) {
	archive.Progress(ctx, 0)
	var err error
	if o.person, err = w.personOf(ctx, o); err != nil {
		return executor.Job{}, err
	}
	meeting, err := w.meet(ctx, o, t)
	if err != nil {
		return executor.Job{}, err
	}
	job, err := w.job(ctx, o, meeting)
	if err != nil {
		return job, err
	}
	t.rights = job.Account
	if runsKit(&o.Spec) {
		t.kitCode = w.KitCode(ctx)
	}
	steps := []func() error{
		func() error { return w.resume(ctx, o, &job, t) },
		func() error { return w.bringPrevious(ctx, o, &job, t) },
	}
	if o.Spec.Code != "" {
		steps = append(steps, func() error { return w.bringCode(ctx, o, &job) })
	}
	if len(o.Spec.Files) > 0 {
		steps = append(steps, func() error { return w.bringEarlier(ctx, o, &job) })
	}
	steps = append(steps,
		func() error { return handOver(w.runDir(o.Attempt.Experiment, o.Attempt.Number), job.Account) },
		func() error { return refreshGit(ctx, &o.Spec, &job) },
		func() error { return asPerson(job.Account, func() error { return w.surround(&o.Spec, &job) }) })
	for _, step := range steps {
		archive.Progress(ctx, 0)
		if err := step(); err != nil {
			return job, err
		}
	}
	return job, nil
}

// prepare writes the record, waiting while an earlier attempt of the same experiment may still run here, but no longer
// than the attempt is wanted.
func (w *Worker) prepare(ctx context.Context, token fsm.Token, job executor.Job) error {
	for said := false; ; said = true {
		// Before the record: the leader takes an attempt from a node that says nothing, and this may wait.
		w.hold(token, job.Lease, w.o.Boottime())
		err := w.o.Processes.Prepare(ctx, job)
		if !errors.Is(err, executor.ErrBusy) {
			return err
		}
		if !said {
			w.log(ctx, token, "waiting to start", "why", err)
		}
		if backoff.Sleep(ctx, lookBusy) != nil {
			return ctx.Err()
		}
		if w.over(token) {
			return errClosed
		}
	}
}

// lookBusy is how often an attempt that waits for an earlier one looks whether that has ended.
const lookBusy = 100 * time.Millisecond

var errClosed = errors.New("the attempt was closed before it began")

// over says that this machine's replica knows the attempt, or this machine's part of it, as ended.
func (w *Worker) over(token fsm.Token) bool {
	a := w.o.Cluster.State().View().Attempt(token)
	if a == nil {
		return false
	}
	p := a.On(w.o.Cluster.ID())
	return p == nil || !p.Open()
}

// startPrepared commits Start for a record on disk, and launches it if the commit was granted.
func (w *Worker) startPrepared(ctx context.Context, token fsm.Token, t *task) {
	archive.Progress(w.getsOn(ctx, token), 0)
	start := &fsm.Start{Token: token, Node: w.o.Cluster.ID(), BootID: w.o.BootID, Port: w.portOfTask(t), Resumed: t.resumed, KitCode: t.kitCode}
	if w.o.Cluster.State().View().Version() >= 3 { // older machines do not know the field
		start.Anew = t.anew
	}
	r, err := w.insist(ctx, start)
	if errors.Is(err, errRejected) {
		w.discard(ctx, token)
		w.reportNotReady(ctx, token, err)
		return
	}
	if err != nil {
		return // the daemon ends; the next one finds the record
	}
	if r.Refused() {
		w.log(ctx, token, "start refused, the record is dropped", "why", r.Message)
		w.discard(ctx, token)
		w.catchUp(ctx, r.Index)
		return
	}
	w.begun(token)
	w.reached(StepStarted)
	if err := w.mayLaunch(ctx, token, t); err != nil {
		stopped, is := errors.AsType[errStopped](err)
		switch {
		case is:
			w.giveBack(ctx, token, stopped)
		case errors.Is(err, errRevoked), errors.Is(err, errClosed):
			w.log(ctx, token, "the record is dropped", "why", err)
			w.discard(ctx, token)
		}
		return
	}
	w.reached(StepLaunching)
	if err := w.o.Processes.Launch(ctx, token.String()); err != nil {
		if ctx.Err() == nil {
			w.launchFailed(ctx, token, t, err)
		}
		return
	}
	w.reached(StepLaunched)
	w.log(ctx, token, "started")
	w.attend(ctx, token, t)
}

// launchFailed sorts out a launch that gave an error. Only what can be thrown away as never launched may be reported as
// such; else a supervisor was started and did not answer in time, and its job may run yet: then its end is waited for.
func (w *Worker) launchFailed(ctx context.Context, token fsm.Token, t *task, why error) {
	err := w.o.Records.Discard(ctx, token.String())
	if errors.Is(err, executor.ErrState) {
		w.log(ctx, token, "its supervisor did not confirm the launch; waiting for the end", "why", why)
		w.attend(ctx, token, t)
		return
	}
	w.report(ctx, token, outcome{class: fsm.ClassStartFailed, message: message.Of(why)})
}

// attend waits for the end of a launched attempt, passing on what is asked of it, and reports it.
func (w *Worker) attend(ctx context.Context, token fsm.Token, t *task) {
	g, watch := errgroup.WithContext(ctx)
	g.Go(func() error { return w.obey(watch, token, t) })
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
		w.publish(ctx, token, watch.Done())
		return nil
	})
	if err := g.Wait(); !errors.Is(err, errEnded) {
		return // the daemon ends; the job goes on
	}
	w.reached(StepEnded)
	w.finish(ctx, token, t, exit, t.cancelRequested())
}

// finish takes out of an ended attempt's files what was only brought for it, and reports how it ended.
func (w *Worker) finish(ctx context.Context, token fsm.Token, t *task, exit executor.Exit, cancelled bool) {
	w.awaitAttempt(ctx, token)
	w.stripCode(ctx, token)
	w.dropPrevious(ctx, token, t)
	w.dropEarlier(ctx, token)
	w.dropAccess(ctx, token, t)
	var tail []byte
	if exit.Reason != supervisor.ReasonExited || exit.Code != 0 { // it only serves to explain a failure
		tail = w.outputTail(token)
	}
	how := classify(exit, tail, cancelled)
	if _, s := w.specOf(token); s != nil && s.Interactive {
		how = how.ofPerson()
	}
	w.report(ctx, token, w.orBrokenKit(ctx, token, how, tail))
}

// awaitAttempt waits until this machine's replica knows an attempt. A short job may end before that, and its checkpoints, results and secrets
// are found by the state.
func (w *Worker) awaitAttempt(ctx context.Context, token fsm.Token) {
	ctx, cancel := context.WithTimeout(ctx, replicaWait)
	defer cancel()
	w.await(ctx, func(v fsm.View) bool { return v.Index() >= token.Index || v.Attempt(token) != nil })
}

// replicaWait is well above how far a replica is behind that gets its entries.
const replicaWait = 2 * time.Second

var errEnded = errors.New("the attempt has ended")

// obey passes on a cancel, or stops the attempt after a checkpoint when it is to go on elsewhere.
func (w *Worker) obey(ctx context.Context, token fsm.Token, t *task) error {
	var how message.Message
	select {
	case <-ctx.Done():
		return nil
	case <-t.cancel:
	case <-t.preempt:
		how = w.untilCheckpoint(ctx, token, t)
		if ctx.Err() != nil {
			return nil // it has ended, or the daemon does
		}
	}
	if t.cancelRequested() {
		return w.stop(ctx, token, t.cancelWhy)
	}
	return w.stop(ctx, token, message.New("job.preempted_checkpoint", "why", t.why, "checkpoint", how))
}

// stop asks until the supervisor has heard it; the end itself is seen by Wait.
func (w *Worker) stop(ctx context.Context, token fsm.Token, why message.Message) error {
	for {
		err := w.o.Processes.Stop(ctx, token.String(), why.Encode())
		if err == nil || ctx.Err() != nil {
			return nil
		}
		w.log(ctx, token, "the supervisor was not reached; asking again", "error", err)
		if backoff.Sleep(ctx, time.Second) != nil {
			return nil
		}
	}
}

// report commits how an attempt ended, and then lets the record go.
func (w *Worker) report(ctx context.Context, token fsm.Token, o outcome) {
	w.dropKept(ctx, token, o.class)
	index, err := w.commitFinish(ctx, token, o)
	if err != nil {
		return // the daemon ends; the exit record is still there for the next one
	}
	w.reached(StepReported)
	w.forget(ctx, token)
	w.reached(StepForgotten)
	w.catchUp(ctx, index)
	w.dropCopy(ctx, token)
	w.dropCode(ctx, token)
}

// commitFinish insists on Finish and gives the index of its answer.
func (w *Worker) commitFinish(ctx context.Context, token fsm.Token, o outcome) (uint64, error) {
	w.log(ctx, token, "ended", "class", o.class, "message", o.message)
	w.reached(StepReporting)
	finish := &fsm.Finish{Token: token, Node: w.o.Cluster.ID(), Class: o.class, ExitCode: o.code, Message: o.message, Ran: o.ran, Results: w.results(ctx, token, o), Lacks: o.lacks, Follows: o.follows && w.o.Cluster.State().View().Version() >= fsm.VersionOfLacks}
	if w.o.GPULoad != nil && w.o.Cluster.State().View().Version() >= fsm.VersionOfUsage {
		finish.Load = w.o.GPULoad(token)
	}
	r, err := w.insistOnFinish(ctx, finish)
	if err == nil && r.Code == fsm.NotFound && w.readopt(ctx, token) {
		r, err = w.insistOnFinish(ctx, finish)
	}
	if err == nil && r.Refused() {
		w.log(ctx, token, "the report was not taken", "why", r.Message)
	}
	return r.Index, err
}

// results are what the attempt has reached, with the end of its output if it failed.
func (w *Worker) results(ctx context.Context, token fsm.Token, o outcome) *fsm.Results {
	var r *fsm.Results
	if w.o.Results != nil {
		r = w.o.Results(ctx, token)
	}
	if o.class == fsm.ClassCompleted || o.class == fsm.ClassCancelled {
		return r
	}
	if tail := lastLines(w.outputTail(token), tailLines, fsm.MaxTail); tail != "" {
		if r == nil {
			r = &fsm.Results{}
		}
		r.Tail = tail
	}
	return r
}

// catchUp waits until this machine's replica has an entry. An attempt stays in hand until the replica knows of its end,
// or the worker would take it for new work.
func (w *Worker) catchUp(ctx context.Context, index uint64) {
	w.await(ctx, func(v fsm.View) bool { return v.Index() >= index })
}

func (w *Worker) discard(ctx context.Context, token fsm.Token) {
	if err := w.o.Records.Discard(ctx, token.String()); err != nil && ctx.Err() == nil {
		w.log(ctx, token, "the record could not be dropped", "error", err)
	}
}

// forget closes the record of a reported attempt: its token can never be launched again, its output stays.
func (w *Worker) forget(ctx context.Context, token fsm.Token) {
	if err := w.o.Records.Forget(ctx, token.String()); err != nil && ctx.Err() == nil {
		w.log(ctx, token, "the record could not be closed", "error", err)
	}
}

// adopt takes up what the executor found at its start.
func (w *Worker) adopt(ctx context.Context, g *errgroup.Group, f executor.Found) {
	token, err := fsm.ParseToken(f.Token)
	if err != nil {
		return // put aside by the executor, which has told why
	}
	t, _ := w.task(token, foundIdentity(f))
	t.rights = f.Account
	switch f.State { // here and not in the task: the first question to the cluster is about it
	case executor.Running:
		w.launched(token)
		w.hold(token, w.leaseOf(f, token), f.LeaseStart)
	case executor.Prepared:
		w.hold(token, w.leaseOf(f, token), f.LeaseStart)
	}
	w.spawn(ctx, g, token, func(ctx context.Context) {
		switch f.State {
		case executor.Quarantined:
			w.log(ctx, token, "its records were damaged", "alive", f.Alive, "error", f.Err)
			w.reportDamaged(ctx, token)
		case executor.Running:
			w.log(ctx, token, "found running")
			w.attend(ctx, token, t)
		case executor.Prepared:
			t.resumed, t.kitCode, t.gathers = w.resumedFrom(f.Experiment, f.Attempt), w.kitCodeOf(ctx, token), true
			w.setPort(t, w.portOf(f.Experiment, f.Attempt))
			w.startPrepared(ctx, token, t)
		default:
			w.publishLast(ctx, token)
			w.finish(ctx, token, t, f.Exit, w.cancelled(token))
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
	index, err := w.commitFinish(ctx, token, outcome{class: fsm.ClassSupervisorLost, message: message.New("job.records_damaged")})
	if err == nil {
		w.catchUp(ctx, index)
	}
}

// specOf gives an attempt with what was submitted; nil if this machine's replica does not know it.
func (w *Worker) specOf(token fsm.Token) (*fsm.Attempt, *fsm.Spec) {
	v := w.o.Cluster.State().View()
	if a := v.Attempt(token); a != nil {
		if e := v.Experiment(a.Experiment); e != nil {
			return a, v.Spec(e)
		}
	}
	return nil, nil
}

// cancelled says whether this machine's replica knows that the attempt is to stop, other than to go on elsewhere.
func (w *Worker) cancelled(token fsm.Token) bool {
	v := w.o.Cluster.State().View()
	a := v.Attempt(token)
	if a == nil {
		return false
	}
	_, as := v.Experiment(a.Experiment).Stop(a)
	return as == fsm.ClassCancelled
}
