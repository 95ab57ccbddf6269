// Package worker is what every machine does for the queue: it makes the processes here match the attempts assigned here,
// and reports how they ended.
//
// The state says what should run; the executor says what does. The worker closes the gap in one direction only: an attempt
// is launched after its Start was committed, and an attempt that ended is reported until the report was answered. The
// worker keeps no state of its own that a restart would lose: at its start it reads the executor's records and goes on.
//
// After a start, new work begins only when every record found was taken up and a leader with a majority has answered once:
// a machine that was cut off or restored from an old disk looks around before it acts.
//
// Orders from the leader's stream only save time. They carry the same state that this machine's replica will have a little
// later, and an order that turns out old is refused by the commit of Start.
package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/shortage"
	"github.com/deveronica/cvlab/node/internal/unlisted"
	"github.com/deveronica/cvlab/node/worker/internal/checkpoint"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Processes starts and stops processes. Ending a context here never ends a job.
type Processes interface {
	Prepare(ctx context.Context, job executor.Job) error
	Launch(ctx context.Context, token string) error
	Wait(ctx context.Context, token string) (executor.Exit, error)
	Stop(ctx context.Context, token, why string) error
	// StopWithin is like Stop with another grace period.
	StopWithin(ctx context.Context, token, why string, grace time.Duration) error
	// Signal gives a signal to those processes that wait for it and says how many did.
	Signal(ctx context.Context, token, signal string) (reached int, err error)
	SetLimit(ctx context.Context, token string, c supervisor.LimitChange) error
}

// Records are what is on disk about the attempts of this machine.
type Records interface {
	Forget(ctx context.Context, token string) error
	Discard(ctx context.Context, token string) error
	// LogPath is where the output is; the manifests of the attempt's checkpoints are written beside it.
	LogPath(token string) string
	// Occupied says whether a supervisor stands over the attempt, also when its records are damaged.
	Occupied(token string) bool
}

// Meter measures what attempts use of this machine.
type Meter interface {
	// Watch starts to measure an attempt whose job is running. created is when it was assigned.
	Watch(token fsm.Token, created time.Time)
	// Final returns the usage of an attempt that has exited, or nil if it is unknown.
	Final(token fsm.Token, x executor.Exit) *fsm.ResourceUsage
}

// Options are what New needs.
type Options struct {
	Cluster   replica.Cluster
	Processes Processes
	Records   Records
	// Found is what the executor found at its start.
	Found []executor.Found
	// Orders brings the leader's orders; the worker reads it until ctx ends.
	Orders <-chan Order
	BootID string
	// Jobs describes what this machine provides to its jobs.
	Jobs JobConfig
	// Masks returns the masks for the output that is reported. By default they have no stored secrets.
	Masks func(*fsm.Experiment) (runaccess.Masks, error)
	// KitFailed is called when the kit has turned out not to start any more; nil for nobody.
	KitFailed func()
	// Renewals and Fences keep the leases; without Renewals there are none.
	Renewals Renewals
	Fences   Fences
	// Checkpoints brings published ones here; without it every attempt begins anew.
	Checkpoints resume.Checkpoints
	// Saved reports on the checkpoints in the directory of a running job. If nil, only published
	// checkpoints allow a pause.
	Saved func(runs.Ref) saves.Saved
	// Progress returns how far the running experiments are, by ID. It may be nil.
	Progress func() map[uint64]printed.Progress
	// Results gives what an attempt has reached, nil for nothing known; it goes along with the report of its end. Nil: nobody
	// knows.
	// class is empty while it is unknown how the attempt has ended.
	Results func(ctx context.Context, token fsm.Token, class fsm.Class) *fsm.Results
	// ErrorTail returns the masked end of the file that has an attempt's errors in place of its
	// output, if any. It may be nil.
	ErrorTail func(ctx context.Context, token fsm.Token, size int64) []byte
	// LogTail returns the masked ends of the files in Attempt.Logs. It may be nil.
	LogTail func(ctx context.Context, token fsm.Token, size int64) []byte
	// GPULoad gives how long an attempt has left its GPUs idle and the peak of its GPU memory, nil for nothing known. Nil: nobody knows.
	GPULoad func(token fsm.Token) *fsm.GPULoad
	// Unfinished is called before an end is reported that another attempt may follow. It may be
	// nil.
	Unfinished func(ctx context.Context, token fsm.Token)
	// GPUFault returns the fault of one of these GPUs, or zero if they work. It may be nil.
	GPUFault func(uuids []string) message.Message
	// Crowding names a foreign process that shared one of these GPUs with a run when it ended, or
	// returns zero. It may be nil.
	Crowding func(ctx context.Context, uuids []string, start, end time.Time) message.Message
	// Unlisted compares what an attempt has read with the submitting machine. It may be nil.
	Unlisted func(context.Context, unlisted.Check) (unlisted.Verdict, error)
	// Shortages explains failures that a lack of memory or disk space caused. It may be nil.
	Shortages *shortage.Log
	// Meter measures the attempts. It may be nil.
	Meter Meter
	// Boottime is the clock of leases; default: CLOCK_BOOTTIME.
	Boottime func() time.Duration
	// At is told when an attempt reaches one of the Steps. Tests let the process die there; nil else.
	At func(step string)
	// DiskMeter may be nil.
	DiskMeter diskbudget.Meter
	Logger    *slog.Logger
}

// Order is one attempt that the leader wants started here, with all that is needed to start it.
type Order struct {
	Attempt    fsm.Attempt    `json:"attempt"`
	Experiment fsm.Experiment `json:"experiment"`
	Spec       fsm.Spec       `json:"spec"`
}

// Worker runs the attempts of one machine.
type Worker struct {
	o       Options
	logger  *slog.Logger
	replica *replica.Replica
	tasks   *taskTable

	preparer    *prepare.Preparer
	checkpoints *checkpoint.Watcher
	leases      *leaseKeeper
	gangs       *gangs
	stopper     *stopper
	pauser      *pauser
	reporter    *reporter
}

// New makes a Worker; it does nothing before Run.
func New(o Options) *Worker {
	if o.Masks == nil {
		o.Masks = runaccess.New(nil, nil, func() fsm.View { return o.Cluster.State().View() }, nil).Masks
	}
	if o.Boottime == nil {
		o.Boottime = executor.Boottime
	}
	r := &replica.Replica{Cluster: o.Cluster, Logger: o.Logger}
	tasks := &taskTable{all: map[fsm.Token]*task{}, kick: make(chan struct{})}
	orphans := &orphanHandler{tasks: tasks, replica: r, fences: o.Fences, logger: o.Logger}
	preparer := prepare.New(o.Jobs, r, o.Checkpoints, o.BootID, o.Logger)
	logPath := func(token string) string { return o.Records.LogPath(token) }
	pauses := &pauser{replica: r, processes: o.Processes, saved: o.Saved, progress: o.Progress, logger: o.Logger}
	w := &Worker{
		o: o, logger: o.Logger, replica: r, tasks: tasks, preparer: preparer,
		checkpoints: checkpoint.NewWatcher(checkpoint.Options{
			Replica: r, Dirs: preparer.Dirs, Archive: o.Checkpoints, LogPath: logPath, DiskMeter: o.DiskMeter, Logger: o.Logger,
		}),
		leases: &leaseKeeper{
			tasks: tasks, replica: r, renewals: o.Renewals, fences: o.Fences, orphans: orphans,
			boottime: o.Boottime, logger: o.Logger, heard: make(chan struct{}),
		},
		gangs:   &gangs{tasks: tasks, replica: r, bootID: o.BootID},
		stopper: &stopper{replica: r, processes: o.Processes, pauser: pauses, logger: o.Logger},
		pauser:  pauses,
		reporter: &reporter{
			replica: r, orphans: orphans, masks: o.Masks, logPath: logPath,
			metrics: o.Results, errorTail: o.ErrorTail, logTail: o.LogTail, gpuLoad: o.GPULoad, at: o.At, logger: o.Logger,
		},
	}
	if o.Renewals == nil {
		w.leases.open()
	}
	return w
}

// KitCode identifies the code of the machine's kit; see Kit.Code.
func (w *Worker) KitCode(ctx context.Context) string { return w.preparer.KitCode(ctx) }

// TryKit returns why the machine's kit does not start in a job's environment; see Kit.Try.
func (w *Worker) TryKit(ctx context.Context) message.Message { return w.preparer.TryKit(ctx) }

// Held gives the tokens of the attempts in the worker's hands.
func (w *Worker) Held() []fsm.Token { return w.tasks.tokens() }

// Run blocks until ctx ends. Jobs go on afterwards; the next Run finds them again.
func (w *Worker) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	w.tasks.mu.Lock()
	w.tasks.began = time.Now()
	w.tasks.mu.Unlock()
	// Records first: nothing new is started before everything that may be running here is known, and the first question
	// to the cluster is about all of it.
	for _, f := range w.o.Found {
		w.adopt(ctx, g, f)
	}
	g.Go(func() error { return w.follow(ctx, g) })
	g.Go(func() error { return w.preparer.PruneSnapshots(ctx) })
	g.Go(func() error { return w.preparer.SweepScratch(ctx) })
	if w.o.Renewals != nil {
		g.Go(func() error { return w.leases.renew(ctx) })
		frozen := &frozenWatcher{tasks: w.tasks, fences: w.o.Fences, boottime: w.o.Boottime}
		g.Go(func() error { return frozen.watchFrozen(ctx) })
	}
	if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("work: %w", err)
	}
	return nil
}

// lookAtLeast bounds how long a missed wake-up could last; nothing is known to miss one.
const lookAtLeast = 5 * time.Second

func (w *Worker) follow(ctx context.Context, g *errgroup.Group) error {
	timer := time.NewTicker(lookAtLeast)
	defer timer.Stop()
	heard := w.leases.heard
	for {
		changed := w.replica.State().Changed()
		w.look(ctx, g, w.replica.View())
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-timer.C:
		case <-heard:
			heard = nil
		case order := <-w.o.Orders:
			w.take(ctx, g, order)
		}
	}
}

// look compares this machine's replica with what is in hand.
func (w *Worker) look(ctx context.Context, g *errgroup.Group, v fsm.View) {
	for a := range v.Open(w.replica.ID()) {
		e := v.Experiment(a.Experiment)
		if e == nil {
			continue
		}
		w.take(ctx, g, Order{Attempt: *a, Experiment: *e, Spec: *v.Spec(e)})
	}
}

// take starts a task for an attempt that has none, or passes on to the one it has that it is to stop.
func (w *Worker) take(ctx context.Context, g *errgroup.Group, o Order) {
	a := o.Attempt
	p := a.On(w.replica.ID())
	if p == nil {
		return
	}
	o.Attempt.GPUs = p.GPUs // from here on the order is about this machine's part
	t, isNew := w.tasks.task(a.Token, identityOf(o, w.o.BootID))
	switch why, as := o.Experiment.Stop(&a); {
	case o.Experiment.Cancelling && as != "":
		t.requestCancel(message.New("job.cancelled")) // the reason stays with the experiment
	case as == fsm.ClassCancelled:
		t.requestCancel(why)
	case as == fsm.ClassPreempted:
		t.requestPreempt(why)
	case as == fsm.ClassPaused:
		t.requestPause(why)
	}
	if !isNew {
		return
	}
	switch {
	case !p.Open() || w.replica.Ended(a.Token):
		w.tasks.drop(a.Token) // an order that was overtaken by the end
	case p.State() == fsm.AttemptAssigned && !w.leases.mayBegin():
		w.tasks.drop(a.Token) // looked at again when it may
	case p.State() == fsm.AttemptAssigned:
		w.spawn(ctx, g, a.Token, func(ctx context.Context) { w.begin(ctx, o, t) })
	case p.BootID == w.o.BootID:
		// Started by this boot, yet no record is here: its directory was lost while the daemon was down. What ran, if
		// anything, had its supervisor's records under it and cannot be found again.
		w.spawn(ctx, g, a.Token, func(ctx context.Context) {
			w.report(ctx, a.Token, outcome.Outcome{Class: fsm.ClassSupervisorLost, Message: message.New("job.records_gone")})
		})
	default:
		// Started by an earlier boot: the node's own Update closes it.
		w.tasks.drop(a.Token)
	}
}

func (w *Worker) spawn(ctx context.Context, g *errgroup.Group, token fsm.Token, do func(context.Context)) {
	g.Go(func() error {
		if do(ctx); ctx.Err() == nil { // otherwise the job outlives the daemon
			w.preparer.Release(ctx, token)
		}
		w.tasks.drop(token)
		return nil
	})
}
