package worker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// taskTable lists the attempts that the worker holds. Nothing slow happens under its mutex.
type taskTable struct {
	mu    sync.Mutex
	began time.Time           // when Run was called
	all   map[fsm.Token]*task // one per attempt that has a process or may get one
	kick  chan struct{}       // closed and replaced when an attempt gets a lease
}

// task is one attempt that the worker is handling.
type task struct {
	// cancel requests that the attempt stop. It is closed once, after cancelWhy is set.
	cancel     chan struct{}
	cancelOnce sync.Once
	cancelWhy  message.Message
	// preempt requests that the attempt stop after a checkpoint. It is closed once, after why is
	// set.
	preempt     chan struct{}
	preemptOnce sync.Once
	why         message.Message
	signaled    atomic.Bool // a process received the checkpoint request of the preemption
	pauses      bool        // the preemption is a committed pause; set before preempt is closed
	protected   atomic.Bool // the job cannot damage the checkpoint of its pause
	lease       lease
	about       identity // immutable
	orphan      orphan
	frozen      *Frozen // guarded by taskTable.mu, as orphan
	begins      beginning
	// At which its processes meet here, 0 if that is elsewhere; guarded by taskTable.mu.
	port int
	// Only the task's own goroutine uses the remaining fields.
	gathers bool             // the launch waits until all parts of the attempt are ready
	rights  *account.Account // the account of its processes; nil for the node's own
	asked   asked            // set by pauser.follow
	invalid bool             // judgeValidity has reported it
	equal   []string         // the unlisted paths that the submitting machine has confirmed
	judged  time.Time        // see unlisted.Check.Judged
}

// identity holds the facts about an attempt that a machine knows locally, without the replicated
// state.
type identity struct {
	experiment uint64
	number     int
	gpus       []string
	code       string // digest of the shipped code; empty if found on disk
	lease      time.Duration
	bootID     string
	created    time.Time
	known      bool // false if the record on disk was damaged
}

func (t *task) cancelRequested() bool {
	return chans.IsClosed(t.cancel)
}

func (t *task) requestCancel(why message.Message) {
	t.cancelOnce.Do(func() {
		t.cancelWhy = why
		close(t.cancel)
	})
}

func (t *task) requestPreempt(why message.Message) {
	t.preemptOnce.Do(func() {
		t.why = why
		close(t.preempt)
	})
}

// requestPause stops an attempt that already has its checkpoint.
func (t *task) requestPause(why message.Message) {
	t.preemptOnce.Do(func() {
		t.why = why
		t.pauses = true
		close(t.preempt)
	})
}

// identityOf returns the identity that an order's on-disk record will contain.
func identityOf(o Order, boot string) identity {
	return identity{
		experiment: o.Attempt.Experiment, number: o.Attempt.Number, gpus: o.Attempt.GPUs, code: o.Spec.Code, lease: time.Duration(o.Attempt.Lease),
		bootID: boot, created: o.Attempt.AssignedAt, known: true,
	}
}

// foundIdentity returns the identity of an attempt found on disk. A damaged record has neither the
// creation time nor the GPUs.
func foundIdentity(f executor.Found) identity {
	return identity{
		experiment: f.Experiment, number: f.Attempt, gpus: f.GPUs, lease: f.Lease, bootID: f.BootID, created: f.CreatedAt,
		known: !f.CreatedAt.IsZero(),
	}
}

// task returns the task of an attempt, creating it if needed, and reports whether it is new.
func (ts *taskTable) task(token fsm.Token, who identity) (*task, bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t, ok := ts.all[token]; ok {
		return t, false
	}
	t := &task{cancel: make(chan struct{}), preempt: make(chan struct{}), about: who}
	ts.all[token] = t
	return t, true
}

func (ts *taskTable) drop(token fsm.Token) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.all, token)
}

// get returns the task of an attempt, or nil.
func (ts *taskTable) get(token fsm.Token) *task {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.all[token]
}

func (ts *taskTable) tokens() []fsm.Token {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.AppendSeq(make([]fsm.Token, 0, len(ts.all)), maps.Keys(ts.all))
}

// codeExcept returns the code digests of all tasks but one.
func (ts *taskTable) codeExcept(ended fsm.Token) (digests []string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for token, t := range ts.all {
		if token != ended {
			digests = append(digests, t.about.code)
		}
	}
	return digests
}

func (ts *taskTable) leaseKick() <-chan struct{} {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.kick
}

// kickLocked wakes the lease renewal loop to check for new attempts.
func (ts *taskTable) kickLocked() {
	close(ts.kick)
	ts.kick = make(chan struct{})
}

// beginning is how an attempt gets on that is in hand and not started; guarded by taskTable.mu.
type beginning struct {
	gotOn  time.Time // last progress, or zero; in the future for a slow step
	others bool      // waiting for rank 0, which is monitored separately
}

// Waits is the value that Begins returns for a part of a gang that is waiting for rank 0.
const Waits = -time.Second

// Begins returns, for each accepted attempt that has not started, the time since it last made
// progress: a completed step, or a received chunk of its code, files or checkpoint. A stalled
// attempt should move to another machine. The result is nil during the worker's first minute, when
// it may not have picked up all its attempts yet.
func (w *Worker) Begins() map[fsm.Token]time.Duration {
	w.tasks.mu.Lock()
	defer w.tasks.mu.Unlock()
	now := time.Now()
	if w.tasks.began.IsZero() || now.Sub(w.tasks.began) < time.Minute {
		return nil
	}
	idle := map[fsm.Token]time.Duration{}
	for token, t := range w.tasks.all {
		switch b := t.begins; {
		case b.gotOn.IsZero():
		case b.others:
			idle[token] = Waits
		default:
			idle[token] = max(0, now.Sub(b.gotOn))
		}
	}
	return idle
}

// idleFor returns how long the start of a task has made no progress of its own.
func (ts *taskTable) idleFor(t *task) time.Duration {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t.begins.gotOn.IsZero() || t.begins.others {
		return 0
	}
	return time.Since(t.begins.gotOn)
}

// getsOn returns a context that records the progress of a starting attempt.
func (ts *taskTable) getsOn(ctx context.Context, token fsm.Token) context.Context {
	return archive.WithProgress(ctx, func(quiet time.Duration) {
		ts.noteBeginning(token, func(b *beginning) { b.gotOn = time.Now().Add(quiet) })
	})
}

// noteBeginning updates the start progress of an accepted attempt.
func (ts *taskTable) noteBeginning(token fsm.Token, change func(*beginning)) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.all[token]; t != nil {
		change(&t.begins)
	}
}

// begun stops tracking the start progress of an attempt that has started.
func (ts *taskTable) begun(token fsm.Token) {
	ts.noteBeginning(token, func(b *beginning) { *b = beginning{} })
}

// awaitOthers marks a part of a gang as waiting for rank 0 until done is called.
func (ts *taskTable) awaitOthers(token fsm.Token) (done func()) {
	ts.noteBeginning(token, func(b *beginning) { b.others = true })
	return func() {
		ts.noteBeginning(token, func(b *beginning) {
			b.others = false
			b.gotOn = time.Now()
		})
	}
}
