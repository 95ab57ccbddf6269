package worker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// taskTable lists the attempts that the worker holds. Nothing slow happens under its mutex.
type taskTable struct {
	mu    sync.Mutex
	began time.Time           // when Run was called
	all   map[fsm.Token]*task // one per attempt that has a process or may get one
	kick  chan struct{}       // closed and made anew when an attempt comes under a lease
}

// task is one attempt in the worker's hands.
type task struct {
	// cancel asks for the attempt's end; it is closed once, after cancelWhy was set.
	cancel     chan struct{}
	cancelOnce sync.Once
	cancelWhy  message.Message
	// preempt asks for its end after a checkpoint; it is closed once, after why was set.
	preempt     chan struct{}
	preemptOnce sync.Once
	why         message.Message
	lease       lease
	about       identity // constant
	orphan      orphan
	frozen      *Frozen // guarded by taskTable.mu, as orphan
	begins      beginning
	port        int // at which its processes meet here, 0 if that is elsewhere; guarded by taskTable.mu
	// Only the task's own goroutine uses the remaining fields.
	gathers bool             // the launch waits until all parts of the attempt are ready
	rights  *account.Account // the account of its processes; nil for the node's own
}

// identity is what a machine knows by itself of an attempt, without the state.
type identity struct {
	experiment uint64
	number     int
	gpus       []string
	code       string // digest of its shipped code; not known of what was found on disk
	lease      time.Duration
	bootID     string
	created    time.Time
	known      bool // false if the record on disk was damaged
}

func (t *task) cancelRequested() bool {
	select {
	case <-t.cancel:
		return true
	default:
		return false
	}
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

// identityOf is what the record of an order will say.
func identityOf(o Order, boot string) identity {
	return identity{
		experiment: o.Attempt.Experiment, number: o.Attempt.Number, gpus: o.Attempt.GPUs, code: o.Spec.Code, lease: time.Duration(o.Attempt.Lease),
		bootID: boot, created: o.Attempt.AssignedAt, known: true,
	}
}

// foundIdentity is what was found on disk. A damaged record says neither when it was made nor which cards it holds.
func foundIdentity(f executor.Found) identity {
	return identity{
		experiment: f.Experiment, number: f.Attempt, gpus: f.GPUs, lease: f.Lease, bootID: f.BootID, created: f.CreatedAt,
		known: !f.CreatedAt.IsZero(),
	}
}

// task gives the task of an attempt, and whether it was made just now.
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

// kickLocked has the loop of renewals look for new attempts.
func (ts *taskTable) kickLocked() {
	close(ts.kick)
	ts.kick = make(chan struct{})
}

// beginning is how an attempt gets on that is in hand and not started; guarded by taskTable.mu.
type beginning struct {
	gotOn  time.Time // zero before and after; it may lie ahead, when a step was expected to take its time
	others bool      // it waits for rank 0 of its gang, which is watched by itself
}

// Waits is what Begins says of a part of a gang that waits for rank 0.
const Waits = -time.Second

// Begins says of each attempt in hand that is not started how long ago it got on: with a step, or with a piece of the code, the files or the
// checkpoint that are brought here. One that does not get on is better off elsewhere. It is nil while this worker has not run for a minute:
// what it has not in hand yet may come.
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

// getsOn gives a context in which an attempt that begins is seen to get on.
func (ts *taskTable) getsOn(ctx context.Context, token fsm.Token) context.Context {
	return archive.WithProgress(ctx, func(quiet time.Duration) {
		ts.noteBeginning(token, func(b *beginning) { b.gotOn = time.Now().Add(quiet) })
	})
}

// noteBeginning changes how an attempt in hand gets on.
func (ts *taskTable) noteBeginning(token fsm.Token, change func(*beginning)) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.all[token]; t != nil {
		change(&t.begins)
	}
}

// begun ends the watch: the attempt is started.
func (ts *taskTable) begun(token fsm.Token) {
	ts.noteBeginning(token, func(b *beginning) { *b = beginning{} })
}

// awaitOthers marks the time in which a part of a gang waits for rank 0.
func (ts *taskTable) awaitOthers(token fsm.Token) (done func()) {
	ts.noteBeginning(token, func(b *beginning) { b.others = true })
	return func() { ts.noteBeginning(token, func(b *beginning) { b.others, b.gotOn = false, time.Now() }) }
}
